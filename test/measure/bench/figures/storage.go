// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package figures

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/test/measure/results"
)

// Storage is a row of the table of "bench storage".
type Storage string

const (
	// CephFS: the volume is a directory of CephFS.
	CephFS Storage = "cephfs"
	// Attacher: the attacher's leader is lost with the application's host.
	Attacher Storage = "attacher"
	// Detach: the host has no fence device.
	Detach Storage = "detach"
)

// Marks that only cases of storage have.
const (
	// Blocklisted is the first result of a NetworkFence for the host's address.
	Blocklisted Mark = "blocklisted"
	// LeaseEnded is when Holdfast ended the attacher's lease, and AttacherLeads when the standby took it.
	LeaseEnded    Mark = "lease_ended"
	AttacherLeads Mark = "attacher_leads"
	// Attached is when the attacher reported the volume as attached to another host.
	Attached Mark = "attached"
	// FirstAck is when the client got the first acknowledgement from another host.
	FirstAck Mark = "first_ack"
)

// StorageMarks are the marks of a case of storage, in their usual order.
var StorageMarks = []Mark{Suspected, Opened, Proven, Blocklisted, LeaseEnded, AttacherLeads, Detached, Deleted, Bound, Attached, Started, FirstAck}

// StorageRow is one case of "bench storage". Its Kind is WithAgents, ManualTaint or StatefulSet.
type StorageRow struct {
	Row
	Storage Storage
	// Load is the machine's load average over the last minute of the case.
	Load float64
	// LostAcks is the number of acknowledged lines that the volume lacks.
	LostAcks int
}

// storageColumns come before those of the marks.
var storageColumns = []string{"commit", "seed", "storage", "kind", "number", "outcome", "load", "censored_at", "interleavings", "lost_acks",
	"timings", "t0", "lease_age", "host", "new_host"}

// AppendStorage appends a row to a CSV file.
func AppendStorage(path string, r StorageRow) error {
	text := func(d time.Duration) string { return fmt.Sprintf("%.2f", d.Seconds()) }
	header, fields := slices.Clone(storageColumns), []string{r.Commit, strconv.FormatUint(r.Seed, 10), string(r.Storage), string(r.Kind),
		strconv.Itoa(r.Number), string(r.Outcome), fmt.Sprintf("%.2f", r.Load), text(r.CensoredAt), strconv.Itoa(r.Interleavings), strconv.Itoa(r.LostAcks),
		r.Timings, r.T0.UTC().Format(time.RFC3339), text(r.LeaseAge), r.Host, r.NewHost}
	for _, m := range StorageMarks {
		header, fields = append(header, string(m)), append(fields, "")
		if d, seen := r.Marks[m]; seen {
			fields[len(fields)-1] = text(d)
		}
	}
	return results.Append(path, header, fields)
}

// LoadStorage returns the rows of a seed, with the fields that the report needs.
func LoadStorage(path string, seed uint64) ([]StorageRow, error) {
	lines, err := results.Read(path)
	if err != nil || len(lines) == 0 {
		return nil, err
	}
	if len(lines[0]) != len(storageColumns)+len(StorageMarks) {
		return nil, fmt.Errorf("%s has other columns than this program writes: delete it", path)
	}
	var rows []StorageRow
	for n, f := range lines[1:] {
		r, err := parseStorage(f)
		if err != nil {
			return nil, fmt.Errorf("%s, line %d: %w", path, n+2, err)
		}
		if r.Seed == seed {
			rows = append(rows, r)
		}
	}
	return rows, nil
}

func parseStorage(f []string) (r StorageRow, err error) {
	var censored float64
	if _, err := fmt.Sscan(strings.Join(f[:10], " "), &r.Commit, &r.Seed, &r.Storage, &r.Kind, &r.Number, &r.Outcome, &r.Load, &censored, &r.Interleavings, &r.LostAcks); err != nil {
		return r, err
	}
	r.CensoredAt, r.Marks = time.Duration(censored*float64(time.Second)), map[Mark]time.Duration{}
	for i, m := range StorageMarks {
		if text := f[len(storageColumns)+i]; text != "" {
			if r.Marks[m], err = time.ParseDuration(text + "s"); err != nil {
				return r, fmt.Errorf("%s: %w", m, err)
			}
		}
	}
	return r, nil
}

// StorageMarkdown returns the report: for each storage and kind, the time until the first acknowledgement, and the
// median of each mark.
func StorageMarkdown(environment string, rows []StorageRow) string {
	var times, phases strings.Builder
	violations := 0
	for _, storage := range []Storage{CephFS, Attacher, Detach} {
		for _, kind := range []Kind{WithAgents, ManualTaint, StatefulSet} {
			cell := slices.DeleteFunc(slices.Clone(rows), func(r StorageRow) bool { return r.Storage != storage || r.Kind != kind })
			if len(cell) == 0 {
				continue
			}
			var loads []float64
			for _, r := range cell {
				loads, violations = append(loads, r.Load), violations+r.Interleavings+r.LostAcks
			}
			acked := secondsAt(cell, FirstAck)
			fmt.Fprintf(&times, "| %s | `%s` | %d | %d | %s | %s | %.1f to %.1f |\n", storage, kind, len(cell), len(cell)-len(acked),
				middle(acked), middle(acked[max(0, len(acked)-1):]), slices.Min(loads), slices.Max(loads))
			fmt.Fprintf(&phases, "| %s | `%s` |", storage, kind)
			for _, m := range StorageMarks {
				fmt.Fprintf(&phases, " %s |", middle(secondsAt(cell, m)))
			}
			phases.WriteString("\n")
		}
	}
	header := "| storage | kind |"
	for _, m := range StorageMarks {
		header += " " + string(m) + " |"
	}
	return fmt.Sprintf("# Failover on storage that waits\n\n%s%s\n\nTimes are seconds, of the cases that recovered.\n\n"+
		"| storage | kind | cases | given up | median | longest | load |\n|---|---|---|---|---|---|---|\n%s\n"+
		"Interleavings and lost acknowledgements: %d.\n\n%s\n|%s\n%s",
		EnvironmentPrefix, environment, &times, violations, header, strings.Repeat("---|", 2+len(StorageMarks)), &phases)
}

// secondsAt returns the sorted times of a mark in the rows that have it.
func secondsAt(rows []StorageRow, m Mark) []float64 {
	var all []float64
	for _, r := range rows {
		if d, seen := r.Marks[m]; seen {
			all = append(all, d.Seconds())
		}
	}
	slices.Sort(all)
	return all
}

// middle returns the median of sorted numbers as text, or nothing if there are none.
func middle(sorted []float64) string {
	if len(sorted) == 0 {
		return ""
	}
	return fmt.Sprintf("%.1f", (sorted[(len(sorted)-1)/2]+sorted[len(sorted)/2])/2)
}
