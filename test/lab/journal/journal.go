// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package journal records everything that a lab has created on the machine.
//
// A record is on disk before its object is created, so after a crash the journal has at least everything that exists. A
// closed journal accepts no more records, and then nothing more may be created.
package journal

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/lab/mono"
	"github.com/holdfast-dev/holdfast/test/lab/process"
)

// Kind is the kind of the recorded object, which determines how it is removed.
type Kind string

// The kinds of records.
const (
	// Process has PID, Start and KernelBoot, and as Path the cgroup that it joined, if any.
	Process Kind = "process"
	// NetNS has the Path of the bind mount that keeps a network namespace.
	NetNS Kind = "netns"
	// Cgroup has a Path relative to the root of every cgroup hierarchy.
	Cgroup Kind = "cgroup"
	// Mount has the Path of a mount point in the first mount namespace.
	Mount Kind = "mount"
	// Directory has a Path that is removed with its content.
	Directory Kind = "directory"
	// closed is the last record of a journal.
	closed Kind = "closed"
)

// Record is one line of the journal.
type Record struct {
	Kind Kind   `json:"kind"`
	Name string `json:"name,omitempty"`
	Path string `json:"path,omitempty"`
	process.ID
	// KernelBoot is the boot ID of the machine's kernel. A process of another boot no longer exists.
	KernelBoot string `json:"kernelBoot,omitempty"`
	mono.Stamp
}

// ErrClosed is returned by Append after Close.
var ErrClosed = errors.New("the lab is being taken down, nothing more may be made for it")

// Append writes one record and returns when it is on disk. It sets the stamp. It returns ErrClosed if the journal is
// closed or removed. Then the caller must not create the object.
func Append(path string, r Record) error {
	file, err := lock(path, os.O_RDWR|os.O_APPEND)
	if errors.Is(err, os.ErrNotExist) {
		return ErrClosed
	}
	if err != nil {
		return err
	}
	defer file.Close()
	return appendLocked(file, r)
}

// Create creates an empty journal. It fails if the journal exists.
func Create(path string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	return file.Close()
}

// Close makes every later Append fail. Closing a closed or removed journal is no error.
func Close(path string) error {
	file, err := lock(path, os.O_RDWR|os.O_APPEND)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer file.Close()
	if err := appendLocked(file, Record{Kind: closed}); !errors.Is(err, ErrClosed) {
		return err
	}
	return nil
}

// Read returns all records, oldest first, without the mark of Close. An incomplete last line counts as not written,
// because its object was not created. A removed journal has no records.
func Read(path string) ([]Record, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	records, _, err := parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return records, nil
}

func lock(path string, flags int) (*os.File, error) {
	file, err := os.OpenFile(path, flags, 0)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(file.Fd()), unix.LOCK_EX); err != nil {
		file.Close()
		return nil, fmt.Errorf("lock %s: %w", path, err)
	}
	return file, nil
}

func appendLocked(file *os.File, r Record) error {
	text, err := io.ReadAll(file)
	if err != nil {
		return err
	}
	if _, isClosed, err := parse(text); err != nil {
		return fmt.Errorf("%s: %w", file.Name(), err)
	} else if isClosed {
		return ErrClosed
	}
	r.Stamp = mono.Now()
	line, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if len(text) > 0 && text[len(text)-1] != '\n' {
		line = append([]byte("\n"), line...) // ends the incomplete line
	}
	if _, err := file.Write(append(line, '\n')); err != nil {
		return err
	}
	return file.Sync()
}

// parse skips incomplete lines. Only the last line can be incomplete, or one after which another writer continued.
func parse(text []byte) (records []Record, isClosed bool, err error) {
	for number, line := range bytes.Split(text, []byte("\n")) {
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		var r Record
		if err := json.Unmarshal(line, &r); err != nil {
			if strings.Contains(err.Error(), "unexpected end of JSON input") {
				continue
			}
			return nil, false, fmt.Errorf("line %d: %w", number+1, err)
		}
		if r.Kind == closed {
			return records, true, nil
		}
		records = append(records, r)
	}
	return records, false, nil
}
