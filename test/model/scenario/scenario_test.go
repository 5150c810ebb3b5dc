// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scenario_test

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/test/model/reconcilers"
)

var update = flag.Bool("update", false, "rewrite the results of the scenarios")

func TestStories(t *testing.T) {
	files, err := filepath.Glob("*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scenarios: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(file, ".txt"), func(t *testing.T) {
			t.Parallel()
			runStory(t, file)
		})
	}
}

func runStory(t *testing.T, file string) {
	want, err := os.ReadFile(file) //nolint:gosec // a scenario of this directory
	if err != nil {
		t.Fatal(err)
	}
	got, err := reconcilers.Tell(t, string(want), nil)
	if err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	if strings.Contains(got, "BROKEN") && !strings.Contains(got, "# A limit") {
		t.Errorf("%s: the results have a violation (BROKEN), which is allowed only in a scenario with the words \"# A limit\":\n%s", file, got)
	}
	if got == string(want) {
		return
	}
	if *update {
		if err := os.WriteFile(file, []byte(got), 0o600); err != nil {
			t.Fatal(err)
		}
		return
	}
	t.Errorf("%s has other results (run go test ./test/model/scenario -update, then git diff):\n%s", file, got)
}
