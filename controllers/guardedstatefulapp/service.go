// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
)

// This file keeps how many members of an app usually serve, and since when fewer do.

// noteDowntime sets status.downSince. While it is not known whether enough members serve, the last finding stays.
func (r *Reconciler) noteDowntime(s *state) {
	st := &s.App.Status
	service := s.Guarded.Service(evidence.Loss{}, guardedapp.AnyHost, s.servesClients)
	hasNoUsual := service.Usual == 0
	switch {
	case service.Serving >= service.Wanted:
		st.DownSince = nil
	case hasNoUsual && service.Serving > 0:
		st.DownSince = nil
	case hasNoUsual: // it has never served, or has been down for long
	case service.Serving+service.Unsure < service.Wanted && st.DownSince == nil:
		st.DownSince = new(metav1.NewMicroTime(r.Clock.Now().Add(-r.noticedAfter(s)).Truncate(time.Millisecond)))
	}
}

// servesClients says whether a pod that is Ready serves. Where probes never get through, Ready counts.
func (s *state) servesClients(p *corev1.Pod) evidence.Serving {
	m, isMember := s.memberOf(p)
	hasFailed := m.Healthy == evidence.ServingNo.String() || m.Verdict == verdict.AppDown.String()
	switch {
	case !isMember || hasFailed || m.Verdict == verdict.Lost.String():
		return evidence.ServingNo
	case m.Healthy == evidence.ServingYes.String():
		return evidence.ServingYes
	case m.Held != "" || s.Health[m.PodUID].Starting:
		return evidence.ServingUnread
	default:
		return evidence.ServingYes
	}
}

func (s *state) memberOf(p *corev1.Pod) (m v1alpha1.Member, found bool) {
	members := s.App.Status.Members
	if i := slices.IndexFunc(members, func(m v1alpha1.Member) bool { return m.PodUID == string(p.UID) }); i >= 0 {
		return members[i], true
	}
	return m, false
}

// noticedAfter returns the time since the first failed probe of the pod that has failed last. It is zero if none has failed lately.
func (r *Reconciler) noticedAfter(s *state) time.Duration {
	var failures []time.Duration
	for i := range s.Guarded.Pods {
		probes, _ := r.Prober.App(string(s.Guarded.Pods[i].UID))
		history := probes.Passed
		failsFor := r.Clock.Instant().Sub(history.FailingSince)
		if history.HasAnswer && history.Failing && failsFor < evidence.RecoveryWithin {
			failures = append(failures, failsFor)
		}
	}
	if len(failures) == 0 {
		return 0
	}
	return slices.Min(failures)
}

// noteUsuallyServing counts the members that serve, while no incident concerns one, and each either runs or has long waited for its
// start. An incident finds the last count. A member that has just failed still counts, because its node may be about to follow.
func (s *state) noteUsuallyServing(now time.Time) {
	st := &s.App.Status
	hasJustFailed := st.DownSince != nil && now.Sub(st.DownSince.Time) < evidence.RecoveryWithin
	if hasJustFailed || s.awaitsRecovery() {
		return
	}
	serving := int32(0)
	complete := len(st.Members) >= s.wantedPods()
	for i := range s.Guarded.Pods {
		p := &s.Guarded.Pods[i]
		m, isMember := s.memberOf(p)
		switch {
		case !isMember:
		case p.Status.Phase == corev1.PodPending && now.Sub(p.CreationTimestamp.Time) > evidence.RecoveryWithin:
			complete = true // a StatefulSet may create no further pods
		case p.Status.Phase != corev1.PodRunning || p.DeletionTimestamp != nil || m.Held != "" || s.Incidents[p.Spec.NodeName] != nil:
			return
		case podfacts.ConditionTrue(p, corev1.PodReady) && m.Healthy != evidence.ServingNo.String():
			serving++
		}
	}
	if complete {
		st.UsuallyServing = serving
	}
}
