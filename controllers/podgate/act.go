// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate

import (
	"context"
	"errors"
	"slices"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
)

// act decides on every waiting pod, records admissions in the Namespace, and removes the gates of pods whose admission
// was recorded long enough ago.
//
// The Namespace keeps two leaders from admitting pods at the same time. Its list has all admissions, and is written
// under the lock of the version that was read before the pods were listed. A leader that lists pods later sees that
// list, or fails to write its own.
func (r *Reconciler) act(ctx context.Context, s *state) error {
	for _, w := range s.waiting {
		w.decision = s.waitingPod(w).Decide(s.hosts)
		s.updateAdmission(w)
	}
	s.pruneAdmissions()
	if err := r.writeNamespace(ctx, s); err != nil {
		return err
	}
	r.trackAdmissions(s)
	var failed []error
	for _, w := range s.waiting {
		if !w.decision.Admitted {
			continue
		}
		if w.delayLeft = r.delayLeft(s, w); w.delayLeft > 0 {
			continue
		}
		failed = append(failed, r.removeGate(ctx, w))
	}
	return errors.Join(failed...)
}

// updateAdmission adds the waiting pod to the list of admissions or removes it, for the decisions on later pods and for
// other leaders.
func (s *state) updateAdmission(w *gatedPod) {
	before := placement.ParseAdmissions(s.namespace.Annotations[v1alpha1.AnnotationAdmitted])
	list := slices.DeleteFunc(slices.Clone(before), func(a placement.Admission) bool { return a.Pod == w.pod.UID })
	if w.decision.Admitted {
		for _, claim := range w.claims {
			entry := placement.Admission{Claim: claim, Pod: w.pod.UID}
			w.newlyAdmitted = w.newlyAdmitted || !slices.Contains(before, entry)
			list = append(list, entry)
		}
	}
	admission.SetList(&s.namespace, v1alpha1.AnnotationAdmitted, placement.FormatAdmissions(list))
}

// pruneAdmissions removes the admissions of pods that no longer wait.
func (s *state) pruneAdmissions() {
	list := slices.DeleteFunc(placement.ParseAdmissions(s.namespace.Annotations[v1alpha1.AnnotationAdmitted]), func(a placement.Admission) bool {
		return !slices.ContainsFunc(s.waiting, func(w *gatedPod) bool { return w.pod.UID == a.Pod })
	})
	admission.SetList(&s.namespace, v1alpha1.AnnotationAdmitted, placement.FormatAdmissions(list))
}

// writeNamespace writes the Namespace under the lock of the version that was read, if its admissions have changed.
func (r *Reconciler) writeNamespace(ctx context.Context, s *state) error {
	if s.original.Annotations[v1alpha1.AnnotationAdmitted] == s.namespace.Annotations[v1alpha1.AnnotationAdmitted] {
		return nil
	}
	return r.Client.Patch(ctx, &s.namespace, client.MergeFromWithOptions(s.original, client.MergeFromWithOptimisticLock{}))
}

// key returns the pod's namespace and UID.
func (w *gatedPod) key() types.NamespacedName {
	return types.NamespacedName{Namespace: w.pod.Namespace, Name: string(w.pod.UID)}
}

// removeGate removes the gate. If the pod joins others that use its volumes, it is bound to their host. The successor
// of a moved pod is kept from the old host.
func (r *Reconciler) removeGate(ctx context.Context, w *gatedPod) error {
	base := w.pod.DeepCopy()
	placement.RemoveGate(w.pod)
	delete(w.pod.Annotations, v1alpha1.AnnotationAsked)
	placement.Constraints{Host: w.decision.Host, RuledOut: w.ruledOut}.AddTo(w.pod)
	if err := r.Client.Patch(ctx, w.pod, client.MergeFromWithOptions(base, client.MergeFromWithOptimisticLock{})); err != nil {
		return err
	}
	w.gateRemoved = true
	return nil
}
