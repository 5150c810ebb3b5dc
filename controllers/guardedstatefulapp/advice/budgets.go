// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"slices"
	"strings"

	policyv1 "k8s.io/api/policy/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/appstate"
	"github.com/holdfast-dev/holdfast/internal/cluster/managedby"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// budgetFindings tells if nothing limits evictions of several replicas, or if they are all refused. A budget may refuse
// those of some pods: operators keep one for the primary, and move that role away when its host is drained.
func (s *subject) budgetFindings() (out []v1alpha1.Finding) {
	w, pods := s.Guarded.Workload, s.PodLabels()
	if len(s.Budgets.Others) == 0 && s.Guarded.RunnableReplicas() > 1 && !s.AsksForBudget() {
		managed := s.setInApp("objectives", "disruptionBudget", v1alpha1.DisruptionBudgetManaged)
		return []v1alpha1.Finding{managed.finding(v1alpha1.ReasonDisruptionBudgetMissing,
			"no PodDisruptionBudget covers the %d replicas: drains of several nodes may end all of them at once", w.Replicas)}
	}
	for _, pod := range pods {
		var names []string
		for _, b := range s.Budgets.Others {
			if appstate.CountCovered(b, pod) > 0 {
				names = append(names, b.Name)
			}
		}
		if slices.Sort(names); len(names) > 1 {
			return []v1alpha1.Finding{finding(v1alpha1.ReasonEvictionForbidden, "",
				"PodDisruptionBudgets %s cover the same pods, so Kubernetes refuses every eviction and drains do not end: delete all but one",
				strings.Join(names, " and "))}
		}
	}
	for _, b := range s.Budgets.Others {
		if forbidsEvictions(b) && appstate.CountCovered(b, pods...) == len(pods) {
			out = append(out, s.allowOneEviction(b).finding(v1alpha1.ReasonEvictionForbidden,
				"PodDisruptionBudget %s refuses every eviction, also while all pods are healthy: drains of their nodes do not end", b.Name))
		}
	}
	return out
}

// forbidsEvictions reports whether a budget allows no eviction even if all pods are healthy.
func forbidsEvictions(b *policyv1.PodDisruptionBudget) bool {
	return b.Status.ObservedGeneration == b.Generation && b.Status.ExpectedPods > 0 && b.Status.DesiredHealthy >= b.Status.ExpectedPods
}

// allowOneEviction returns a change that makes a budget allow what Holdfast's own does. That needs a number of replicas,
// which only some owners of pods have.
func (s *subject) allowOneEviction(b *policyv1.PodDisruptionBudget) remedy {
	r := remedy{object: "the budget", source: managedby.SourceOf(b), change: "allow one eviction, or do without the budget"}
	if s.hasTemplate() && !r.source.Operator {
		r.change = "set maxUnavailable to 1, and leave out minAvailable"
		spec := map[string]any{"minAvailable": nil, "maxUnavailable": 1, "unhealthyPodEvictionPolicy": policyv1.AlwaysAllow}
		r.command = workloads.PatchCommand(b.Namespace, "poddisruptionbudget", b.Name, "merge", map[string]any{"spec": spec})
	}
	return r
}
