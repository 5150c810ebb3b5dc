// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package draw

import (
	"testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

func TestLeaderIsLostInEveryWayAtEveryStep(t *testing.T) {
	drawn := map[LeaderLoss]bool{}
	for n := range uint64(200) {
		f, loss := CaseWithLeaderLoss(1, n)
		drawn[loss] = true
		if !f.opensIncident() || loss.At != v1alpha1.StepSuspected && !f.failsOver() {
			t.Errorf("case %d: after %s, no incident has to reach the step %s", n, f, loss.At)
		}
	}
	if want := 3 * len(failoverSteps); len(drawn) != want {
		t.Errorf("%d of %d losses are drawn: %v", len(drawn), want, drawn)
	}
}

func TestLossIsDueAtItsStepOrAfterIt(t *testing.T) {
	loss := LeaderLoss{At: v1alpha1.StepReleasing}
	for step, want := range map[v1alpha1.IncidentStep]bool{
		"": false, v1alpha1.StepHolding: false, v1alpha1.StepFencing: false,
		v1alpha1.StepReleasing: true, v1alpha1.StepResolved: true, v1alpha1.StepClosed: true,
	} {
		if loss.IsDue(step) != want {
			t.Errorf("at the step %q, due is %t", step, !want)
		}
	}
}
