// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

func TestEveryVerdictHasAMeaning(t *testing.T) {
	for class := verdict.Healthy; class <= verdict.Unknown; class++ {
		if meanings[class.String()] == "" {
			t.Errorf("verdict %s has no meaning", class)
		}
	}
}

func TestHelpIsWhatTheManagerSays(t *testing.T) {
	steps := []v1alpha1.HelpStep{{Kind: "Boot", Text: "Boot it."}, {Kind: "OfANewerManager", Text: "Do that.", Command: "kubectl do  'that'"}}
	for name, c := range map[string]struct {
		status v1alpha1.HostIncidentStatus
		help   []string
		page   string
	}{
		"steps":                  {v1alpha1.HostIncidentStatus{Next: "boot it", Steps: steps}, []string{"Boot it.", "Do that. kubectl do  'that'"}, "  - Do that.\n      kubectl do  'that'\n"},
		"an older manager":       {v1alpha1.HostIncidentStatus{Next: "boot it"}, []string{"boot it"}, "  - boot it\n"},
		"an incident that ended": {v1alpha1.HostIncidentStatus{Next: "nothing to wait for", Step: v1alpha1.StepClosed}, nil, "is over"},
	} {
		explained := explainIncident(&cluster.State{}, &v1alpha1.HostIncident{Status: c.status})
		var p Page
		explained.print(&p, &cluster.State{})
		if !slices.Equal(explained.Help, c.help) || !strings.Contains(p.text.String(), c.page) {
			t.Errorf("%s: the help is %q, and the page:\n%s", name, explained.Help, p.text.String())
		}
	}
}

func TestAttestingStepsUseThePlugin(t *testing.T) {
	h := &v1alpha1.HostIncident{Spec: v1alpha1.HostIncidentSpec{NodeName: "node-3"}}
	h.Status.Settings = []v1alpha1.DecidedSetting{{Setting: "onHostLoss.minimumProof", Value: "PowerOff"}}
	h.Status.Steps = []v1alpha1.HelpStep{{Kind: "Attest", Command: "printf"}, {Kind: "ConfirmOff", Command: "printf", Target: "node-3-1/off-1"}, {Kind: "ConfirmOff", Command: "printf"}}
	want := []string{`kubectl guard attest 'node-3' --override --reason "HOW YOU KNOW"`, `kubectl guard attest 'node-3' --confirms-off 'node-3-1/off-1' --reason "HOW YOU KNOW"`, "printf"}
	if got := Advice(h); !slices.Equal(got, want) || h.Status.Steps[0].Command != "printf" {
		t.Errorf("the steps are %q", got)
	}
}
