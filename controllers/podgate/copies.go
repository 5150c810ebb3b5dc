// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
)

// volumesOf returns the pod's guarded volumes for one host.
func (s *state) volumesOf(w *gatedPod) (volumes []placement.Volume) {
	for _, claim := range w.claims {
		key := w.pod.Namespace + "/" + claim
		if s.claims.ManyHosts(key) {
			continue
		}
		v := guardedapp.GuardedVolume(s.claims, key, s.hostRules, s.guardingApps.OfClaim(key)...)
		if len(v.Workloads) == 0 { // the claim is listed for an app that is gone, so any pod may be of its workload
			app := admission.AppOf(s.namespace.Annotations[v1alpha1.AnnotationClaims], []string{claim})
			v.Workloads = []placement.Workload{{App: w.pod.Namespace + "/" + app, Owns: func(*corev1.Pod) bool { return true }}}
		}
		volumes = append(volumes, v)
	}
	return volumes
}

// waitsAsCopy stays true for a replica while its original ends.
func (w *gatedPod) waitsAsCopy() bool {
	return w.decision.Copy != nil || (!w.decision.Admitted && placement.WaitsAsCopy(w.pod))
}

// turn is the place of a waiting pod in the order of decisions.
type turn uint8

const (
	ownPod turn = iota
	// besideCopy is for the pods of a controller that has a waiting copy. That copy is older than the pods of the next revision,
	// and would take the volume from them each time.
	besideCopy
	otherPod
)

// sortWaiting orders the waiting pods by their turn, and then by age.
func (s *state) sortWaiting() {
	hasCopy := map[types.UID]bool{}
	for _, w := range s.waiting {
		if placement.WaitsAsCopy(w.pod) {
			hasCopy[controllerOf(w.pod)] = true
		}
	}
	turnOf := func(w *gatedPod) turn {
		switch {
		case !w.ofWorkload:
			return otherPod
		case hasCopy[controllerOf(w.pod)]:
			return besideCopy
		default:
			return ownPod
		}
	}
	slices.SortFunc(s.waiting, func(a, b *gatedPod) int {
		return cmp.Or(cmp.Compare(turnOf(a), turnOf(b)), byAge(a, b))
	})
}

func byAge(a, b *gatedPod) int {
	return cmp.Or(a.pod.CreationTimestamp.Compare(b.pod.CreationTimestamp.Time), cmp.Compare(a.pod.Name, b.pod.Name))
}

// controllerOf returns the UID of the pod's controller, or else its own.
func controllerOf(p *corev1.Pod) types.UID {
	if ref := metav1.GetControllerOfNoCopy(p); ref != nil {
		return ref.UID
	}
	return p.UID
}
