// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package report

import (
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/engine/advice"

	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

func TestEveryActionAndRefusalHasWords(t *testing.T) {
	for kind := plan.OpenIncident; kind.String() != "Invalid"; kind++ {
		if words := describe(plan.Action{Kind: kind, Target: "ipmi"}); words == "" || strings.Contains(words, "%") {
			t.Errorf("action %s is described as %q", kind, words)
		}
	}
	for _, r := range plan.Refusals() {
		if r.What != "Reschedule" && r.What != "SwitchOn" && notYet[r.What] == "" {
			t.Errorf("refusal of %s has no words", r.What)
		}
	}
}

func TestNextNamesTheCause(t *testing.T) {
	waits := []plan.Refusal{{What: "Fence", By: "NothingToRelease"}, {What: "Reschedule", By: "ProofBeforeRelease"}}
	for want, todo := range map[string]plan.Plan{
		"Holdfast has not fenced the node yet: no guarded writer is left on the node (NothingToRelease)":   {Refusals: waits},
		"the pods stay on the node: maintenance ended 0s ago; the node gets 0s to come back (Maintenance)": {Refusals: []plan.Refusal{{What: "Fence", By: "Maintenance"}}},
		"Holdfast has not fenced the node yet: an app on the node is in mode Shadow (ModeShadow); in mode Enforce: switching the node off by ipmi": {
			Refusals: []plan.Refusal{{What: "Fence", By: "ModeShadow"}}, ShadowActions: []plan.Action{{Kind: plan.SwitchOff, Target: "ipmi"}}},
		waitsFor[verdict.Silent]: {},
	} {
		if got := Next(&plan.Decision{Found: verdict.Result{Class: verdict.Silent}, Plan: todo}, advice.Advice{}); got != want {
			t.Errorf("next is %q, want %q", got, want)
		}
	}
	if got := Next(&plan.Decision{Plan: plan.Plan{Refusals: waits}}, advice.Advice{Situation: "the device is dead"}); got != "the device is dead" {
		t.Errorf("next is %q, and not the advice", got)
	}
}
