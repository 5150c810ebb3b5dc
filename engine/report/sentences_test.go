// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package report

import (
	"strings"
	"testing"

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
	waits := []plan.Refusal{{What: "Fence", By: "ConfirmAfter", Because: "silent for 4.3s of 15s"}, {What: "Reschedule", By: "ProofBeforeRelease"}}
	shadow := []plan.Refusal{{What: "Fence", By: "ModeShadow", Because: "an app on the node is in mode Shadow"}}
	for want, todo := range map[string]plan.Plan{
		"repair the device": {Blocked: "repair the device", Refusals: waits},
		"Holdfast has not fenced the node yet: silent for 4.3s of 15s (ConfirmAfter)": {Refusals: waits},
		"the pods stay on the node: it is in maintenance (Maintenance)":               {Refusals: []plan.Refusal{{What: "Fence", By: "Maintenance", Because: "it is in maintenance"}}},
		"Holdfast has not fenced the node yet: an app on the node is in mode Shadow (ModeShadow); in mode Enforce: switching the node off by ipmi": {
			Refusals: shadow, ShadowActions: []plan.Action{{Kind: plan.SwitchOff, Target: "ipmi"}}},
		waitsFor[verdict.Silent]: {},
	} {
		if got := Next(verdict.Result{Class: verdict.Silent}, todo); got != want {
			t.Errorf("next is %q, want %q", got, want)
		}
	}
}
