// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"slices"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
)

// Objections returns what stands against taking a node down now: open incidents, pods that would find no room, and evictions that
// would be refused. What cannot be known stands against it too.
func Objections(s *cluster.State, node string) (all []Problem) {
	if old := s.Old(); old != "" {
		all = append(all, Problem{"the cluster", "NotKnown", old})
	}
	if !s.MayRead("HostIncidents") || s.Namespace != "" {
		all = append(all, Problem{"the cluster", "NotKnown", "not all incidents and apps were read: leave out -n, and use the ClusterRole holdfast-view in the whole cluster"})
	}
	for _, open := range summarizeIncidents(s) {
		all = append(all, Problem{open.Host, "OpenIncident", open.Host + " is " + open.Verdict + ": see kubectl guard explain " + open.Incident})
	}
	for _, app := range s.AppsOn(node) {
		for _, m := range app.Status.Members {
			if m.Host == node {
				all = append(all, objectionsOf(app, m)...)
			}
		}
	}
	return all
}

func objectionsOf(app *v1alpha1.GuardedStatefulApp, m v1alpha1.Member) (all []Problem) {
	pod := app.Namespace + "/" + m.Pod
	switch f := m.IfHostDies; {
	case f == nil:
	case f.LacksRoom:
		all = append(all, Problem{pod, "NoRoom", "the other nodes are full, so it would be down until this one is back"})
	case f.NoOtherHost != "":
		all = append(all, Problem{pod, "NoOtherHost", "it can run on no other node: " + f.NoOtherHost})
	}
	forbids := slices.IndexFunc(app.Status.Findings, func(f v1alpha1.Finding) bool { return f.Reason == v1alpha1.ReasonEvictionForbidden })
	if forbids >= 0 {
		all = append(all, Problem{pod, v1alpha1.ReasonEvictionForbidden, app.Status.Findings[forbids].WithFix()})
	}
	if m.Held != "" {
		all = append(all, Problem{pod, "Held", "Holdfast refuses to evict a pod that it holds"})
	}
	return all
}

// PrintObjections also says if there are none.
func PrintObjections(p *Page, node string, all []Problem) {
	if len(all) == 0 {
		p.Title("Nothing stands against taking " + node + " down now.")
	}
	printGroups(p, "This stands against taking "+node+" down now", all)
}
