// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"regexp"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// told returns what explain and timeline print of an incident of host a, whose profile only detaches volumes.
func told(st v1alpha1.HostIncidentStatus) string {
	h := &v1alpha1.HostIncident{Spec: v1alpha1.HostIncidentSpec{NodeName: "a"}, Status: st}
	s := &cluster.State{Profiles: []v1alpha1.FencingProfile{{
		Spec:   v1alpha1.FencingProfileSpec{Levels: []v1alpha1.FencingLevel{{Methods: []v1alpha1.FencingMethod{{Name: "volumes", Detach: &v1alpha1.DetachMethod{}}}}}},
		Status: v1alpha1.FencingProfileStatus{Readiness: []v1alpha1.HostReadiness{{NodeName: "a", Method: "volumes"}}}}}}
	var p Page
	explainIncident(s, h).print(&p, s)
	NewTimeline(s, h).Print(&p)
	return p.text.String()
}

func TestWordsFitTheProof(t *testing.T) {
	wrong := regexp.MustCompile(`switch it on|node is off|Off by|reads Off|Off is commanded|to be switched off|about to switch|fence device|verifies|command to switch|may be switched off|Holdfast do that`)
	attempts, phases := []v1alpha1.Attempt{{Method: "volumes", Detach: true, State: "Settled", SettledAt: &metav1.Time{}}}, []v1alpha1.Phase{{Name: "Confirmed"}, {Name: "Fencing"}}
	for name, c := range map[string]struct {
		status v1alpha1.HostIncidentStatus
		words  []string
	}{
		"detaching": {v1alpha1.HostIncidentStatus{Verdict: "Silent", Attempts: attempts, Phases: phases}, []string{"detach by volumes"}},
		"detached": {v1alpha1.HostIncidentStatus{Verdict: "Lost", Attempts: attempts, Phases: phases, Proof: &v1alpha1.Proof{Strength: v1alpha1.ProofDetached, Method: "volumes"}},
			[]string{"but it may still run", "proof: Detached by volumes"}},
		"gone": {v1alpha1.HostIncidentStatus{Verdict: "Lost", Proof: &v1alpha1.Proof{Strength: v1alpha1.ProofGone, Method: evidence.MethodProvider}},
			[]string{"no longer exists", "the provider reports that the machine is gone"}},
	} {
		got := told(c.status)
		if words := wrong.FindString(got); words != "" {
			t.Errorf("%s: %q is in\n%s", name, words, got)
		}
		for _, words := range c.words {
			if !strings.Contains(got, words) {
				t.Errorf("%s: %q is missing in\n%s", name, words, got)
			}
		}
	}
}
