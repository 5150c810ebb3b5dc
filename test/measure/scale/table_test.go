// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/measure/results"
)

func TestTable(t *testing.T) {
	path := filepath.Join(t.TempDir(), "rows.csv")
	for _, row := range [][]string{
		{"c", "before", "100", "1000", "20", "memory_mib", "999", "80"},
		{"c", "now", "100", "1000", "20", "memory_mib", "81", "80"},
		{"earlier", "now", "100", "1000", "20", "memory_mib", "70", "80"},
		{"c", "now", "100", "1000", "20", "cpu_cores", "0.03", "0.03"},
		{"c", "now", "100", "1000", "20", "resident_mib", "60", ""},
		{"c", "now", "1000", "10000", "20", "resident_mib", "90", ""},
		{"c", "now", "1000", "10000", "20", "cpu_cores", "0.06", ""},
	} {
		if err := results.Append(path, header, row); err != nil {
			t.Fatal(err)
		}
	}
	measured, err := valuesOf(path, "now", "c")
	if err != nil {
		t.Fatal(err)
	}
	table := measured.table(sizes[:1])
	for _, want := range []string{
		"81, MISSED: at most 80",
		"0.03, at most 0.03",
		"not measured, at most 5",
		"1.50 times the memory at rest, 2.00 times the processor; less than 2, MISSED",
	} {
		if !strings.Contains(table, want) {
			t.Errorf("the table lacks %q:\n%s", want, table)
		}
	}
}

func TestTotal(t *testing.T) {
	const metrics = `# TYPE workqueue_depth gauge
workqueue_depth{controller="hostincident",name="hostincident",priority="0"} 3
workqueue_depth{controller="hostincident",name="hostincident",priority="-100"} 1.2e+02
workqueue_depth{controller="pod",name="pod",priority="0"} 7
`
	if got := total(metrics, "workqueue_depth"); got != 123 {
		t.Errorf("%d hosts are queued, want 123", got)
	}
}

func TestSilentAt(t *testing.T) {
	now := time.Now()
	for name, test := range map[string]struct {
		renewed, probed, want time.Duration
	}{
		"by the probe": {renewed: 0, probed: 0, want: 7 * time.Second},
		"by the lease": {renewed: -9 * time.Second, probed: 0, want: 6 * time.Second},
	} {
		if got := silentAt(now.Add(test.renewed), now.Add(test.probed)).Sub(now); got != test.want {
			t.Errorf("%s: silent after %s, want %s", name, got, test.want)
		}
	}
}
