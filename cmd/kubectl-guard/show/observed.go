// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/engine/report"
)

// Observation is a failure of a host with apps in mode Observe, and what mode Enforce would have done.
type Observation struct {
	Incident string      `json:"incident"`
	Host     string      `json:"host"`
	Began    metav1.Time `json:"began"`
	Open     bool        `json:"open"`
	// SwitchedOff is true if the host would have been switched off while it had power.
	SwitchedOff bool `json:"switchedOff"`
	// SavedSeconds adds up how long its pods did not serve, and would have.
	SavedSeconds int32                    `json:"savedSeconds"`
	InEnforce    []v1alpha1.EnforceAction `json:"inEnforce"`
}

// observations returns the observed failures that the cluster still has, the oldest first.
func observations(s *cluster.State) []Observation {
	out := []Observation{}
	for i := range s.Observed {
		h := &s.Observed[i]
		if !concerns(h, s.Namespace) {
			continue
		}
		o := Observation{Incident: h.Name, Host: h.Spec.NodeName, Began: h.CreationTimestamp, Open: !h.Status.Step.Over(), InEnforce: h.Status.InEnforce,
			SwitchedOff: slices.ContainsFunc(h.Status.InEnforce, func(a v1alpha1.EnforceAction) bool { return a.Action == v1alpha1.WouldSwitchOff })}
		for _, p := range h.Status.Pods {
			o.SavedSeconds += p.SavedSeconds
		}
		out = append(out, o)
	}
	slices.SortStableFunc(out, func(a, b Observation) int { return a.Began.Compare(b.Began.Time) })
	return out
}

func printObservations(p *Page, s *cluster.State, all []Observation) {
	if len(all) == 0 {
		return
	}
	p.Title("Failures under mode Observe, and what mode Enforce would have done")
	var rows [][]string
	for _, o := range all {
		rows = append(rows, []string{o.Incident, s.Age(o.Began), o.saved().String(), cmp.Or(report.DescribeInEnforce(o.InEnforce), "nothing")})
	}
	p.Table([]string{"INCIDENT", "AGE", "SAVED", "IT WOULD HAVE"}, rows)
	p.Line("  %s", sumUpObservations(p, all))
}

func (o Observation) saved() time.Duration { return time.Duration(o.SavedSeconds) * time.Second }

func sumUpObservations(p *Page, all []Observation) string {
	var saved time.Duration
	var hosts []string
	for _, o := range all {
		saved += o.saved()
		if o.SwitchedOff && !slices.Contains(hosts, o.Host) {
			hosts = append(hosts, o.Host)
		}
	}
	return fmt.Sprintf("Mode Enforce would have saved pods %s without service, and switched off %s.", saved, cmp.Or(p.names(hosts), "no node"))
}

// printInEnforce lists what mode Enforce would have done in one incident.
func printInEnforce(p *Page, actions []v1alpha1.EnforceAction) {
	if len(actions) == 0 {
		return
	}
	p.Title("What mode Enforce would have done")
	var rows [][]string
	for _, a := range actions {
		rows = append(rows, []string{a.At.UTC().Format(time.RFC3339), report.DescribeInEnforce([]v1alpha1.EnforceAction{a}), a.Because})
	}
	p.Table([]string{"AT", "IT WOULD HAVE", "BECAUSE"}, rows)
}
