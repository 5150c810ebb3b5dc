// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import (
	"slices"
	"time"
)

// This file says when an application counts as down although its probes began to fail while the kubelet still reported. That
// is also what a NetworkPolicy looks like, so it takes one of two further signs.

const (
	// unreadyWithin is how long after Holdfast's probes the kubelet's may fail. Common charts allow six failures, 10 s apart.
	unreadyWithin = 90 * time.Second
	// freezesWithin is the longest time between the freezes of an application and of its kubelet that have one cause.
	freezesWithin = 5 * time.Minute
	// enoughMutes is more than one, because a firewall that closes can catch one probe between its connection and its reply.
	enoughMutes = 2
)

// FailureSigns is what one observer has seen of an application beside the failure of its probes. The zero value has no sign.
type FailureSigns struct {
	// Ready is true while the kubelet reports the probed container as ready. TurnedUnready is true from the end of that until
	// it is ready again, and UnreadyAt is when the observer saw that end.
	Ready, TurnedUnready bool
	UnreadyAt            Instant
	// Mutes counts, up to enoughMutes, the connections that the application's own port has accepted without a reply since it
	// last worked. MuteSince is when the first was opened.
	Mutes     int
	MuteSince Instant
	// Dropped is true while probes get no connection after such a one. DroppedSince is when the first of them was sent.
	Dropped      bool
	DroppedSince Instant
}

// AddReport takes the kubelet's present report on the probed container.
func (f *FailureSigns) AddReport(ready bool, at Instant) {
	switch {
	case ready && !f.Ready:
		*f = FailureSigns{Ready: true}
	case !ready && f.Ready:
		f.Ready, f.TurnedUnready = false, true
		f.UnreadyAt = at
	}
}

// AddPass takes a probe that has passed.
func (f *FailureSigns) AddPass() { f.Mutes, f.MuteSince = 0, 0 }

// AddReply takes an error with which the application has answered a probe that is derived from the kubelet's. The two then fail
// for one reason, as on a standby member, so the kubelet's report is no further sign. The proxy of a mesh also answers for a dead
// application, so its reply must not be added.
func (f *FailureSigns) AddReply() { f.TurnedUnready = false }

// AddMute takes a probe whose connection was accepted without a reply. The proxy of a mesh does that with a probe which it
// blocks, so such a probe must not be added.
func (f *FailureSigns) AddMute(sent Instant) {
	if f.Mutes == 0 {
		f.MuteSince = sent
	}
	f.Mutes, f.Dropped = min(f.Mutes+1, enoughMutes), false
}

// AddDrop takes a probe that has got no connection. If the kubelet reports after that, the earlier mute probes say nothing any more,
// because the application may have recovered behind a firewall.
func (f *FailureSigns) AddDrop(sent Instant) {
	if f.Mutes > 0 && !f.Dropped {
		f.Dropped, f.DroppedSince = true, sent
	}
}

// FailureCounts reports whether failing probes show that an application is down, once its kubelet no longer reports.
func (s *Snapshot) FailureCounts(passed ProbeHistory, signs FailureSigns) bool {
	sawItBegin := passed.HasAnswer && passed.Failing
	confirmed := sawItBegin && (signs.kubeletAgrees(passed) || s.frozeWithKubelet(signs))
	return confirmed || s.WasReachable(passed)
}

// kubeletAgrees is false for a container that has passed a probe while it was unready, as a standby member does.
func (f *FailureSigns) kubeletAgrees(passed ProbeHistory) bool {
	return f.TurnedUnready && f.UnreadyAt > passed.LastAnswer && f.UnreadyAt.Sub(passed.FailingSince) <= unreadyWithin
}

func (s *Snapshot) frozeWithKubelet(signs FailureSigns) bool {
	if signs.Mutes < enoughMutes || signs.Dropped && s.Lease.RenewedAfter(signs.DroppedSince) {
		return false
	}
	since, froze := s.kubeletFroze()
	return froze && since.Sub(signs.MuteSince).Abs() <= freezesWithin
}

// kubeletFroze reports whether the kubelet's port has gone on accepting connections after its last reply, and when that was.
// Where the port is hidden, the whole host must be frozen.
func (s *Snapshot) kubeletFroze() (since Instant, froze bool) {
	if s.Port.HasSpoken && s.Port.LastAnswer.Sub(s.Port.LastSpoke) >= reportLag {
		return s.Port.LastSpoke, true
	}
	return s.Frozen()
}

// MayServe is part of every result of DoubtOfFailure that is not empty.
const MayServe = "it may be serving"

// DoubtOfFailure says why an application on a host without a kubelet does not count as down, however long its probes fail. It is
// empty if all would.
func (s *Snapshot) DoubtOfFailure() string {
	for _, a := range s.Apps {
		switch {
		case a.Asked == 0 || !a.Exclusive:
			return "No probe shows the state of " + a.Pod + ", so " + MayServe
		case !a.Passed.HasAnswer && !a.Passed.Recorded:
			return "The probes of " + a.Pod + " have never passed for this manager, so " + MayServe
		case !s.FailureCounts(a.Passed, a.Signs):
			return "The probes of " + a.Pod + " failed while the kubelet still reported, and may only be blocked, so " + MayServe
		}
	}
	return ""
}

// runtimeReportedWithin is how long a kubelet may take to report that its container runtime is down.
const runtimeReportedWithin = 4 * time.Minute

// FailedLongBeforeRuntime reports whether the failure of an application's probes is too old to be due to the failure of the container
// runtime, and has no further sign. The probes may then only be blocked.
func (s *Snapshot) FailedLongBeforeRuntime(a App) bool {
	runtimeDown := s.Node.Ready == ReadyFalse && s.Node.RuntimeDown
	return runtimeDown && a.FailingFor > s.Node.ReadyUnchangedFor+runtimeReportedWithin && !a.Signs.TurnedUnready
}

// DoubtWithoutRuntime is a sentence about such an application that follows another, or "".
func (s *Snapshot) DoubtWithoutRuntime() string {
	if i := slices.IndexFunc(s.Apps, s.FailedLongBeforeRuntime); i >= 0 {
		return ". The probes of " + s.Apps[i].Pod + " failed long before the runtime, and may only be blocked, so check it before you switch the node off"
	}
	return ""
}
