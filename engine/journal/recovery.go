// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/report"
)

// Losses returns what an incident has taken from each of its apps.
func Losses(s *v1alpha1.HostIncidentStatus) map[string]evidence.Loss {
	all := map[string]evidence.Loss{}
	for _, o := range s.Outages {
		all[o.App] = evidence.Loss{EndedPods: o.EndedPods, ServedBefore: int(o.ServedBefore)}
	}
	for _, p := range s.Pods {
		if loss := all[AppOf(p)]; p.App != "" {
			loss.Pods = append(loss.Pods, p.Name)
			all[AppOf(p)] = loss
		}
	}
	return all
}

// AwaitedLoss returns the part of an app's loss that an incident has released, unless the app has recovered since.
func AwaitedLoss(h *v1alpha1.HostIncident, app string) (loss evidence.Loss, awaited bool) {
	loss.Pods = AwaitedPods(h, app)
	if o := find(h.Status.Outages, func(o *v1alpha1.Outage) bool { return o.App == app }); o != nil {
		loss.EndedPods, loss.ServedBefore = o.EndedPods && h.Status.Proof != nil, int(o.ServedBefore)
	}
	return loss, loss.EndedPods || len(loss.Pods) > 0
}

// HasRecovered reports whether an app has served again since all its pods left the node. What befalls it later is not the incident's.
func HasRecovered(h *v1alpha1.HostIncident, app string) bool {
	isOwn := func(p v1alpha1.IncidentPod) bool { return AppOf(p) == app }
	isAwaited := func(p v1alpha1.IncidentPod) bool { return isOwn(p) && p.RecoveredAt == nil }
	hasEndedPods := func(o v1alpha1.Outage) bool { return o.App == app && o.EndedPods }
	pods := h.Status.Pods
	return slices.ContainsFunc(pods, isOwn) && !slices.ContainsFunc(pods, isAwaited) && !slices.ContainsFunc(h.Status.Outages, hasEndedPods)
}

// Vacated is [evidence.Snapshot.Vacated] for those who have only the incident.
func Vacated(s *v1alpha1.HostIncidentStatus, now time.Time) bool {
	if s.Step != v1alpha1.StepRecovering {
		return s.Step == v1alpha1.StepResolved
	}
	phase := find(s.Phases, func(p *v1alpha1.Phase) bool { return p.DurationMillis <= running })
	stays := slices.ContainsFunc(s.Pods, func(p v1alpha1.IncidentPod) bool { return p.ReleasedAt == nil })
	return phase != nil && now.Sub(phase.StartedAt.Time) >= evidence.RecoveryWithin && !stays && len(s.HeldVolumes) == 0
}

// Recovery is the state of the apps that an incident still follows after its end.
type Recovery struct {
	Services []evidence.Service
	// Apps have recovered, or want no successor any more.
	Apps []string
	// Obstacle says what keeps one of the others from serving. It is empty if nothing is known.
	Obstacle string
	// SetBackTo is when a stale replica had failed that Longhorn has gone back to. It is zero if none is known.
	SetBackTo time.Time
}

// salvagedWithin is how long after the end of an incident Longhorn has chosen among the replicas. It does so when its manager
// has started on the node.
const salvagedWithin = 10 * time.Minute

// AwaitedPods returns the names of an app's pods that an incident has released, unless the app has served since.
func AwaitedPods(h *v1alpha1.HostIncident, app string) (names []string) {
	for _, p := range h.Status.Pods {
		if report.AwaitsSuccessor(p) && AppOf(p) == app {
			names = append(names, p.Name)
		}
	}
	return names
}

// WithRecovery returns a copy of an incident that is over, with the present state of its apps. It returns nil if there is nothing
// to store.
func (l Leader) WithRecovery(closed *v1alpha1.HostIncident, found Recovery, now Moment) *v1alpha1.HostIncident {
	j := &Journal{leader: l}
	j.Stored(closed)
	j.NoteRecovered(found.Apps, now)
	for _, s := range found.Services {
		if o := j.outage(s.App); o != nil && o.State != v1alpha1.OutageServing {
			j.observe(o, stateOf(s), now.Wall, now)
		}
	}
	if !found.SetBackTo.IsZero() || now.Wall.Sub(EndedAt(closed)) >= salvagedWithin {
		report.EndStaleReplicas(j.status, found.SetBackTo)
	}
	report.UpdateRecovery(j.status, found.Obstacle, now.Wall)
	j.status.ObservedBy = l.Self
	fit(j.status)
	unchanged := EqualStatus(j.stored, j.status) && j.stored.Next == j.status.Next
	if unchanged || j.TooNew() {
		return nil
	}
	return j.incident
}
