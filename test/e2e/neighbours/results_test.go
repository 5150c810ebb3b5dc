// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package neighbours

import (
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"time"
)

// result is what a writer saw.
type result struct {
	// attempts are those since the fault.
	attempts attempts
	gap      time.Duration
	// acknowledged and lost count from the writer's start.
	acknowledged int
	lost         []int
	// load is the machine's load average in the last minute.
	load string
}

// comparison is one fault, seen with and without a guard.
type comparison struct {
	fault              string
	guarded, unguarded result
}

// comparisons are printed when all cases have run.
var comparisons []comparison

func printResults(out io.Writer) {
	if len(comparisons) == 0 {
		return
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	defer table.Flush()
	fmt.Fprintln(table, "FAULT\tGUARD\tGAP\tREAD-ONLY CONNECTIONS\tLOST ROWS\tLOAD")
	row := func(fault, guard string, r result) {
		fmt.Fprintf(table, "%s\t%s\t%.1f s\t%d of %d\t%d of %d\t%s\n", fault, guard, r.gap.Seconds(),
			r.attempts.count(attempt.readOnly), len(r.attempts), len(r.lost), r.acknowledged, r.load)
	}
	for _, c := range comparisons {
		row(c.fault, "Enforce", c.guarded)
		row("", "none", c.unguarded)
	}
}

func loadAverage() string {
	text, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return "unknown"
	}
	lastMinute, _, _ := strings.Cut(string(text), " ")
	return lastMinute
}
