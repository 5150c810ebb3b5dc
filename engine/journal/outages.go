// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/advice"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/report"
)

// This file records for how long each app of an incident is down.

// unobservedAfter is the longest pause between two writes of an open incident that a leader at work makes.
const unobservedAfter = 3 * statusInterval

func (j *Journal) outage(app string) *v1alpha1.Outage {
	return find(j.status.Outages, func(o *v1alpha1.Outage) bool { return o.App == app })
}

// noteApps lists the apps that have a pod or a volume in the incident's boot. An orderly shutdown leaves only volumes, and their
// apps need successors all the same.
func (j *Journal) noteApps(seen *evidence.Snapshot) {
	if !seen.SameBoot() || !seen.Listed {
		return
	}
	for _, w := range seen.Unreleased() {
		if w.App == "" || j.outage(w.App) != nil {
			continue
		}
		named := slices.ContainsFunc(j.status.Pods, func(p v1alpha1.IncidentPod) bool { return AppOf(p) == w.App })
		j.status.Outages = append(j.status.Outages, v1alpha1.Outage{App: w.App, EndedPods: !named})
	}
}

// NoteOutages brings the state of each app up to date.
func (j *Journal) NoteOutages(d *plan.Decision, now Moment) {
	if !d.Seen.Listed {
		return
	}
	here := advice.MembersHere(d)
	for _, s := range d.Seen.Services {
		o, on := j.outage(s.App), here[s.App]
		if o == nil || o.State == v1alpha1.OutageServing && on == (advice.Members{}) && !o.EndedPods {
			continue // what happens to an app that has left is not this incident's
		}
		s.Serving, s.Unsure = s.Serving+on.Serving, s.Unsure+on.Unsure
		state, since := stateOf(s), now.Wall
		if j.sparesApp(o, on) {
			state = v1alpha1.OutageServing
		}
		failedLongAgo := now.Instant.Sub(on.LastAnswer) > d.Seen.Journal.Age+evidence.RecoveryWithin
		switch {
		case state != v1alpha1.OutageDown:
		case on.LastAnswer != 0 && !failedLongAgo:
			since = now.Wall.Add(on.LastAnswer.Sub(now.Instant))
		case o.State == "" && o.EndedPods && !s.StoppedAt.IsZero():
			since = s.StoppedAt
		}
		if o.State == "" {
			o.ServedBefore = clampInt32(s.Usual)
			if lastReport := d.Seen.Lease.RenewedAt; !on.Heard && !o.EndedPods && state != v1alpha1.OutageServing && !lastReport.IsZero() {
				enter(o, v1alpha1.OutageUnknown, lastReport) // this leader has come too late
			}
		}
		j.observe(o, state, since, now)
		if j.status.Step.Over() && j.status.Proof == nil && o.ServedBefore == 0 && report.Lasts(*o) {
			enter(o, "", now.Wall) // it may never have served, so nobody waits for it
		}
	}
}

// sparesApp reports whether all members that an app had on the node still serve there. One that fails elsewhere is not the incident's.
func (j *Journal) sparesApp(o *v1alpha1.Outage, on advice.Members) bool {
	had := 0
	for _, p := range j.status.Pods {
		if AppOf(p) == o.App {
			had++
		}
	}
	return had > 0 && on.Serving >= had && !o.EndedPods
}

func stateOf(s evidence.Service) v1alpha1.OutageState {
	switch {
	case s.Serving >= s.Wanted:
		return v1alpha1.OutageServing
	case s.Serving+s.Unsure >= s.Wanted:
		return v1alpha1.OutageUnknown
	default:
		return v1alpha1.OutageDown
	}
}

// observe notes a state that has begun at since. The time between two leaders is unknown, unless the app was down before and after.
func (j *Journal) observe(o *v1alpha1.Outage, state v1alpha1.OutageState, since time.Time, now Moment) {
	last := j.stored.LastObserved
	paused := last != nil && now.since(*last) > unobservedAfter && !j.stored.Step.Over()
	staysDown := o.State == v1alpha1.OutageDown && state == v1alpha1.OutageDown
	if last != nil && (paused || j.stored.ObservedBy != j.leader.Self) && o.State != "" && !staysDown {
		enter(o, v1alpha1.OutageUnknown, last.Time)
	}
	enter(o, state, since)
}

// enter ends the present state, and adds up its time.
func enter(o *v1alpha1.Outage, state v1alpha1.OutageState, at time.Time) {
	if o.State == state {
		return
	}
	if o.Since != nil {
		lasted := max(0, at.Sub(o.Since.Time))
		at = o.Since.Add(lasted)
		switch o.State {
		case v1alpha1.OutageDown:
			o.DownMillis += lasted.Milliseconds()
		case v1alpha1.OutageUnknown:
			o.UnknownMillis += lasted.Milliseconds()
		case v1alpha1.OutageServing:
		}
	}
	if o.State != "" || state != v1alpha1.OutageServing {
		o.Since = new(metav1.NewMicroTime(at.Truncate(time.Millisecond)))
	}
	o.State = state
}
