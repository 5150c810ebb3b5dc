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
