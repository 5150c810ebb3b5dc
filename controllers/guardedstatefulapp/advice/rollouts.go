// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// rolloutFindings says what happens when a Deployment of the app starts a new pod beside an old one.
func (a *Adviser) rolloutFindings(ctx context.Context, s *subject) (out []v1alpha1.Finding) {
	for _, w := range s.Guarded.Deployments(ctx, a.Cache) {
		switch claim, share := s.RolloutClaim(w), s.writtenClaim(w); {
		case claim != "" && w.KeepsOldPods && s.newPodWaits(w, claim):
			stopFirst := s.setStrategy(w, workloads.StopFirst, workloads.StopFirstStrategy())
			out = append(out, blocksPods(true, stopFirst.finding(v1alpha1.ReasonRolloutWaits, "%s", w.RolloutWaits(claim))))
		case claim == "" && share != "" && w.Surges && w.Replicas < 2:
			recreate := s.setStrategy(w, "set spec.strategy.type to Recreate", map[string]any{"type": "Recreate", "rollingUpdate": nil})
			out = append(out, recreate.finding(v1alpha1.ReasonRolloutOverlaps,
				"in a rollout of Deployment %s both revisions run, and write to claim %s, which no database survives. "+
					"The new pod may have to fit on the node of the old one. Use the strategy Recreate for a database, or if it does not fit", w.Name, share))
		}
	}
	return out
}

// newPodWaits reports whether a new pod of a Deployment is kept from a claim while an old one runs, by the gate or by a refusal.
func (s *subject) newPodWaits(w *workloads.Workload, claim string) bool {
	exposure := s.exposures[claim]
	refused := exposure.Listed && !slices.Contains(exposure.Spared, admission.WorkloadKey(w.Kind, w.Name))
	return s.Capable.MutatingPolicies || refused
}

// writtenClaim returns a guarded claim to which the pods of a Deployment write, or "".
func (s *subject) writtenClaim(w *workloads.Workload) string {
	p := &corev1.Pod{ObjectMeta: w.Template.ObjectMeta, Spec: w.Template.Spec}
	p.Namespace = s.App.Namespace
	for _, claim := range podfacts.ClaimsOf(p) {
		if s.Guarded.Claims[claim] && (placement.Volume{Claims: []string{p.Namespace + "/" + claim}}).IsWrittenBy(p) {
			return claim
		}
	}
	return ""
}

func (s *subject) setStrategy(w *workloads.Workload, change string, strategy map[string]any) remedy {
	if !s.hasTemplate() {
		return remedy{object: w.Kind + " " + w.Name, source: s.source, change: change}
	}
	return s.patchWorkload(change, map[string]any{"strategy": strategy})
}
