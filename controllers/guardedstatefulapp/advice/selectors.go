// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
)

// selectorFindings names the lasting pods that the gate has bound to a node for the sake of pods that are gone. The finding has
// no command, because the remedy interrupts the application.
func (s *subject) selectorFindings() (out []v1alpha1.Finding) {
	for _, p := range s.AllPods() {
		host := placement.RecordedConstraints(p).Host
		runs := p.Spec.NodeName != "" && p.DeletionTimestamp == nil && !placement.TerminalPhase(p)
		switch {
		case host == "", !runs, placement.EndsByItself(p):
		case p.Namespace == s.App.Namespace && s.hasVolumesAlone(p):
			out = append(out, finding(v1alpha1.ReasonNodeSelectorObsolete, "",
				"Holdfast gave pod %s the nodeSelector %s=%s to join other pods on its volumes, and those have gone: "+
					"it keeps an autoscaler from removing the node, until you restart the pod", p.Name, corev1.LabelHostname, host))
		}
	}
	return out
}

// hasVolumesAlone reports whether no other pod may write to a volume of the pod. It is false for a pod from outside the workload
// with further claims, whose users this app does not know.
func (s *subject) hasVolumesAlone(p *corev1.Pod) bool {
	var claims []string
	for _, claim := range s.Claims.WrittenBy(p) {
		if !s.Guarded.Claims[claim] && slices.Contains(s.OtherPods, p) {
			return false
		}
		claims = append(claims, s.Claims.SameVolume(p.Namespace+"/"+claim)...)
	}
	for _, other := range s.AllPods() {
		if other.UID == p.UID || placement.HasLeft(other) || placement.Gated(other) {
			continue
		}
		if slices.ContainsFunc(s.Claims.WrittenBy(other), func(claim string) bool { return slices.Contains(claims, other.Namespace+"/"+claim) }) {
			return false
		}
	}
	return true
}
