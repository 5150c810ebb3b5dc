// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package figures calculates the results of the failover bench: the planned cases, the format of a row, and the summary
// of many rows. It uses neither a clock nor a cluster.
package figures

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"time"
)

// Kind is a kind of measurement. docs/results/README.md describes them.
type Kind string

const (
	// WithoutAgents is Holdfast in API-only mode.
	WithoutAgents Kind = "P1"
	// WithoutAttach is WithoutAgents with a volume that needs no attaching. Holdfast is the only gate, and no kubelet
	// waits for its next status update.
	WithoutAttach Kind = "P1n"
	// WithAgents is P1 with an agent on every host.
	WithAgents Kind = "P1w"
	// Hung is a host that hangs silently with its power on, with an agent on every host.
	Hung Kind = "P2w"
	// StatefulSet and Deployment are stock Kubernetes without Holdfast.
	StatefulSet Kind = "B0"
	Deployment  Kind = "B1"
	// ManualTaint is a person who adds the out-of-service taint as soon as the Node is Unknown.
	ManualTaint Kind = "B2"
)

// Kinds has all kinds. The cases of a seed are drawn by their order.
var Kinds = []Kind{WithoutAgents, WithoutAttach, ManualTaint, Deployment, StatefulSet, WithAgents, Hung}

// ByHoldfast reports whether Holdfast recovers the application.
func (k Kind) ByHoldfast() bool { return slices.Contains(holdfastKinds, k) }

// holdfastKinds are the kinds in which Holdfast recovers the application, in the order of the report.
var holdfastKinds = []Kind{WithAgents, Hung, WithoutAgents, WithoutAttach}

// HasAgents reports whether every host has an agent.
func (k Kind) HasAgents() bool { return k == WithAgents || k.Hangs() }

// Hangs reports whether the host hangs with its power on.
func (k Kind) Hangs() bool { return k == Hung }

// Outcome is the result of a case.
type Outcome string

const (
	// Recovered: the application wrote on another host.
	Recovered Outcome = "recovered"
	// Censored: the application had not recovered when the case was stopped at CensoredAt.
	Censored Outcome = "censored"
)

// Mark is an event between the fault and the first write on another host.
type Mark string

// Marks in their order. Not every kind has every mark. Suspected is Holdfast's first request because of the loss, or
// Ready=Unknown without Holdfast. Proven is the proof in the journal, or the taint of ManualTaint.
const (
	Suspected  Mark = "suspected"
	Opened     Mark = "opened"
	Commanded  Mark = "off_commanded"
	Proven     Mark = "proven"
	Deleted    Mark = "pod_deleted"
	Detached   Mark = "detached"
	Bound      Mark = "bound"
	Mounted    Mark = "mounted"
	Started    Mark = "started"
	FirstWrite Mark = "first_write"
)

// Marks returns the marks in order.
var Marks = []Mark{Suspected, Opened, Commanded, Proven, Deleted, Detached, Bound, Mounted, Started, FirstWrite}

// EndpointOut is when a watch of the Service's EndpointSlices reported the lost pod as not ready. It is not a step
// towards the first write.
const EndpointOut Mark = "endpoint_out"

// ConnectionMarks are when connections to the lost application ended, by client: in a pod of a surviving host or on
// that host's network, only reading or also writing. They are not steps towards the first write either.
var ConnectionMarks = []Mark{"pod_reads_end", "pod_writes_end", "host_reads_end", "host_writes_end"}

// otherMarks are the marks that are not steps towards the first write.
var otherMarks = append([]Mark{EndpointOut}, ConnectionMarks...)

// Row is one case.
type Row struct {
	Commit string
	Case
	Timings string
	// T0 is when the power was cut, by the lab's journal of faults.
	T0 time.Time
	// LeaseAge is the age of the host's lease at T0.
	LeaseAge time.Duration
	// Host was lost. NewHost has the next writer.
	Host, NewHost string
	// Marks has the time of each mark after T0.
	Marks   map[Mark]time.Duration
	Outcome Outcome
	// CensoredAt is the time after T0 at which a censored case was stopped.
	CensoredAt time.Duration
	// Interleavings is how often an older writer wrote after a newer one, by the array's log.
	Interleavings int
	// ConfirmAfter is the guard's waiting time before a hung host is fenced. Zero means unknown.
	ConfirmAfter time.Duration
	// Clients is the number of connections at T0, and so of the expected values in Ends.
	Clients int
}

// RecoveryTime returns the time from the fault to the first write on another host. ok is false if that was not
// observed.
func (r Row) RecoveryTime() (d time.Duration, ok bool) {
	d, ok = r.Marks[FirstWrite]
	return d, ok && r.Outcome == Recovered
}

// ResetTime returns the time from the proof until the last connection to the lost application had ended, or zero if
// that was earlier. ok is false if the proof or the end of a connection was not observed.
func (r Row) ResetTime() (d time.Duration, ok bool) {
	proven, ok := r.Marks[Proven]
	ended := 0
	for _, m := range ConnectionMarks {
		if at, seen := r.Marks[m]; seen {
			ended, d = ended+1, max(d, at-proven)
		}
	}
	return d, ok && ended == r.Clients
}

