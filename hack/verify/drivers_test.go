// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// withoutRelay are the drivers that do not connect to the address of their target. metal3 and agents have tests of their own
// for long answers.
var withoutRelay = []string{"agents", "fake", "metal3"}

// TestEveryDriverGetsNoise exists because the conformance suite cannot demand Rig.Protocol: released rigs have none.
func TestEveryDriverGetsNoise(t *testing.T) {
	isDriver, hasRelay := regexp.MustCompile(`(?m)^func .* Describe\(\) fencing\.Description`), regexp.MustCompile(`conformance\.(HTTPS|UDP)\b`)
	files, err := filepath.Glob(filepath.Join(root, "fencing", "*", "*.go"))
	drivers, relayed := map[string]bool{}, map[string]bool{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		name := filepath.Base(filepath.Dir(file))
		if relayed[name] = relayed[name] || hasRelay.Match(text); isDriver.Match(text) {
			drivers[name] = true
		}
	}
	if len(drivers) <= len(withoutRelay) {
		t.Fatalf("found only the drivers %v (%v)", drivers, err)
	}
	for name := range drivers {
		if !relayed[name] && !slices.Contains(withoutRelay, name) {
			t.Errorf("driver %s is not tested with endless, huge and garbled answers: set Protocol in its conformance.Rig", name)
		}
	}
}
