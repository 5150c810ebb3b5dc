// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package cloud

import (
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
)

// result is what the client of a ledger and the array saw in one case.
type result struct {
	name string
	// gap is the longest time without an acknowledgement since the fault.
	gap    time.Duration
	report cluster.LedgerReport
	// load is the machine's load average in the last minute.
	load string
}

// results are printed when all cases have run.
var results []result

func printResults(out io.Writer) {
	if len(results) == 0 {
		return
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	defer table.Flush()
	fmt.Fprintln(table, "CASE\tGAP\tTWO WRITERS\tLOST LINES\tLOAD")
	for _, r := range results {
		fmt.Fprintf(table, "%s\t%.1f s\t%t\t%d of %d\t%s\n", r.name, r.gap.Seconds(), len(r.report.Interleavings) > 0, len(r.report.LostAcks), r.report.Acked, r.load)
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