func header() []string {
	head := []string{"commit", "seed", "kind", "case", "timings", "t0", "lease_age_ms", "renewals", "host", "new_host"}
	for _, m := range Marks {
		head = append(head, string(m)+"_ms")
	}
	head = append(head, "outcome", "censored", "censored_at_ms", "interleavings", "confirm_after_ms", "clients")
	for _, m := range otherMarks {
		head = append(head, string(m)+"_ms")
	}
	return head
}

func (r Row) record() []string {
	out := []string{r.Commit, strconv.FormatUint(r.Seed, 10), string(r.Kind), strconv.Itoa(r.Number), r.Timings, r.T0.UTC().Format(time.RFC3339Nano),
		millis(r.LeaseAge), strconv.Itoa(r.Renewals), r.Host, r.NewHost}
	for _, m := range Marks {
		out = append(out, r.mark(m))
	}
	censored := r.Outcome == Censored
	at, confirm := "", ""
	if censored {
		at = millis(r.CensoredAt)
	}
	if r.ConfirmAfter > 0 {
		confirm = millis(r.ConfirmAfter)
	}
	out = append(out, string(r.Outcome), strconv.FormatBool(censored), at, strconv.Itoa(r.Interleavings), confirm, strconv.Itoa(r.Clients))
	for _, m := range otherMarks {
		out = append(out, r.mark(m))
	}
	return out
}

// mark returns the field of a mark, which is empty if the mark was not observed.
func (r Row) mark(m Mark) string {
	d, ok := r.Marks[m]
	if !ok {
		return ""
	}
	return millis(d)
}

func millis(d time.Duration) string { return strconv.FormatFloat(float64(d)/1e6, 'f', 1, 64) }

// Append adds a row to the file. It creates the file with its header if needed.
func Append(path string, r Row) (err error) {
	file, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	stat, err := file.Stat()
	if err != nil {
		return err
	}
	w := csv.NewWriter(file)
	if stat.Size() == 0 {
		if err := w.Write(header()); err != nil {
			return err
		}
	}
	if err := w.Write(r.record()); err != nil {
		return err
	}
	w.Flush()
	return w.Error()
}

// Load reads a file of rows. A missing file has no rows.
func Load(path string) ([]Row, error) {
	file, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	rows, err := read(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; repair it, or move it away to start a new file", path, err)
	}
	return rows, nil
}

func read(from io.Reader) ([]Row, error) {
	records, err := csv.NewReader(from).ReadAll()
	if err != nil || len(records) == 0 {
		return nil, err
	}
	if !slices.Equal(records[0], header()) {
		return nil, fmt.Errorf("line 1: columns %q, want %q", records[0], header())
	}
	var rows []Row
	for i, record := range records[1:] {
		r, err := parse(record)
		if err != nil {
			return nil, fmt.Errorf("row %d: %w", i+1, err)
		}
		rows = append(rows, r)
	}
	return rows, nil
}

// fieldReader reads the fields of a record in order, and keeps the first error in err.
type fieldReader struct {
	record, columns []string
	next            int
	err             error
}

func (f *fieldReader) text() string {
	f.next++
	return f.record[f.next-1]
}

func (f *fieldReader) check(err error) {
	if err != nil && f.err == nil {
		f.err = fmt.Errorf("column %s: %w", f.columns[f.next-1], err)
	}
}

func (f *fieldReader) number() int {
	n, err := strconv.Atoi(f.text())
	f.check(err)
	return n
}

func (f *fieldReader) unsigned() uint64 {
	n, err := strconv.ParseUint(f.text(), 10, 64)
	f.check(err)
	return n
}

func (f *fieldReader) time() time.Time {
	t, err := time.Parse(time.RFC3339Nano, f.text())
	f.check(err)
	return t
}

// span reads milliseconds. An empty field has no value.
func (f *fieldReader) span() (time.Duration, bool) {
	text := f.text()
	if text == "" {
		return 0, false
	}
	ms, err := strconv.ParseFloat(text, 64)
	f.check(err)
	return time.Duration(ms * 1e6), err == nil
}

func parse(record []string) (Row, error) {
	f := &fieldReader{record: record, columns: header()}
	r := Row{Commit: f.text(), Marks: map[Mark]time.Duration{}}
	r.Seed, r.Kind, r.Number, r.Timings, r.T0 = f.unsigned(), Kind(f.text()), f.number(), f.text(), f.time()
	r.LeaseAge, _ = f.span()
	r.Renewals, r.Host, r.NewHost = f.number(), f.text(), f.text()
	for _, m := range Marks {
		if d, ok := f.span(); ok {
			r.Marks[m] = d
		}
	}
	r.Outcome = Outcome(f.text())
	f.text() // the column censored repeats the outcome as a number
	r.CensoredAt, _ = f.span()
	r.Interleavings = f.number()
	r.ConfirmAfter, _ = f.span()
	r.Clients = f.number()
	for _, m := range otherMarks {
		if d, ok := f.span(); ok {
			r.Marks[m] = d
		}
	}
	if f.err == nil && r.Outcome != Recovered && r.Outcome != Censored {
		f.err = fmt.Errorf("column outcome: %q is neither %s nor %s", r.Outcome, Recovered, Censored)
	}
	return r, f.err
}
