// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestReadReports(t *testing.T) {
	dir := t.TempDir()
	for file, text := range map[string]string{
		"host-1/disk/var/log/pods/holdfast-system_a_1/manager/0.log":          "leading\nthe permit refuses: no\n",
		"host-2/disk/var/log/pods/holdfast-system_b_2/manager/0.log.20300101": "==================\nWARNING: DATA RACE\nWrite at 0x1\n==================\nmore\n",
		"host-2/disk/var/log/pods/holdfast-system_b_2/manager/1.log":          "WARNING: DATA RACE\nRead at",
	} {
		path := filepath.Join(dir, "hosts", file)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want := []string{"the permit refuses: no\n", "WARNING: DATA RACE\nWrite at 0x1\n", "WARNING: DATA RACE\nRead at"}
	if got, err := readReports(dir); err != nil || !slices.Equal(got, want) {
		t.Errorf("the reports are %q (%v), want %q", got, err, want)
	}
}

func TestParseUsage(t *testing.T) {
	const goroutines = "# TYPE go_goroutines gauge\ngo_goroutines 212\n"
	if got, err := parseUsage(strings.NewReader(goroutines + "go_gc_heap_live_bytes 1.2e+07\n")); err != nil || got != (usage{212, 12e6}) {
		t.Errorf("%v, %v", got, err)
	}
	if _, err := parseUsage(strings.NewReader(goroutines)); err == nil {
		t.Error("metrics without the heap are accepted")
	}
}
