// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package events reads the lab's records as one timeline in the order of the machine's monotonic clock: faults, API
// requests, attachments of volumes, writes to them, and requests to BMCs.
//
// Files can be read while they are written: an incomplete last line is left for the next read. A line that cannot be
// parsed becomes a Damaged event.
package events

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab/bmc"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/lab/jsonl"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// Source is the origin of an event.
type Source string

const (
	// Faults is events/faults.jsonl: Event.Fault.
	Faults Source = "fault"
	// Audit is the API servers' audit logs: Event.Request.
	Audit Source = "audit"
	// Volumes is array/events.jsonl: Event.Volume.
	Volumes Source = "volume"
	// Writes is array/writes.jsonl: Event.Run.
	Writes Source = "write"
	// BMC is bmc/*/calls.jsonl: Event.Call.
	BMC Source = "bmc"
)

// Sources has all sources.
var Sources = []Source{Faults, Audit, Volumes, Writes, BMC}

// ParseSource parses a source that a user wrote.
func ParseSource(s string) (Source, error) {
	if source := Source(s); slices.Contains(Sources, source) {
		return source, nil
	}
	return "", fmt.Errorf("source %q is none of %v", s, Sources)
}

// Event is one entry of the timeline. Either the field of its source is set, or Damaged.
type Event struct {
	mono.Stamp
	Source  Source        `json:"source"`
	Fault   *fault.Record `json:"fault,omitempty"`
	Request *Request      `json:"request,omitempty"`
	Volume  *VolumeChange `json:"volume,omitempty"`
	Run     *Run          `json:"run,omitempty"`
	Call    *bmc.Call     `json:"call,omitempty"`
	// Damaged describes a line that could not be read. The event has the time of the line before it.
	Damaged string `json:"damaged,omitempty"`
}

// VolumeChange is a line of array/events.jsonl.
type VolumeChange struct {
	mono.Stamp
	// Event is create, delete, attach, detach, mount or unmount.
	Event  string `json:"event"`
	Volume string `json:"volume"`
	Host   string `json:"host,omitempty"`
	Boot   string `json:"boot,omitempty"`
	Epoch  uint64 `json:"epoch"`
}

// Filter selects the events that Read returns. The zero value selects those that are useful to people.
type Filter struct {
	// Since and Until limit CLOCK_MONOTONIC in nanoseconds, both inclusive. Until 0 means no limit.
	Since, Until int64
	// Sources are the selected sources. None means all.
	Sources []Source
	// RawWrites returns every write as its own Run.
	RawWrites bool
	// Reads includes API requests that change nothing, renew Leases or write Events.
	Reads bool
	// MaxGap is the longest pause between two writes of a Run. 0 means one second.
	MaxGap time.Duration
}

func (f Filter) within(mono int64) bool {
	return mono >= f.Since && (f.Until == 0 || mono <= f.Until)
}

func (f Filter) wants(source Source) bool {
	return len(f.Sources) == 0 || slices.Contains(f.Sources, source)
}

// Read returns the timeline of the lab whose state directory is dir. Missing files have no events. The memory use
// depends on the size of the result, not of the files.
func Read(dir string, filter Filter) ([]Event, error) {
	all := &timeline{filter: filter}
	readers := map[Source]func(dir string, to *timeline) error{
		Faults: readFaults, Audit: readAudit, Volumes: readVolumes, Writes: readWrites, BMC: readCalls,
	}
	for _, source := range Sources {
		if !filter.wants(source) {
			continue
		}
		if err := readers[source](dir, all); err != nil {
			return nil, err
		}
	}
	slices.SortStableFunc(all.events, func(a, b Event) int { return cmp.Compare(a.Mono, b.Mono) })
	return all.events, nil
}

// timeline collects the events that match the filter.
type timeline struct {
	filter Filter
	events []Event
}

func (t *timeline) add(e Event) {
	if t.filter.within(e.Mono) {
		t.events = append(t.events, e)
	}
}

// lines reads a file of one kind of record. use returns the time of the given record.
func lines[R any](path string, source Source, to *timeline, use func(*R) mono.Stamp) error {
	return jsonl.Scan(path, records(path, source, to, use))
}

// records decodes the lines of the file at path one by one.
func records[R any](path string, source Source, to *timeline, use func(*R) mono.Stamp) func(line []byte) error {
	var last mono.Stamp
	number := 0
	return func(line []byte) error {
		number++
		record := new(R)
		if err := json.Unmarshal(line, record); err != nil {
			to.add(Event{Stamp: last, Source: source, Damaged: fmt.Sprintf("%s: record %d: %v", path, number, err)})
			return nil
		}
		last = use(record)
		return nil
	}
}

func readFaults(dir string, to *timeline) error {
	return lines(string(fault.JournalOf(dir)), Faults, to, func(r *fault.Record) mono.Stamp {
		to.add(Event{Stamp: r.Stamp, Source: Faults, Fault: r})
		return r.Stamp
	})
}

func readVolumes(dir string, to *timeline) error {
	return lines(filepath.Join(dir, "array", "events.jsonl"), Volumes, to, func(c *VolumeChange) mono.Stamp {
		to.add(Event{Stamp: c.Stamp, Source: Volumes, Volume: c})
		return c.Stamp
	})
}

func readCalls(dir string, to *timeline) error {
	hosts, err := filepath.Glob(bmc.CallsFile(filepath.Join(dir, "bmc", "*")))
	if err != nil {
		return err
	}
	for _, path := range hosts {
		err := lines(path, BMC, to, func(c *bmc.Call) mono.Stamp {
			to.add(Event{Stamp: c.Stamp, Source: BMC, Call: c})
			return c.Stamp
		})
		if err != nil {
			return err
		}
	}
	return nil
}
