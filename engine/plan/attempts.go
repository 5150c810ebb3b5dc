// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// closeAttempts records the outcome of attempts. The rest of the plan is made as if the journal had it already.
func (m *planner) closeAttempts() {
	m.seen.Journal.Attempts = slices.Clone(m.seen.Journal.Attempts)
	for i := range m.seen.Journal.Attempts {
		a := &m.seen.Journal.Attempts[i]
		as, because := m.attemptOutcome(*a)
		if as == "" {
			continue
		}
		m.add(Action{Kind: CloseAttempt, Target: a.ID, NewState: as, Because: because})
		a.State = as
	}
}

// attemptOutcome returns the new state of an attempt by the present readings, or "" if it does not change.
func (m *planner) attemptOutcome(a evidence.Attempt) (as evidence.AttemptState, because string) {
	state, begun := m.powerSince(a.Method, a.StateSince)
	reads := a.Method + " reads " + state.String()
	overdue := a.EffectOverdue && begun >= a.EffectDue
	switch {
	case a.Unsettled() && a.CallEnded && a.EffectOverdue && m.machineReplaced():
		return evidence.AttemptSuperseded, "the command was given to machine " + m.seen.Host.SystemUUID + ", which no longer has the Node's name"
	case m.stopping(a.Method):
		return "", ""
	case a.State == evidence.AttemptAccepted && state.OffOrGone():
		return evidence.AttemptSettled, reads
	case a.State == evidence.AttemptAccepted && state == evidence.PowerOn && overdue:
		return evidence.AttemptSuperseded, "the device accepted the command, but " + reads
	case a.State == evidence.AttemptSettled && state == evidence.PowerOn && m.seen.SameBoot() && (len(m.policy.ToRelease(m.seen)) > 0 || !m.seen.Listed):
		// Somebody switched the host on again, so a later Off would not be the effect of this command.
		return evidence.AttemptSuperseded, "it was off, and " + reads + " again"
	case a.Unsettled() && a.CallEnded && state.OffOrGone(), a.Unsettled() && a.CallEnded && overdue && state == evidence.PowerOn:
		// It is not known whether the device accepted the command. The call has ended and the device can be read, so
		// another command is allowed, and needed.
		return evidence.AttemptSuperseded, "the device did not answer the command; " + reads
	default:
		return "", ""
	}
}

// power returns the reading of a device that belongs to the machine of the incident.
func (m *planner) power(method string) evidence.PowerState {
	for _, p := range m.seen.Power {
		if p.Method == method && p.Identity == evidence.IdentityMatches {
			return p.State
		}
	}
	return evidence.PowerUnread
}

// stopping reports whether the method's provider is stopping or destroying the machine of the incident.
func (m *planner) stopping(method string) bool {
	return m.power(method) == evidence.PowerOn && slices.ContainsFunc(m.seen.Power, func(p evidence.Power) bool { return p.Method == method && p.Stopping })
}

// powerSince returns that reading and its start time, if the reading started at since or later.
func (m *planner) powerSince(method string, since evidence.Instant) (evidence.PowerState, evidence.Instant) {
	for _, p := range m.seen.Power {
		if p.Method == method && p.At >= since {
			return m.power(method), p.At
		}
	}
	return evidence.PowerUnread, 0
}

func (m *planner) distrust() {
	for _, method := range m.found.Untrusted {
		if !m.seen.Journal.Distrusts(method) {
			m.add(Action{Kind: Distrust, Target: method, Because: m.because()})
		}
	}
}

// wasReadOff reports whether this observer has seen a device read Off after a command, and no device read On since. The
// loss then needs no second confirmation, although no device can be read now.
func (m *planner) wasReadOff() bool {
	off := false
	for _, p := range m.seen.Power {
		if p.State == evidence.PowerOn || (p.HasOn && (!p.HasOff || p.LastOn > p.LastOff)) {
			return false
		}
		off = off || (p.HasOff && m.countAttempts(p.Method, evidence.AttemptSettled) > 0)
	}
	return off
}

// commandedAndOff reports whether the devices accepted this incident's Off commands, and trusted readings now show Off
// for everything that has to be cut.
func (m *planner) commandedAndOff() bool {
	var off []evidence.Power
	for _, p := range m.seen.Power {
		if m.isOff(p) {
			off = append(off, p)
		}
	}
	return len(evidence.FewestMethods(m.seen.Unreleased(), off)) > 0
}

// isOff reports whether the method's device accepted the command, and its reading of Off is trusted.
func (m *planner) isOff(p evidence.Power) bool {
	return (m.offAccepted(p.Method) || p.State == evidence.PowerGone) && slices.Contains(m.found.ReadsOff, p.Method) && p.WhyTooWeak(m.policy.MinimumProof) == ""
}

func (m *planner) offAccepted(method string) bool {
	return m.countAttempts(method, evidence.AttemptAccepted, evidence.AttemptSettled) > 0
}

// failedRecently reports whether the latest two attempts by the method failed or were superseded, and the effect of the
// last one is not overdue yet. After that the method may be tried again. One failure alone does not count: the attempt
// may have been withdrawn before the call.
func (m *planner) failedRecently(method string) bool {
	row, rests := 0, false
	for _, a := range m.seen.Journal.Attempts {
		switch {
		case a.Method != method:
		case a.State == evidence.AttemptFailed || a.State == evidence.AttemptSuperseded:
			row, rests = row+1, !a.EffectOverdue
		default:
			row = 0
		}
	}
	return row >= 2 && rests
}

func (m *planner) countAttempts(method string, states ...evidence.AttemptState) int {
	n := 0
	for _, a := range m.seen.Journal.Attempts {
		if a.Method == method && slices.Contains(states, a.State) {
			n++
		}
	}
	return n
}
