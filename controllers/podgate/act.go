// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/manager/eventqueue"
	"github.com/holdfast-dev/holdfast/internal/manager/workers"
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
		if !w.decision.Admitted || s.mayAdmit(w) {
			s.updateAdmission(w)
		}
	}
	s.pruneAdmissions()
	s.choosePreferences(ctx)
	unrecorded := r.writeNamespace(ctx, s)
	if unrecorded != nil && (!eventqueue.IsRefusal(unrecorded) || len(s.waiting) == 0) {
		eventqueue.TellRefusal(r.Events, &s.namespace, unrecorded)
		return unrecorded
	}
	r.trackAdmissions(s)
	return workers.Each(s.waiting, func(w *gatedPod) error {
		if err := r.noteRefusal(ctx, w, r.admit(ctx, s, w, unrecorded)); err != nil {
			return err
		}
		r.report(ctx, w)
		return nil
	})
}

// mayAdmit reports whether this reconcile can carry out a decision to admit the pod.
func (s *state) mayAdmit(w *gatedPod) bool {
	unreserved := func(claim string) bool { return !slices.Contains(s.reserved, claim) }
	return s.complete && !w.note.write.pauses(s.readAt) && !slices.ContainsFunc(s.claimsOnVolumes(w), unreserved)
}

// admit removes the gate of a pod whose time has come. unrecorded is why the admissions could not be written, or nil.
func (r *Reconciler) admit(ctx context.Context, s *state, w *gatedPod, unrecorded error) error {
	if !w.decision.Admitted && !w.note.write.pauses(s.readAt) {
		w.note.write = refusal{} // it waits for something else now
	}
	if !w.decision.Admitted || !s.mayAdmit(w) {
		return nil
	}
	if unrecorded != nil && len(w.claims) > 0 {
		return fmt.Errorf("record the admission of pod %s in its namespace: %w", w.pod.Name, unrecorded)
	}
	w.note.write = refusal{}
	if w.delayLeft = s.delayLeft(w); w.delayLeft > 0 {
		return nil
	}
	return r.removeGate(ctx, w)
}

// isNext reports whether the pod belongs in the list of admissions. The list alone lets no pod start.
func (w *gatedPod) isNext() bool { return w.decision.Admitted || w.note.hasTurn }

// updateAdmission adds the waiting pod to the list of admissions or removes it, for the decisions on later pods and for
// other leaders.
func (s *state) updateAdmission(w *gatedPod) {
	before := placement.ParseAdmissions(s.namespace.Annotations[v1alpha1.AnnotationAdmitted])
	list := slices.DeleteFunc(slices.Clone(before), func(a placement.Admission) bool { return a.Pod == w.pod.UID })
	if w.isNext() {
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

// removeGate removes the gate. If the pod joins others that use its volumes, it is bound to their host. The successor
// of a moved pod is kept from the old host.
func (r *Reconciler) removeGate(ctx context.Context, w *gatedPod) error {
	free := w.pod.DeepCopy()
	placement.RemoveGate(free)
	delete(free.Annotations, v1alpha1.AnnotationAsked)
	added := placement.Constraints{Host: w.decision.Host, RuledOut: w.ruledOut, Prefers: len(w.prefers) > 0}
	if added.Prefers {
		placement.Prefer(free, w.prefers)
	}
	added.AddTo(free)
	err := r.Client.Patch(ctx, free, client.MergeFromWithOptions(w.pod, client.MergeFromWithOptimisticLock{}))
	if err == nil && placement.Gated(free) {
		err = errors.New("a mutating webhook or policy puts the scheduling gate back")
	}
	if err != nil {
		return fmt.Errorf("update pod %s: %w", w.pod.Name, err)
	}
	w.pod, w.gateRemoved = free, true
	return nil
}
