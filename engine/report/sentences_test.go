// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package report

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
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

func TestNextOfHungHost(t *testing.T) {
	answered := evidence.App{Pod: "shop/db-0", Exclusive: true, Asked: 1, Passed: evidence.ProbeHistory{HasAnswer: true}}
	for want, c := range map[string]struct {
		app    evidence.App
		policy verdict.Policy
	}{
		"because whenNotServing is Hold": {answered, verdict.Policy{Settings: verdict.Settings{OnNotServing: verdict.Hold}}},
		"has served for 15s":             {answered, verdict.Policy{Settings: verdict.Settings{OnNotServing: verdict.Act, ConfirmAfter: 15 * time.Second}}},
		"No probe shows the state":       {evidence.App{Exclusive: true}, verdict.Policy{Settings: verdict.Settings{OnNotServing: verdict.Act}}},
		"probes of shop/db-0 have never": {evidence.App{Pod: "shop/db-0", Exclusive: true, Asked: 1}, verdict.Policy{Settings: verdict.Settings{OnNotServing: verdict.Hold}}},
	} {
		status := v1alpha1.HostIncidentStatus{}
		UpdateStatus(&status, evidence.Snapshot{Apps: []evidence.App{c.app}}, verdict.Result{Class: verdict.Hung, Policy: c.policy}, plan.Plan{}, func(evidence.Instant) time.Time { return time.Time{} })
		if !strings.Contains(status.Next, want) {
			t.Errorf("next is %q, want %q", status.Next, want)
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
		EndsWhen(verdict.Silent): {},
	} {
		if got := Next(verdict.Result{Class: verdict.Silent}, todo); got != want {
			t.Errorf("next is %q, want %q", got, want)
		}
	}
}

func TestNextAfterRecovery(t *testing.T) {
	for want, status := range map[string]v1alpha1.HostIncidentStatus{
		"the applications run on other nodes;": {Step: v1alpha1.StepResolved},
		"nothing to wait for":                  {Step: v1alpha1.StepRetired},
	} {
		UpdateStatus(&status, evidence.Snapshot{}, verdict.Result{Class: verdict.Lost}, plan.Plan{}, func(evidence.Instant) time.Time { return time.Time{} })
		if !strings.HasPrefix(status.Next, want) {
			t.Errorf("next is %q, want %q", status.Next, want)
		}
	}
}
