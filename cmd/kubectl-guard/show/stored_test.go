// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
)

// TestExplainIncidentOfOldManager reads what a manager of the released commit stored at each step.
func TestExplainIncidentOfOldManager(t *testing.T) {
	for step, want := range map[string]string{
		"s1": "host-1 is Unknown", "s2": "host-1 is Silent", "s3": "host-1 is Lost", "s4": "host-1 is Lost", "s5": "host-1 is Healthy", "s6": "The incident of host-1 is over (Closed)",
	} {
		h := storedIncident(t, "host-1-b642a246-1-"+step)
		s := &cluster.State{Now: h.Status.LastObserved.Time, Incidents: []v1alpha1.HostIncident{*h}}
		p := Page{Wide: true}
		Explain(s, cluster.Subject{Incident: h}).Print(&p, s)
		text := p.text.String()
		for _, part := range []string{want, h.Status.Next, h.Status.Findings[0].Rule, h.Status.Evidence[0].Reading} {
			if !strings.Contains(text, part) {
				t.Errorf("%s: the explanation does not say %q:\n%s", step, part, text)
			}
		}
		if over := h.Status.Step.Over(); strings.Contains(text, "\n  history ") != over {
			t.Errorf("%s: only an incident that is over should point to its timeline:\n%s", step, text)
		}
	}
}
