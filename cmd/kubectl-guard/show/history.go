// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/engine/journal"
)

// History is what `kubectl guard timeline --since` shows.
type History struct {
	// Incidents were open within that time. The oldest is first.
	Incidents []Past `json:"incidents"`
}

// NewHistory describes the incidents of the last span of time. For one namespace, it names only the apps in it.
func NewHistory(s *cluster.State, span time.Duration) History {
	out := History{Incidents: []Past{}}
	for _, list := range [][]v1alpha1.HostIncident{s.Incidents, s.Observed} {
		for i := range list {
			h := &list[i]
			isOlder := h.Status.Step.Over() && s.Now.Sub(journal.EndedAt(h)) > span
			apps := appsIn(h, s.Namespace)
			isOfOthers := s.Namespace != "" && len(apps) == 0
			if !isOlder && !isOfOthers {
				out.Incidents = append(out.Incidents, Past{h.Name, h.CreationTimestamp, h.Status.Cause, h.Status.Outcome, Summary(s.Now, h, apps...)})
			}
		}
	}
	slices.SortStableFunc(out.Incidents, func(a, b Past) int { return a.Began.Compare(b.Began.Time) })
	return out
}

// appsIn returns the apps of an incident in a namespace.
func appsIn(h *v1alpha1.HostIncident, namespace string) (apps []string) {
	for app := range journal.Losses(&h.Status) {
		if strings.HasPrefix(app, namespace+"/") {
			apps = append(apps, app)
		}
	}
	return apps
}

// Print writes a sentence for each incident.
func (h History) Print(p *Page) {
	if len(h.Incidents) == 0 {
		p.Line("No incident of that time is stored.")
	}
	for _, past := range h.Incidents {
		past.print(p, "")
	}
}

func (past Past) print(p *Page, lead string) {
	p.Text(lead+past.Began.UTC().Format(time.DateTime)+" UTC, ", past.Incident+": "+past.Summary)
}
