// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package appstate has what one reconcile has read about a GuardedStatefulApp, and answers the questions that the controller, its
// advice and its repairs share.
package appstate

import (
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/engine/journal"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/podroles"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

// State is what one reconcile has read about one app.
type State struct {
	App     v1alpha1.GuardedStatefulApp
	Guarded guardedapp.App
	Claims  *storage.ClaimIndex
	// OtherPods use one of the app's volumes but are not its own pods. They may be in any namespace.
	OtherPods []*corev1.Pod
	Sharing   guardedapp.Sharing
	// HeldVolumes are those of its volumes that are held without a pod.
	HeldVolumes []v1alpha1.HeldVolume
	// Incidents are the open ones, by node.
	Incidents map[string]*v1alpha1.HostIncident
	Config    v1alpha1.GuardConfig
	Capable   admission.Capabilities
	// Exposed has the entries by which a second writer is refused before Kubernetes 1.36, or would be in mode Enforce.
	Exposed []admission.Claim
	Budgets Budgets
	Facts   map[types.UID]PodFacts
	// Health has the probe results by pod UID. It is nil before ReadHealth.
	Health map[string]observation.Health
}

// PodFacts is what follows from one of the app's pods and its Services.
type PodFacts struct {
	Probes []v1alpha1.Probe
	// Derived describes the probe, if it is not one of the app's own.
	Derived string
	Role    podroles.Role
	// GateRefusal says which write keeps the pod at the gate. It is empty if none does.
	GateRefusal string
}

// Key returns "namespace/name".
func Key(g *v1alpha1.GuardedStatefulApp) string { return g.Namespace + "/" + g.Name }

// AllPods returns the app's own pods and other pods on its volumes.
func (s *State) AllPods() []*corev1.Pod {
	var out []*corev1.Pod
	for i := range s.Guarded.Pods {
		out = append(out, &s.Guarded.Pods[i])
	}
	return append(out, s.OtherPods...)
}

// LivePods returns the app's pods that have not finished.
func (s *State) LivePods() (out []*corev1.Pod) {
	for i := range s.Guarded.Pods {
		if p := &s.Guarded.Pods[i]; !placement.Finished(p) {
			out = append(out, p)
		}
	}
	return out
}

// PodLabels returns the labels of each pod. They may have more than the template, such as a role. Without pods it returns
// those of the template.
func (s *State) PodLabels() (out []labels.Set) {
	for _, p := range s.LivePods() {
		out = append(out, p.Labels)
	}
	if len(out) == 0 {
		return []labels.Set{s.Guarded.Workload.Template.Labels}
	}
	return out
}

// CountSelected counts the pods that a selector matches.
func CountSelected(selector labels.Selector, pods []labels.Set) (n int) {
	for _, p := range pods {
		if selector.Matches(p) {
			n++
		}
	}
	return n
}

// CurrentIncident returns the open incident that concerns the app most: one whose proof is refuted, one on the host of a pod or
// held volume, or else one whose pods of the app have not recovered.
func (s *State) CurrentIncident() *v1alpha1.HostIncident {
	refuted := func(h *v1alpha1.HostIncident, _ v1alpha1.IncidentPod) bool {
		return meta.IsStatusConditionTrue(h.Status.Conditions, v1alpha1.ConditionProofRefuted)
	}
	if h := s.incidentWithPod(refuted); h != nil {
		return h
	}
	for _, p := range s.AllPods() {
		if h := s.Incidents[p.Spec.NodeName]; h != nil {
			return h
		}
	}
	for _, v := range s.HeldVolumes {
		if h := s.Incidents[v.NodeName]; h != nil {
			return h
		}
	}
	for _, node := range slices.Sorted(maps.Keys(s.Incidents)) {
		if loss, _ := journal.AwaitedLoss(s.Incidents[node], s.Guarded.Key()); loss.EndedPods {
			return s.Incidents[node]
		}
	}
	return s.incidentWithPod(func(h *v1alpha1.HostIncident, p v1alpha1.IncidentPod) bool {
		return p.RecoveredAt == nil && h.Status.Step != v1alpha1.StepResolved
	})
}

// incidentWithPod returns the first open incident, by the name of its node, in which a pod of the app passes the test.
func (s *State) incidentWithPod(test func(*v1alpha1.HostIncident, v1alpha1.IncidentPod) bool) *v1alpha1.HostIncident {
	for _, node := range slices.Sorted(maps.Keys(s.Incidents)) {
		h := s.Incidents[node]
		for _, p := range h.Status.Pods {
			if p.Namespace == s.App.Namespace && p.App == s.App.Name && test(h, p) {
				return h
			}
		}
	}
	return nil
}

// RolloutClaim returns a claim for which the new pods of a Deployment's rollout wait while the old ones run, or "".
func (s *State) RolloutClaim(w *workloads.Workload) string {
	for _, claim := range podfacts.ClaimsOf(&corev1.Pod{Spec: w.Template.Spec}) {
		if w.RollingUpdate && !guardedapp.Excludes(&s.App, claim) && !s.Claims.ManyHosts(s.App.Namespace+"/"+claim) {
			return claim
		}
	}
	return ""
}
