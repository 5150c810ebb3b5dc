// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// This file is about an Off command that takes effect so late that it ends the next boot. Its own incident closes, because its boot is
// over, so the incident of the next boot has to give the power back.

// lateOffCountsFor is how long that debt lasts. Later, a person may rely on the host being off.
const lateOffCountsFor = 2 * time.Minute

// Earlier is what is known of the time before an incident.
type Earlier struct {
	Incidents Incidents
	// BootSeen is when the observer saw this boot replace another, and LastOn when the device last read On. Each is zero without that.
	BootSeen, LastOn evidence.Instant
}

// EarlierThan returns that for a command by a method.
func (all Incidents) EarlierThan(seen *evidence.Snapshot, method string) Earlier {
	earlier := Earlier{Incidents: all, BootSeen: seen.Lease.BootSeen}
	if i := slices.IndexFunc(seen.Power, func(p evidence.Power) bool { return p.Method == method && p.HasOn }); i >= 0 {
		earlier.LastOn = seen.Power[i].LastOn
	}
	return earlier
}

// inheritPower takes over the debt of the host's previous incident. a is this incident's command.
func (j *Journal) inheritPower(a v1alpha1.Attempt, earlier Earlier, now Moment) {
	if j.status.PowerBack != nil || a.Detach || a.PowerBefore != evidence.PowerOff.String() || earlier.BootSeen == 0 {
		return
	}
	last := j.previous(earlier.Incidents)
	if last == nil || last.Status.PowerBack == nil || last.Status.Proof != nil { // with a proof, the command has ended its own boot
		return
	}
	if slices.ContainsFunc(last.Status.Attempts, func(old v1alpha1.Attempt) bool {
		cutPower := old.State == v1alpha1.AttemptSettled && old.PowerBefore == evidence.PowerOn.String() && old.SettledAt != nil
		if !cutPower || old.Method != a.Method || old.Device != a.Device {
			return false
		}
		ago := now.Wall.Sub(old.SettledAt.Time)
		settledBy := now.Instant - evidence.Instant(ago-time.Second) // a stored time has whole seconds
		return ago.Abs() < lateOffCountsFor && earlier.BootSeen < settledBy && earlier.LastOn < settledBy
	}) {
		j.status.PowerBack = &v1alpha1.PowerBack{State: v1alpha1.PowerBackOwed, Method: a.Method}
	}
}

// previous returns the latest other incident of this incident's machine, or nil.
func (j *Journal) previous(all Incidents) (last *v1alpha1.HostIncident) {
	own := &j.incident.Spec
	for _, h := range all {
		sameMachine := h.Spec.NodeName == own.NodeName && h.Spec.NodeUID == own.NodeUID && h.Spec.SystemUUID == own.SystemUUID
		if sameMachine && h.Name != j.Name() && !h.Spec.ObserveOnly && (last == nil || last.CreationTimestamp.Before(&h.CreationTimestamp)) {
			last = h
		}
	}
	return last
}
