// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/test/measure/chaos/draw"
	"github.com/holdfast-dev/holdfast/test/measure/results"
)

// Outcomes of a case.
const (
	passed = "passed"
	failed = "failed"
)

// row is the result of one case. want has the allowed verdicts, and by the deadline for them after the fault. seen has
// every verdict, and the column "since" says from when an allowed one stood for good.
type row struct {
	commit       string
	seed, number uint64
	host, faults string
	want         []string
	by           time.Duration
	seen         []verdictChange
	// why has the reasons for which the case has failed.
	why []string
	// routine has the everyday work before the faults, and the setting under which the ledger had to come back.
	routine draw.Routine
	// recovery says whether the ledger served while the faults lasted: "serves", or "down" and the reason for which it may be.
	recovery string
	// leader is what the leading manager used at the end of the case.
	leader usage
}

var header = []string{"commit", "seed", "case", "host", "faults", "want", "by", "verdict", "since", "seen", "outcome", "why",
	"work", "when_not_serving", "recovery", "goroutines", "heap_bytes"}

func (r *row) fail(format string, args ...any) { r.why = append(r.why, fmt.Sprintf(format, args...)) }

func (r *row) outcome() string {
	if len(r.why) > 0 {
		return failed
	}
	return passed
}

func (r *row) reason() string { return strings.Join(r.why, "; ") }

// check judges the verdict at the deadline, and the writers in the array's log.
func (r *row) check(interleavings, lost int) {
	if v := r.last().verdict; !slices.Contains(r.want, v) {
		r.fail("%s is not what the matrix allows", v)
	}
	if interleavings > 0 {
		r.fail("%d times a writer wrote after its successor", interleavings)
	}
	if lost > 0 {
		r.fail("%d acknowledged lines are lost", lost)
	}
}

func (r *row) last() verdictChange {
	if len(r.seen) == 0 {
		return verdictChange{}
	}
	return r.seen[len(r.seen)-1]
}

// correctSince returns the time from which on the verdict was always allowed until the deadline. ok is false if the
// last one was not allowed.
func (r *row) correctSince() (d time.Duration, ok bool) {
	for _, c := range slices.Backward(r.seen) {
		if !slices.Contains(r.want, c.verdict) {
			break
		}
		d, ok = c.at, true
	}
	return d, ok
}

func (r *row) String() string {
	return fmt.Sprintf("case %d: %s; then on %s: %s: %s, want %s by %.0fs; with %s the ledger: %s; leader: %s: %s %s", r.number, r.routine.Work,
		r.host, r.faults, r.history(), strings.Join(r.want, "|"), r.by.Seconds(), r.routine.WhenNotServing, r.recovery, r.leader, r.outcome(), r.reason())
}

func (r *row) history() string {
	var words []string
	for _, c := range r.seen {
		words = append(words, fmt.Sprintf("%s %.1fs", c.verdict, c.at.Seconds()))
	}
	return strings.Join(words, " > ")
}

func (r *row) append(path string) error {
	since := ""
	if d, ok := r.correctSince(); ok {
		since = seconds(d)
	}
	return results.Append(path, header, []string{r.commit, strconv.FormatUint(r.seed, 10), strconv.FormatUint(r.number, 10), r.host, r.faults,
		strings.Join(r.want, "|"), seconds(r.by), r.last().verdict, since, r.history(), r.outcome(), r.reason(),
		string(r.routine.Work), string(r.routine.WhenNotServing), r.recovery, strconv.Itoa(r.leader.goroutines), strconv.Itoa(r.leader.heap)})
}

func seconds(d time.Duration) string { return strconv.FormatFloat(d.Seconds(), 'f', 1, 64) }
