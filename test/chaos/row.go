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

	"github.com/holdfast-dev/holdfast/test/results"
)

// Outcomes of a case.
const (
	passed = "passed"
	failed = "failed"
)

// row is the result of one case. want has the allowed verdicts, and by the deadline for them after the fault. seen has
// every verdict, and the column "since" says from when an allowed one stood for good.
type row struct {
	commit          string
	seed, number    uint64
	host, faults    string
	want            []string
	by              time.Duration
	seen            []verdictChange
	outcome, reason string
}

var header = []string{"commit", "seed", "case", "host", "faults", "want", "by", "verdict", "since", "seen", "outcome", "why"}

// check sets the outcome of the case, from the verdict at the deadline and the writers in the array's log.
func (r *row) check(interleavings, lost int) {
	var why []string
	if v := r.last().verdict; !slices.Contains(r.want, v) {
		why = append(why, fmt.Sprintf("%s is not what the matrix allows", v))
	}
	if interleavings > 0 {
		why = append(why, fmt.Sprintf("%d times a writer wrote after its successor", interleavings))
	}
	if lost > 0 {
		why = append(why, fmt.Sprintf("%d acknowledged lines are lost", lost))
	}
	r.outcome, r.reason = passed, strings.Join(why, "; ")
	if r.reason != "" {
		r.outcome = failed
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
	return fmt.Sprintf("case %d on %s: %s: %s, want %s by %.0fs: %s %s", r.number, r.host, r.faults, r.history(), strings.Join(r.want, "|"), r.by.Seconds(), r.outcome, r.reason)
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
		strings.Join(r.want, "|"), seconds(r.by), r.last().verdict, since, r.history(), r.outcome, r.reason})
}

func seconds(d time.Duration) string { return strconv.FormatFloat(d.Seconds(), 'f', 1, 64) }
