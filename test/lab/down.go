// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/lab/cgroup"
	"github.com/holdfast-dev/holdfast/test/lab/journal"
	"github.com/holdfast-dev/holdfast/test/lab/netns"
)

// downTimeout bounds the removal, which takes a second.
const downTimeout = time.Minute

// Down removes the lab, see the function Down.
func (l *Lab) Down(ctx context.Context) error {
	_, err := Down(ctx, l.state.Name)
	return err
}

// Down removes everything that the lab of that name has recorded, the newest first, and its directory. It also works
// after an incomplete Up. It is idempotent. found is false if there was nothing to remove.
func Down(ctx context.Context, name string) (found bool, err error) {
	if name == "" {
		name = DefaultName
	}
	if !labName.MatchString(name) {
		return false, fmt.Errorf("lab name %q: use at most 24 lower-case letters, digits and dashes, a letter first", name)
	}
	dir := filepath.Join(Home(), name)
	lock, err := lockLab(dir)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer lock.Close()
	return true, remove(ctx, dir)
}

// remove removes the lab in dir. The caller holds its lock.
func remove(ctx context.Context, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, downTimeout)
	defer cancel()
	log := filepath.Join(dir, "resources.jsonl")
	if err := journal.Close(log); err != nil {
		return err
	}
	records, err := journal.Read(log)
	if err != nil {
		return err
	}
	if err := undo(ctx, records); err != nil {
		return err
	}
	return removeState(dir)
}

// lockLab prevents two commands from creating or removing the same lab at the same time. The lock ends with the
// process.
func lockLab(dir string) (*os.File, error) {
	lock, err := lockFile(dir, unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return nil, fmt.Errorf("another `lab up` or `lab down` works on %s; wait for it or end it", dir)
	}
	if err != nil {
		return nil, err
	}
	// The previous owner of the lock may have removed the directory, and another process may have created a new one.
	held, err := lock.Stat()
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	if now, err := os.Stat(dir); err != nil || !os.SameFile(held, now) {
		return nil, errors.Join(fmt.Errorf("%s: %w", dir, os.ErrNotExist), lock.Close())
	}
	return lock, nil
}

func undo(ctx context.Context, records []journal.Record) error {
	tree, err := cgroup.Detect()
	if err != nil {
		return err
	}
	boot, err := kernelBoot()
	if err != nil {
		return err
	}
	running := slices.DeleteFunc(slices.Clone(records), func(r journal.Record) bool {
		return r.Kind != journal.Process || r.KernelBoot != boot
	})
	// All processes get their signal first, so that they end at the same time. Frozen ones end once they are thawed.
	for _, r := range slices.Backward(running) {
		if err := r.Signal(unix.SIGKILL); err != nil {
			return fmt.Errorf("end %s: %w", r.Name, err)
		}
	}
	for _, r := range records {
		if r.Kind == journal.Cgroup {
			if err := tree.Thaw(r.Path); err != nil {
				return err
			}
		}
	}
	for _, r := range slices.Backward(records) {
		if r.Kind == journal.Process && r.KernelBoot != boot {
			continue // the machine was restarted: the process is gone, and another one may have its pid
		}
		if err := undoOne(ctx, tree, r); err != nil {
			return fmt.Errorf("undo %s %s: %w", r.Kind, r.Name, err)
		}
	}
	return nil
}

func undoOne(ctx context.Context, tree cgroup.Tree, r journal.Record) error {
	switch r.Kind {
	case journal.Process:
		return r.Wait(ctx)
	case journal.NetNS:
		return netns.Remove(r.Path)
	case journal.Mount:
		return unmount(r.Path)
	case journal.Cgroup:
		if err := tree.Remove(ctx, r.Path); err != nil {
			return err
		}
		tree.RemoveEmpty(filepath.Dir(r.Path)) // another lab may use it
		return nil
	case journal.Directory:
		return removeTree(r.Path)
	}
	return fmt.Errorf("resources.jsonl names the unknown kind %q; it was written by another version of the lab", r.Kind)
}

func unmount(path string) error {
	for {
		err := unix.Unmount(path, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
		if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOENT) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// removeState removes the lab's directory, the journal last, so that an interrupted removal can be repeated.
func removeState(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if entry.Name() == "resources.jsonl" {
			continue
		}
		if err := removeTree(filepath.Join(dir, entry.Name())); err != nil {
			return err
		}
	}
	return removeTree(dir)
}

// removeTree removes a directory. It refuses if there is a mount below it, which could be a volume with data.
func removeTree(path string) error {
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(mounts)) {
		fields := strings.Fields(line)
		if len(fields) > 4 && (fields[4] == path || strings.HasPrefix(fields[4], path+"/")) {
			return fmt.Errorf("%s is mounted; unmount it and try again", fields[4])
		}
	}
	return os.RemoveAll(path)
}
