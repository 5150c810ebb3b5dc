// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// TestEqualStatusAndEqualDecision checks that a change of findings other than the deciding one delays no action, but is
// still written.
func TestEqualStatusAndEqualDecision(t *testing.T) {
	written := func(change func(*v1alpha1.HostIncidentStatus)) (a, b *v1alpha1.HostIncidentStatus) {
		a = &v1alpha1.HostIncidentStatus{Step: v1alpha1.StepReleasing, Verdict: "Lost",
			Findings: []v1alpha1.RuleFinding{{Rule: "VerifiedOff"}, {Rule: "LeaseFresh"}},
			Attempts: []v1alpha1.Attempt{{ID: "off-1", State: v1alpha1.AttemptSettled}}, Proof: &v1alpha1.Proof{Method: "power"}}
		b = a.DeepCopy()
		change(b)
		return a, b
	}
	for what, test := range map[string]struct {
		change      func(*v1alpha1.HostIncidentStatus)
		alike, same bool
	}{
		"an empty list for none":  {func(s *v1alpha1.HostIncidentStatus) { s.Pods = []v1alpha1.IncidentPod{} }, true, true},
		"the reason of a finding": {func(s *v1alpha1.HostIncidentStatus) { s.Findings[0].Because = "4s" }, true, true},
		"another finding is gone": {func(s *v1alpha1.HostIncidentStatus) { s.Findings = s.Findings[:1] }, false, true},
		"the deciding rule":       {func(s *v1alpha1.HostIncidentStatus) { s.Findings[0].Rule = "PowerReadsOff" }, false, false},
		"the verdict":             {func(s *v1alpha1.HostIncidentStatus) { s.Verdict = "Silent" }, false, false},
		"an attempt":              {func(s *v1alpha1.HostIncidentStatus) { s.Attempts[0].State = v1alpha1.AttemptSuperseded }, false, false},
		"the proof":               {func(s *v1alpha1.HostIncidentStatus) { s.Proof = nil }, false, false},
	} {
		if a, b := written(test.change); EqualStatus(a, b) != test.alike || EqualDecision(a, b) != test.same {
			t.Errorf("%s: EqualStatus is %v, EqualDecision is %v", what, EqualStatus(a, b), EqualDecision(a, b))
		}
	}
}

func TestEqualStatusComparesAdvice(t *testing.T) {
	resolved := func(next string) *v1alpha1.HostIncidentStatus {
		return &v1alpha1.HostIncidentStatus{Step: v1alpha1.StepResolved, Next: next}
	}
	if EqualStatus(resolved("the applications run on other nodes"), resolved("the node stays off")) {
		t.Error("new advice is not written")
	}
	if !EqualStatus(resolved("silent for 600ms"), resolved("silent for 1m2.5s")) {
		t.Error("the status is written because time has passed")
	}
}
