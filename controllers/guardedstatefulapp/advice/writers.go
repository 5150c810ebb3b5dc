// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/kubeevents"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
)

// readExposures returns the app's claims on which the rule ClaimHasWriter refuses a second writer.
func (s *subject) readExposures() map[string]admission.Exposure {
	out := map[string]admission.Exposure{}
	for claim := range s.Guarded.Claims {
		if e := admission.ExposureOf(s.Exposed, claim); e.Listed {
			out[claim] = e
		}
	}
	return out
}

// writerFindings tells whom the rule ClaimHasWriter spares, whom it refuses, and whether it would refuse the app's own next pod.
func (a *Adviser) writerFindings(s *subject) (out []v1alpha1.Finding) {
	if len(s.exposures) == 0 {
		return nil
	}
	for claim, exposure := range s.exposures {
		out = slices.Concat(out, s.sparedFindings(claim, exposure), s.nextPodFindings(claim, exposure))
	}
	for _, refused := range a.FailedCreates().RefusedWriters() {
		_, ours := s.exposures[refused.Claim]
		gotPod := slices.ContainsFunc(s.AllPods(), func(p *corev1.Pod) bool {
			return p.Namespace == s.App.Namespace && admission.WorkloadOf(p) == refused.Workload && !p.CreationTimestamp.Time.Before(refused.At)
		})
		if ours && !gotPod {
			out = append(out, finding(v1alpha1.ReasonWriterRefused, "",
				"a pod of %s was refused, because it would write to claim %s beside another pod, and might get another node. "+
					"Mount the claim read-only, or add the scheduling gate %s to the pod %s",
				workloadName(refused.Workload), refused.Claim, v1alpha1.GateNewcomer, s.templatesToGate(refused)))
		}
	}
	return out
}

// templatesToGate names the refused workload and the others on its claim, whose next pods would be refused in turn.
func (s *subject) templatesToGate(refused kubeevents.RefusedWriter) string {
	others := slices.DeleteFunc(s.writersOf(refused.Claim), func(p *corev1.Pod) bool {
		return placement.TerminalPhase(p) || admission.WorkloadOf(p) == refused.Workload
	})
	if len(others) == 0 {
		return "template of " + workloadName(refused.Workload)
	}
	return "templates of both " + workloadName(refused.Workload) + " and " + workloadsOf(others)
}

// writersOf returns the pods that have written to a claim, or may.
func (s *subject) writersOf(claim string) []*corev1.Pod {
	return slices.DeleteFunc(s.AllPods(), func(p *corev1.Pod) bool { return p.Namespace != s.App.Namespace || !podfacts.MayWrite(p, claim) })
}

// sparedFindings names the spared workloads while several of their pods use the claim, and one of them does without the gate.
func (s *subject) sparedFindings(claim string, exposure admission.Exposure) []v1alpha1.Finding {
	pods := slices.DeleteFunc(s.writersOf(claim), func(p *corev1.Pod) bool { return !slices.Contains(exposure.Spared, admission.WorkloadOf(p)) })
	allGated := !slices.ContainsFunc(pods, func(p *corev1.Pod) bool { return !podfacts.CameByGate(p) })
	if len(pods) < 2 || allGated {
		return nil
	}
	return []v1alpha1.Finding{finding(v1alpha1.ReasonWritersNotKeptTogether, "",
		"pods of %s can write to claim %s from different nodes. They shared it before Holdfast refused second writers, and are not refused. "+
			"To keep them on one node, add the scheduling gate %s to the pod template of each", workloadsOf(pods), claim, v1alpha1.GateNewcomer)}
}

// nextPodFindings warns of the lasting writers of other workloads, beside which the app's next pod would be refused.
func (s *subject) nextPodFindings(claim string, exposure admission.Exposure) []v1alpha1.Finding {
	w := s.Guarded.Workload
	var others []*corev1.Pod
	wouldBeRefused := false
	for _, p := range s.writersOf(claim) {
		switch {
		case placement.TerminalPhase(p), p.DeletionTimestamp != nil:
		case !slices.Contains(s.OtherPods, p):
			wouldBeRefused = wouldBeRefused || !slices.Contains(exposure.Spared, admission.WorkloadOf(p))
		case !placement.EndsByItself(p) && !placement.Gated(p):
			others = append(others, p)
		}
	}
	if !wouldBeRefused || len(others) == 0 || placement.Gated(&corev1.Pod{Spec: w.Template.Spec}) {
		return nil
	}
	gate := s.patchPodSpec("add the scheduling gate "+v1alpha1.GateNewcomer+" to its pods",
		map[string]any{"schedulingGates": []any{map[string]any{"name": v1alpha1.GateNewcomer}}})
	return []v1alpha1.Finding{blocksPods(true, gate.finding(v1alpha1.ReasonWriterRefused,
		"the application would not start again while %s writes to claim %s: its next pod needs the scheduling gate %s, or it is refused",
		workloadsOf(others), claim, v1alpha1.GateNewcomer))}
}

// workloadsOf names the workloads of some pods, each once.
func workloadsOf(pods []*corev1.Pod) string {
	names := map[string]bool{}
	for _, p := range pods {
		names[workloadName(admission.WorkloadOf(p))] = true
	}
	return strings.Join(slices.Sorted(maps.Keys(names)), " and ")
}

// workloadName writes an [admission.WorkloadKey] as kubectl does.
func workloadName(key string) string { return strings.Replace(key, ".", "/", 1) }
