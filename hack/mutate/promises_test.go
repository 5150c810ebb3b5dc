// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"flag"
	"os"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the table into docs/contributing/invariants.md")

// TestPromiseTableIsCurrent compares the table in the docs with the headers of the mutants.
func TestPromiseTableIsCurrent(t *testing.T) {
	const page, begin, end = "../../docs/contributing/invariants.md", "<!-- promises -->\n", "<!-- /promises -->"
	mutants, err := read("../..", nil)
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, ok1 := strings.Cut(string(text), begin)
	old, after, ok2 := strings.Cut(rest, end)
	if !ok1 || !ok2 {
		t.Fatalf("%s has no place for the table", page)
	}
	table := "\n" + promiseTable(mutants) + "\n"
	switch {
	case old == table:
	case *update:
		if err := os.WriteFile(page, []byte(before+begin+table+end+after), 0o644); err != nil { //nolint:gosec // a page of this repository
			t.Fatal(err)
		}
	default:
		t.Errorf("the table in %s is old: go test ./hack/mutate -update", page)
	}
}
