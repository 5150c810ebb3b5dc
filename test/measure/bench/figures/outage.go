// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package figures

import (
	"fmt"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/test/measure/results"
)

// Outage is a case in which the kubelet of an application's host was dead for a while.
type Outage struct {
	Commit  string
	Seed    uint64
	Timings string
	// T0 is when the kubelet was killed.
	T0   time.Time
	Host string
	// Length is how long the kubelet was dead. After is how long the application was observed after its return.
	Length, After time.Duration
	// Interval is the time between the application's own writes.
	Interval time.Duration
	// Writes is the number of writes that the array accepted, and Acked that of the lines acknowledged to a client,
	// both in the whole period.
	Writes, Acked int
	// Pause is the longest time between two writes in the whole period. Down is the sum of all such times longer than
	// MaxPause. PauseAfter and DownAfter are the same after the kubelet's return.
	Pause, Down, PauseAfter, DownAfter time.Duration
	// Restarts is the number of restarts of the application's container. A replaced pod counts as one.
	Restarts int
	// Lost is the number of acknowledged lines that the ledger does not have. Interleavings is how often an older
	// writer wrote after a newer one.
	Lost, Interleavings int
	// Gap is the longest time without a ready endpoint of the Service in the whole period, and Gaps the sum of all such
	// times. GapAfter is the longest one after the kubelet's return.
	Gap, Gaps, GapAfter time.Duration
	// LongestUnserved is the longest time between two acknowledgements to a client outside the hosts.
	LongestUnserved time.Duration
}

// MaxPause is the longest pause that does not count as downtime. The application reports itself ready for that long
// after a write.
const MaxPause = time.Second

// Pauses returns the longest time between two events from since to until, and the sum of all such times longer than
// MaxPause. All times are nanoseconds of one clock, and events are sorted.
func Pauses(events []int64, since, until int64) (longest, down time.Duration) {
	last := since
	span := func(to int64) {
		d := time.Duration(to - last)
		longest, last = max(longest, d), to
		if d > MaxPause {
			down += d
		}
	}
	for _, at := range events {
		if at > since && at < until {
			span(at)
		}
	}
	span(until)
	return longest, down
}

// EndpointChange is a moment at which a Service got its first ready endpoint or lost its last one.
type EndpointChange struct {
	Mono  int64
	Ready bool
}

// Gaps returns the longest time without a ready endpoint from since to until, and the sum of all such times. turns are
// sorted. The time before the first one does not count, because its state is unknown.
func Gaps(turns []EndpointChange, since, until int64) (longest, sum time.Duration) {
	begin, open := int64(0), false
	end := func(at int64) {
		if d := time.Duration(min(at, until) - max(begin, since)); open && d > 0 {
			longest, sum = max(longest, d), sum+d
		}
		open = false
	}
	for _, t := range turns {
		switch {
		case t.Ready:
			end(t.Mono)
		case !open:
			begin, open = t.Mono, true
		}
	}
	end(until)
	return longest, sum
}

func outageHeader() []string {
	return []string{"commit", "seed", "timings", "t0", "host", "length_ms", "after_ms", "interval_ms", "pause_ms", "down_ms", "pause_after_ms", "down_after_ms",
		"gap_ms", "gaps_ms", "gap_after_ms", "unserved_ms", "writes", "acked", "restarts", "lost", "interleavings"}
}

// spans and counts return the fields after the first five, in the order of their columns.
func (o *Outage) spans() []*time.Duration {
	return []*time.Duration{&o.Length, &o.After, &o.Interval, &o.Pause, &o.Down, &o.PauseAfter, &o.DownAfter, &o.Gap, &o.Gaps, &o.GapAfter, &o.LongestUnserved}
}

func (o *Outage) counts() []*int {
	return []*int{&o.Writes, &o.Acked, &o.Restarts, &o.Lost, &o.Interleavings}
}

// AppendOutage adds a row to the file. It creates the file with its header if needed.
func AppendOutage(path string, o Outage) error {
	record := []string{o.Commit, strconv.FormatUint(o.Seed, 10), o.Timings, o.T0.UTC().Format(time.RFC3339Nano), o.Host}
	for _, d := range o.spans() {
		record = append(record, millis(*d))
	}
	for _, n := range o.counts() {
		record = append(record, strconv.Itoa(*n))
	}
	return results.Append(path, outageHeader(), record)
}

// LoadOutages reads the rows of a seed. A missing file has no rows.
func LoadOutages(path string, seed uint64) ([]Outage, error) {
	var out []Outage
	err := load(path, outageHeader(), func(f *fieldReader) {
		o := Outage{Commit: f.text(), Seed: f.unsigned(), Timings: f.text(), T0: f.time(), Host: f.text()}
		for _, d := range o.spans() {
			*d, _ = f.span()
		}
		for _, n := range o.counts() {
			*n = f.number()
		}
		if o.Seed == seed {
			out = append(out, o)
		}
	})
	return out, err
}

// load calls on for every record of a table, which must have these columns.
func load(path string, columns []string, on func(*fieldReader)) error {
	lines, err := results.Read(path)
	if err != nil || len(lines) == 0 {
		return err
	}
	if fmt.Sprint(lines[0]) != fmt.Sprint(columns) {
		return fmt.Errorf("%s: columns %q, want %q; repair it, or move it away to start a new file", path, lines[0], columns)
	}
	for i, line := range lines[1:] {
		f := &fieldReader{record: line, columns: columns}
		if on(f); f.err != nil {
			return fmt.Errorf("%s: row %d: %w; repair it, or move it away to start a new file", path, i+1, f.err)
		}
	}
	return nil
}
