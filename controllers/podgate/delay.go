// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
)

// trackAdmissions notes since when the Namespace has had each admission together with entries without an expected pod for
// its claims. The controller of the apps adds these entries, and keeps them while the admission is recorded.
func (r *Reconciler) trackAdmissions(s *state) {
	for _, w := range s.waiting {
		if !w.isNext() || slices.ContainsFunc(w.claims, s.openToExpectedPod) {
			w.note.closed = false
		} else if !w.note.closed || w.newlyAdmitted {
			w.note.closed, w.note.closedSince = true, r.Clock.Instant()
		}
	}
}

// openToExpectedPod reports whether an app of the namespace guards a claim, and has not listed it without an expected pod.
// A pod may then start on the claim without waiting.
func (s *state) openToExpectedPod(claim string) bool {
	guarded := slices.ContainsFunc(s.guardingApps.OfClaim(s.namespace.Name+"/"+claim), func(a *guardedapp.App) bool {
		return a.Namespace == s.namespace.Name && a.Claims[claim]
	})
	for _, e := range admission.ParseClaims(s.namespace.Annotations[v1alpha1.AnnotationClaims]) {
		if e.Covers(claim) && e.ExpectedPod == "" {
			return false
		}
		guarded = guarded || e.Covers(claim)
	}
	return guarded
}

// delayLeft returns how long until every API server knows that no pod starts on these claims without waiting. It is 0
// if the claims never had an expected pod. It counts up to the time before the pods were read, so that the decision has
// every pod that started during the delay.
func (s *state) delayLeft(w *gatedPod) time.Duration {
	hasExpectedPod := func(claim string) bool {
		apps := s.guardingApps.OfClaim(w.pod.Namespace + "/" + claim)
		listed := slices.ContainsFunc(admission.ParseClaims(s.namespace.Annotations[v1alpha1.AnnotationClaims]), func(e admission.Claim) bool {
			return e.Covers(claim) && e.ExpectedPod != ""
		})
		return listed || len(apps) == 0 || slices.ContainsFunc(apps, func(a *guardedapp.App) bool { return a.Workload.StartsByName() })
	}
	if !slices.ContainsFunc(w.claims, hasExpectedPod) {
		return 0
	}
	if !w.note.closed {
		return admissionDelay
	}
	return max(0, admissionDelay-max(0, s.readAt.Sub(w.note.closedSince)))
}
