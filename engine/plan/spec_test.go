// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

func specRows(t *testing.T, row string) [][]string {
	t.Helper()
	text, err := os.ReadFile("../../docs/spec/exits.md")
	if err != nil {
		t.Fatal(err)
	}
	return regexp.MustCompile("(?m)^"+row).FindAllStringSubmatch(string(text), -1)
}

// TestSpecListsRefusals checks that docs/spec/exits.md explains every refusal, and no other.
func TestSpecListsRefusals(t *testing.T) {
	var told []plan.Refusal
	for _, row := range specRows(t, "\\| (\\w+) \\| `([^`]+)` \\| \\S") {
		told = append(told, plan.Refusal{What: row[1], By: row[2]})
	}
	if !slices.Equal(told, plan.Refusals()) {
		t.Errorf("docs/spec/exits.md lists\n%v\nthe code refuses\n%v", told, plan.Refusals())
	}
}

// TestSpecListsStepTimeouts checks that docs/spec/exits.md has the timeout of every step that is not an end.
func TestSpecListsStepTimeouts(t *testing.T) {
	var told []plan.StepTimeout
	for _, row := range specRows(t, "\\| `(\\w+)` \\| `([0-9hms]+)`[^|]* \\| \\S") {
		d, err := time.ParseDuration(row[2])
		if err != nil {
			t.Fatal(err)
		}
		told = append(told, plan.StepTimeout{Step: evidence.IncidentStep(row[1]), Timeout: d})
	}
	if !slices.Equal(told, plan.StepTimeouts()) {
		t.Errorf("docs/spec/exits.md lists\n%v\nthe code has\n%v", told, plan.StepTimeouts())
	}
}

// TestRunbookListsBlockReasons checks that the runbook has every reason for which an incident needs a human, and no other.
func TestRunbookListsBlockReasons(t *testing.T) {
	text, err := os.ReadFile("../../docs/runbooks/blocked.md")
	if err != nil {
		t.Fatal(err)
	}
	var told []string
	for _, row := range regexp.MustCompile("(?m)^\\| `([\\w`, ]+)`").FindAllStringSubmatch(string(text), -1) {
		told = append(told, strings.Split(row[1], "`, `")...)
	}
	slices.Sort(told)
	if told = slices.Compact(told); !slices.Equal(told, slices.Sorted(slices.Values(plan.BlockReasons()))) {
		t.Errorf("docs/runbooks/blocked.md lists\n%v\nthe code has\n%v", told, plan.BlockReasons())
	}
}
