// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package figures

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/test/measure/results"
)

// Kinds of the comparison with medik8s: what reacts to the fault.
const (
	Holdfast          Kind = "holdfast"
	Medik8sFastest    Kind = "nhc-far-fastest"
	Medik8sDocumented Kind = "nhc-far-documented"
)

// Peers are the compared kinds, in the order of the report.
var Peers = []Kind{Holdfast, Medik8sFastest, Medik8sDocumented}

// Faults of the comparison, by their names in the lab's journal.
const (
	PowerOff    = "power-off"
	KillKubelet = "kill-kubelet"
)

// PeerCase is one planned fault of the comparison.
type PeerCase struct {
	Case
	Fault string
}

// String names the case in messages.
func (c PeerCase) String() string { return fmt.Sprintf("%s %s case %d", c.Kind, c.Fault, c.Number) }

// PeerCases returns n[k] cases of each kind, with the kinds in turn. Cases with the same number have the same lease age.
func PeerCases(fault string, n map[Kind]int, seed uint64) []PeerCase {
	most := 0
	for _, of := range n {
		most = max(most, of)
	}
	var out []PeerCase
	for _, c := range Cases(WithoutAgents, most, seed) {
		for _, c.Kind = range Peers {
			if c.Number <= n[c.Kind] {
				out = append(out, PeerCase{c, fault})
			}
		}
	}
	return out
}

// MissingPeers returns the cases that have no row yet.
func MissingPeers(cases []PeerCase, rows []PeerRow) []PeerCase {
	return slices.DeleteFunc(slices.Clone(cases), func(c PeerCase) bool {
		return slices.ContainsFunc(rows, func(r PeerRow) bool { return r.Kind == c.Kind && r.Fault == c.Fault && r.Number == c.Number })
	})
}

// PeerRow is one case of the comparison.
type PeerRow struct {
	Commit string
	PeerCase
	// T0 is when the fault began, by the lab's journal of faults.
	T0 time.Time
	// Host had the fault, and NewHost wrote next. NewHost is empty if nobody else wrote.
	Host, NewHost string
	// LeaseAge is the age of the host's lease at T0.
	LeaseAge time.Duration
	// Observed is the time from T0 to the first write on NewHost, or to the end of the case.
	Observed time.Duration
	// Pause is the longest time in it without a write.
	Pause time.Duration
	// SwitchedOff is when the host's BMC was told to switch it off, after T0. Zero means never.
	SwitchedOff time.Duration
	// Interleavings is how often an older writer wrote after a newer one.
	Interleavings int
}

func peerHeader() []string {
	return []string{"commit", "seed", "system", "case", "fault", "t0", "host", "new_host", "lease_age_ms", "observed_ms", "pause_ms", "switched_off_ms", "interleavings"}
}

// AppendPeer adds a row to the file. It creates the file with its header if needed.
func AppendPeer(path string, r PeerRow) error {
	off := ""
	if r.SwitchedOff > 0 {
		off = millis(r.SwitchedOff)
	}
	return results.Append(path, peerHeader(), []string{r.Commit, strconv.FormatUint(r.Seed, 10), string(r.Kind), strconv.Itoa(r.Number), r.Fault,
		r.T0.UTC().Format(time.RFC3339Nano), r.Host, r.NewHost, millis(r.LeaseAge), millis(r.Observed), millis(r.Pause), off, strconv.Itoa(r.Interleavings)})
}

// LoadPeers reads the rows of a seed. A missing file has no rows.
func LoadPeers(path string, seed uint64) ([]PeerRow, error) {
	var out []PeerRow
	err := load(path, peerHeader(), func(f *fieldReader) {
		r := PeerRow{Commit: f.text()}
		r.Seed, r.Kind, r.Number, r.Fault, r.T0, r.Host, r.NewHost = f.unsigned(), Kind(f.text()), f.number(), f.text(), f.time(), f.text(), f.text()
		for _, d := range []*time.Duration{&r.LeaseAge, &r.Observed, &r.Pause, &r.SwitchedOff} {
			*d, _ = f.span()
		}
		r.Interleavings = f.number()
		if r.Seed == seed {
			out = append(out, r)
		}
	})
	return out, err
}
