// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate

import (
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/inventory"
	"github.com/holdfast-dev/holdfast/engine/evidence"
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
	return errors.Join(append(failed, r.deleteStrandedPods(ctx, s))...)
}

// deleteStrandedPods deletes pods that were admitted on a host which failed before they were scheduled there. They have
// never run, and others would wait for them as long as for the host. Their owners create new ones, which wait like all
// others.
func (r *Reconciler) deleteStrandedPods(ctx context.Context, s *state) error {
	var failed []error
	for _, p := range s.volumeUsers {
		host := s.hosts.NodeOf(p)
		if p.Spec.NodeName != "" || p.DeletionTimestamp != nil || s.hosts[host].Problem == "" || !wasAdmitted(p) || metav1.GetControllerOf(p) == nil || !s.blocksWaitingPod(p) {
			continue
		}
		unscheduled := &metav1.Preconditions{UID: &p.UID, ResourceVersion: &p.ResourceVersion}
		failed = append(failed, client.IgnoreNotFound(r.Client.Delete(ctx, p, &client.DeleteOptions{Preconditions: unscheduled})))
	}
	return errors.Join(failed...)
}

func (s *state) blocksWaitingPod(p *corev1.Pod) bool {
	return slices.ContainsFunc(s.waiting, func(w *gatedPod) bool {
		_, shares := s.sharedClaim(w, p)
		return shares && w.pod.UID != p.UID
	})
}

func wasAdmitted(p *corev1.Pod) bool {
	return !placement.Gated(p) && slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == v1alpha1.ConditionLetIn && c.Status == corev1.ConditionTrue
	})
}

// updateAdmission adds the waiting pod to the list of admissions or removes it, for the decisions on later pods and for
// other leaders.
func (s *state) updateAdmission(w *gatedPod) {
	before := placement.ParseAdmissions(s.namespace.Annotations[v1alpha1.AnnotationAdmitted])
	list := slices.DeleteFunc(slices.Clone(before), func(a placement.Admission) bool { return a.Pod == w.pod.UID })
	if w.decision.Admitted {
		for _, claim := range w.claims {
			entry := placement.Admission{Claim: claim, Pod: w.pod.UID}
			w.newlyAdmitted = w.newlyAdmitted || !slices.Contains(before, entry) || !s.gateRequired(claim)
			list = append(list, entry)
			s.requireGate(claim)
		}
	}
	admission.SetList(&s.namespace, v1alpha1.AnnotationAdmitted, placement.FormatAdmissions(list))
}

// requireGate adds an entry without an expected pod for a claim, so that no pod starts on it without waiting.
func (s *state) requireGate(claim string) {
	entries := admission.ParseClaims(s.namespace.Annotations[v1alpha1.AnnotationClaims])
	app := admission.AppOf(admission.FormatClaims(entries), []string{claim})
	if app == "" || s.gateRequired(claim) {
		return
	}
	admission.SetList(&s.namespace, v1alpha1.AnnotationClaims, admission.FormatClaims(append(entries, admission.Claim{App: app, Name: claim})))
}

// gateRequired reports whether a claim is listed without an expected pod. Then no pod starts on it without waiting.
func (s *state) gateRequired(claim string) bool {
	return slices.ContainsFunc(admission.ParseClaims(s.namespace.Annotations[v1alpha1.AnnotationClaims]), func(e admission.Claim) bool {
		return e.ExpectedPod == "" && e.Covers(claim)
	})
}

// pruneAdmissions removes the admissions of pods that no longer wait.
func (s *state) pruneAdmissions() {
	list := slices.DeleteFunc(placement.ParseAdmissions(s.namespace.Annotations[v1alpha1.AnnotationAdmitted]), func(a placement.Admission) bool {
		return !slices.ContainsFunc(s.waiting, func(w *gatedPod) bool { return w.pod.UID == a.Pod })
	})
	admission.SetList(&s.namespace, v1alpha1.AnnotationAdmitted, placement.FormatAdmissions(list))
}

// writeNamespace writes the Namespace under the lock of the version that was read, if its lists have changed.
func (r *Reconciler) writeNamespace(ctx context.Context, s *state) error {
	if s.original.Annotations[v1alpha1.AnnotationAdmitted] == s.namespace.Annotations[v1alpha1.AnnotationAdmitted] &&
		s.original.Annotations[v1alpha1.AnnotationClaims] == s.namespace.Annotations[v1alpha1.AnnotationClaims] {
		return nil
	}
	return r.Client.Patch(ctx, &s.namespace, client.MergeFromWithOptions(s.original, client.MergeFromWithOptimisticLock{}))
}

// trackAdmissions records since when the Namespace has had each admission, and with it the claims without an expected
// pod.
func (r *Reconciler) trackAdmissions(s *state) {
	if r.admittedSince == nil {
		r.admittedSince = map[types.NamespacedName]evidence.Instant{}
	}
	known := r.admittedSince
	r.admittedSince = map[types.NamespacedName]evidence.Instant{}
	for key, since := range known {
		if key.Namespace != s.namespace.Name {
			r.admittedSince[key] = since
		}
	}
	for _, w := range s.waiting {
		if !w.decision.Admitted {
			continue
		}
		since, ok := known[w.key()]
		if !ok || w.newlyAdmitted {
			since = r.Clock.Instant()
		}
		r.admittedSince[w.key()] = since
	}
}

// key returns the pod's namespace and UID.
func (w *gatedPod) key() types.NamespacedName {
	return types.NamespacedName{Namespace: w.pod.Namespace, Name: string(w.pod.UID)}
}

// delayLeft returns how long until every API server knows that no pod starts on these claims without waiting. It is 0
// if the claims never had an expected pod.
func (r *Reconciler) delayLeft(s *state, w *gatedPod) time.Duration {
	hasExpectedPod := func(claim string) bool {
		apps := s.guardingApps.OfClaim(w.pod.Namespace + "/" + claim)
		return len(apps) == 0 || slices.ContainsFunc(apps, func(a *inventory.App) bool { return a.Workload.StartsByName() })
	}
	if !slices.ContainsFunc(w.claims, hasExpectedPod) {
		return 0
	}
	return max(0, admissionDelay-r.Clock.Instant().Sub(r.admittedSince[w.key()]))
}

// removeGate removes the gate. If the pod joins others that use its volumes, it is bound to their host.
func (r *Reconciler) removeGate(ctx context.Context, w *gatedPod) error {
	base := w.pod.DeepCopy()
	placement.RemoveGate(w.pod)
	delete(w.pod.Annotations, v1alpha1.AnnotationAsked)
	if w.decision.Host != "" {
		if w.pod.Spec.NodeSelector == nil {
			w.pod.Spec.NodeSelector = map[string]string{}
		}
		w.pod.Spec.NodeSelector[corev1.LabelHostname] = w.decision.Host
	}
	if w.app != nil {
		ruleOutHost(w.pod, inventory.OpenMove(&w.app.GuardedStatefulApp))
	}
	if err := r.Client.Patch(ctx, w.pod, client.MergeFromWithOptions(base, client.MergeFromWithOptimisticLock{})); err != nil {
		return err
	}
	w.gateRemoved = true
	return nil
}
