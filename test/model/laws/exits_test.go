// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"cmp"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
	"github.com/holdfast-dev/holdfast/test/model/story"
)

// listedChanges returns the pairs of names, from and to, in a section of docs/contributing/invariants.md. A cell may have
// several names. A dash is the empty name.
func listedChanges(t *testing.T, heading string) (pairs [][2]string) {
	t.Helper()
	text, err := os.ReadFile("../../../docs/contributing/invariants.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	names := func(cell string) []string { return strings.Split(strings.Trim(cell, "`–"), "`, `") }
	for _, row := range regexp.MustCompile("(?m)^\\| (–|`[^|]+`) \\| (`[^|]+`) \\| \\S").FindAllStringSubmatch(section, -1) {
		for _, from := range names(row[1]) {
			for _, to := range names(row[2]) {
				pairs = append(pairs, [2]string{from, to})
			}
		}
	}
	return pairs
}

func listedStepChanges(t *testing.T) map[stepChange]bool {
	t.Helper()
	out := map[stepChange]bool{}
	for _, pair := range listedChanges(t, "Moves between steps") {
		out[stepChange{evidence.IncidentStep(pair[0]), evidence.IncidentStep(pair[1])}] = true
	}
	return out
}

func listedVerdictChanges(t *testing.T) map[verdictChange]bool {
	t.Helper()
	out := map[verdictChange]bool{}
	for _, pair := range listedChanges(t, "Ways out of verdicts") {
		out[verdictChange{pair[0], pair[1]}] = true
	}
	return out
}

type verdictChange struct{ From, To string }

// stepChange is a change of an incident's step. The first one has an empty From.
type stepChange struct{ From, To evidence.IncidentStep }

// noteChanges returns the function that adds the changes in a story's rounds to the sets.
func noteChanges(s *story.Story, steps map[stepChange]bool, verdicts map[verdictChange]bool) func(scenario.Round) {
	implied := map[plan.Kind]evidence.IncidentStep{plan.OpenIncident: evidence.StepSuspected, plan.SwitchOff: evidence.StepFencing}
	step, class := evidence.StepNone, ""
	return func(r scenario.Round) {
		for _, action := range r.Done {
			if to := cmp.Or(action.Step(), implied[action.Kind], step); to != step {
				steps[stepChange{step, to}], step = true, to
			}
		}
		verdicts[verdictChange{class, r.Found.Class.String()}] = true
		step, class = s.Journal.Step, r.Found.Class.String()
	}
}

// TestScenariosCoverStepChanges checks that the scenarios make exactly the changes of steps that
// docs/contributing/invariants.md lists.
func TestScenariosCoverStepChanges(t *testing.T) {
	t.Parallel()
	listed, made := listedStepChanges(t), map[stepChange]bool{}
	for file, moves := range replayStories(t).steps {
		for m := range moves {
			made[m] = true
			if !listed[m] {
				t.Errorf("%s goes from %q to %s, which docs/contributing/invariants.md does not list", file, m.From, m.To)
			}
		}
	}
	for m := range listed {
		if !made[m] && !testing.Short() {
			t.Errorf("docs/contributing/invariants.md lists a change from %q to %s, which no scenario makes", m.From, m.To)
		}
	}
}

// TestVerdictsReachHealthyAndLost checks that a scenario makes every listed change of verdicts. From every verdict, the
// changes must lead to Healthy and to Lost. AppDown need not lead to Lost.
func TestVerdictsReachHealthyAndLost(t *testing.T) {
	t.Parallel()
	listed := listedVerdictChanges(t)
	taken := replayStories(t).verdicts
	for turn := range listed {
		if !taken[turn] && !testing.Short() {
			t.Errorf("docs/contributing/invariants.md lists a change from %s to %s, which no scenario makes", turn.From, turn.To)
		}
	}
	for c := verdict.KubeletDown; c <= verdict.Unknown; c++ {
		for _, end := range []verdict.Class{verdict.Healthy, verdict.Lost} {
			if c != end && c != verdict.AppDown && !isReachable(listed, c.String(), end.String()) {
				t.Errorf("the changes in docs/contributing/invariants.md do not lead from %s to %s", c, end)
			}
		}
	}
}

func isReachable(listed map[verdictChange]bool, from, to string) bool {
	reached := map[string]bool{from: true}
	for range len(listed) {
		for turn := range listed {
			reached[turn.To] = reached[turn.To] || reached[turn.From]
		}
	}
	return reached[to]
}

// TestStepsReachClosed checks that the listed changes lead from every step to Closed.
func TestStepsReachClosed(t *testing.T) {
	t.Parallel()
	listed := listedStepChanges(t)
	ends := map[evidence.IncidentStep]bool{evidence.StepClosed: true}
	for range len(listed) {
		for m := range listed {
			ends[m.From] = ends[m.From] || ends[m.To]
		}
	}
	for _, step := range []evidence.IncidentStep{evidence.StepNone, evidence.StepSuspected,
		evidence.StepHolding, evidence.StepConfirmed, evidence.StepFencing,
		evidence.StepReleasing, evidence.StepRecovering, evidence.StepResolved} {
		if !ends[step] {
			t.Errorf("the listed changes do not lead from %q to an end", step)
		}
	}
	for m := range listed {
		if m.From == evidence.StepClosed || m.From == evidence.StepRetired {
			t.Errorf("%s is an end, but docs/contributing/invariants.md lists a change to %s", m.From, m.To)
		}
	}
}

// TestRandomStepChangesAreListed checks that random histories make only the changes of steps that
// docs/contributing/invariants.md lists.
func TestRandomStepChangesAreListed(t *testing.T) {
	t.Parallel()
	listed := listedStepChanges(t)
	checkHistories(t, func(t *rapid.T) {
		h, made := newHistory(t), map[stepChange]bool{}
		noteChanges(h.Story, made, map[verdictChange]bool{})
		h.randomEvents()
		h.repairAll()
		h.execute(rapid.SampledFrom([]string{"boot", "host loses power", "Node is deleted"}).Draw(t, "end"))
		h.runFor(2 * time.Minute)
		for m := range made {
			if !listed[m] {
				h.fail("goes from " + string(m.From) + " to " + string(m.To) + ", which docs/contributing/invariants.md does not list")
			}
		}
	})
}
