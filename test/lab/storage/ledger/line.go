// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package ledger is the lab's test application. It appends to one file, as a database does, and reports whether it can.
package ledger

import (
	"fmt"
	"strconv"
	"strings"
)

// Line is one line of the ledger: "<mono> <host> <boot> <epoch> <process> <seq>", followed by the client's ID if a
// client requested it.
type Line struct {
	Mono    int64 // time of the append in nanoseconds of CLOCK_MONOTONIC
	Host    string
	Boot    string
	Epoch   uint64 // attachment epoch of the writer's mount
	Process int64  // time of the writer's start on the same clock, which tells the processes of a host apart
	Seq     uint64 // continues after the last line of the file
	ID      string // empty for lines without a client
}

// String returns the line without its newline.
func (l Line) String() string {
	s := fmt.Sprintf("%d %s %s %d %d %d", l.Mono, l.Host, l.Boot, l.Epoch, l.Process, l.Seq)
	if l.ID != "" {
		s += " " + l.ID
	}
	return s
}

// ParseLine parses a line without its newline.
func ParseLine(s string) (Line, error) {
	f := strings.Split(s, " ")
	if len(f) != 6 && len(f) != 7 {
		return Line{}, fmt.Errorf("ledger line %q: %d fields, want mono, host, boot, epoch, process, seq and perhaps an id", s, len(f))
	}
	l := Line{Host: f[1], Boot: f[2]}
	var err error
	if l.Mono, err = strconv.ParseInt(f[0], 10, 64); err != nil {
		return Line{}, fmt.Errorf("ledger line %q: mono: %w", s, err)
	}
	if l.Epoch, err = strconv.ParseUint(f[3], 10, 64); err != nil {
		return Line{}, fmt.Errorf("ledger line %q: epoch: %w", s, err)
	}
	if l.Process, err = strconv.ParseInt(f[4], 10, 64); err != nil {
		return Line{}, fmt.Errorf("ledger line %q: process: %w", s, err)
	}
	if l.Seq, err = strconv.ParseUint(f[5], 10, 64); err != nil {
		return Line{}, fmt.Errorf("ledger line %q: seq: %w", s, err)
	}
	if len(f) == 7 {
		l.ID = f[6]
	}
	return l, nil
}

// CheckID checks that the ID can be the end of a line.
func CheckID(id string) error {
	if id == "" || len(id) > 64 || strings.ContainsFunc(id, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return fmt.Errorf("id %q: use 1 to 64 printable ASCII characters without spaces", id)
	}
	return nil
}
