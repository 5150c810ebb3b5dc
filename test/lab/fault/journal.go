// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package fault applies and undoes faults of the lab's hosts: cut network paths, hangs, connections that stop
// answering. Every fault is idempotent and has an undo. Its state is read from the kernel, so any process can undo it.
package fault

import (
	"errors"
	"path/filepath"

	"github.com/holdfast-dev/holdfast/test/lab/jsonl"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// State is the progress of a fault.
type State string

const (
	// Begin: the fault may be in effect from now on.
	Begin State = "begin"
	// Applied: the fault is in effect.
	Applied State = "applied"
	// Failed: the fault could not be applied completely. Error has the reason.
	Failed State = "failed"
	// Undone: the fault is no longer in effect.
	Undone State = "undone"
)

// Record is a line of events/faults.jsonl.
type Record struct {
	mono.Stamp
	// Fault is the name of the fault's command: net-cut, hang, bmc, power-off, …
	Fault string `json:"fault"`
	// Target is the host, or api.
	Target string `json:"target"`
	// Args are the arguments of the fault, for example plane and direction.
	Args  map[string]string `json:"args,omitempty"`
	State State             `json:"state"`
	Error string            `json:"error,omitempty"`
}

// Journal is the path of a lab's record of faults.
type Journal string

// JournalOf returns the journal of the lab whose state directory is dir.
func JournalOf(dir string) Journal { return Journal(filepath.Join(dir, "events", "faults.jsonl")) }

// Apply writes to the journal that the fault begins, applies it, and writes the result. It sets Stamp, State and Error
// of what.
func (j Journal) Apply(what Record, apply func() error) error {
	if err := j.append(what, Begin, nil); err != nil {
		return err
	}
	if err := apply(); err != nil {
		return errors.Join(err, j.append(what, Failed, err))
	}
	return j.append(what, Applied, nil)
}

// Undo undoes the fault, and then writes that to the journal.
func (j Journal) Undo(what Record, undo func() error) error {
	if err := undo(); err != nil {
		return err
	}
	return j.append(what, Undone, nil)
}

func (j Journal) append(what Record, state State, failure error) error {
	what.Stamp, what.State = mono.Now(), state
	if failure != nil {
		what.Error = failure.Error()
	}
	return jsonl.Append(string(j), what)
}
