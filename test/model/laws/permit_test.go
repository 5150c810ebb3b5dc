// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/engine/advice"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/test/model/reconcilers"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
)

// TestRefusalOfThePermitBlocksTheIncident takes the rounds of a failover, and plans each again as if the permit had refused one
// of its actions.
func TestRefusalOfThePermitBlocksTheIncident(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := scenario.New(reconcilers.Start(t.Context()), "node-3", "b1")
		if err := s.Execute("app db-0", "device ipmi"); err != nil {
			t.Fatal(err)
		}
		s.Advance(time.Minute)
		if err := s.Execute("host hangs"); err != nil {
			t.Fatal(err)
		}
		tried := map[plan.Kind]bool{}
		s.Watch(5*time.Minute, func(_ time.Duration, r scenario.Round) bool {
			for _, action := range r.Plan.Actions {
				if action.NeedsPermit() && r.Seen.Journal.Open() {
					tried[action.Kind] = true
					checkRefusal(t, r.Decision, action)
				}
			}
			return tried[plan.Close]
		})
		for _, kind := range []plan.Kind{plan.SwitchOff, plan.RecordProof, plan.TaintOutOfService, plan.Detach, plan.DeletePod, plan.SwitchOn, plan.Untaint, plan.Close} {
			if !tried[kind] {
				t.Errorf("the failover had no %s", kind)
			}
		}
	})
}

func checkRefusal(t *testing.T, d plan.Decision, refused plan.Action) {
	t.Helper()
	var writes memory.Writes
	refusal := func(ago time.Duration) {
		writes.NotePermit(refused.Key(), evidence.PermitRefusal("for a reason"), d.Seen.At-evidence.Instant(ago))
	}
	again := d
	planAgain := func() plan.Plan {
		again.Seen = d.Seen
		writes.AddTo(&again.Seen, d.Seen.At)
		again.Plan = plan.Make(d.Found, again.Seen, d.Budget)
		return again.Plan
	}
	refusal(evidence.FailingAfter + 5*time.Second)
	refusal(5 * time.Second)
	if later := planAgain(); !later.Has(refused) {
		t.Errorf("%s is not tried again: %v", refused.Kind, later.Actions)
	}
	refusal(0)
	waiting := planAgain()
	needsIt := func(a plan.Action) bool { return a.Needs&(1<<refused.Kind) != 0 }
	if waiting.Has(refused) || slices.ContainsFunc(waiting.Actions, needsIt) {
		t.Errorf("right after the refusal of %s, the plan has %v", refused.Kind, waiting.Actions)
	}
	told := advice.For(&again)
	if told.Blocked != advice.BlockPermitRefused || !strings.Contains(told.String(), "for a reason") {
		t.Errorf("after the refusal of %s, the incident is blocked by %q: %s", refused.Kind, told.Blocked, told.String())
	}
	steps := told.Remedies
	if !strings.Contains(told.String(), "First check whether the node serves") || steps[1].Kind != advice.DoByHand || !strings.Contains(steps[1].Text, "by hand") {
		t.Errorf("after the refusal of %s, the advice is: %v", refused.Kind, told)
	}
	writes.NotePermit(refused.Key(), nil, d.Seen.At)
	if granted := planAgain(); !granted.Has(refused) || len(granted.Failing) > 0 {
		t.Errorf("after %s is granted, the plan has %v, and %v fails", refused.Kind, granted.Actions, granted.Failing)
	}
}
