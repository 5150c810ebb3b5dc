// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

const (
	// ResetWindow is how long connections to an address are reset at most, counted from the release of its pod (ADR
	// 10).
	ResetWindow = 2 * time.Minute
	// nextReset is how often the journal is updated while connections are reset.
	nextReset = time.Second
)

// planConnectionResets starts and stops connection resets for the addresses of released pods. No other action waits for
// it. It is planned last, because the end of the incident stops the resets. Its actions come first, because an
// irreversible action must be the last one of a plan.
func (p *planner) planConnectionResets() {
	var steps []Action
	for _, a := range p.seen.Addresses {
		if a.ResetEnded {
			continue
		}
		begun := a.ResetStarted || a.Resetting
		switch why := p.whyNotReset(a, p.out.ClosesIncident()); {
		case why != none && begun:
			steps = append(steps, Action{Kind: StopConnectionReset, Target: a.IP, Why: why})
		case why != none:
		case p.found.Class == verdict.Lost && p.seen.Journal.ProofRecorded && a.Gone && !(a.ResetStarted && a.Resetting):
			steps = append(steps, Action{Kind: ResetConnections, Target: a.IP})
			p.lookWithin(nextReset)
		case a.Resetting:
			p.lookWithin(nextReset)
		}
	}
	p.out.Actions = append(steps, p.out.Actions...)
}

// whyNotReset says why connections to an address are not reset, or no longer. It is none if they are.
func (f *Facts) whyNotReset(a evidence.Address, incidentEnds bool) Reason {
	switch {
	case !f.policy.ResetConnections || !f.policy.Any(verdict.Settings.Enforced):
		return ResetsDisabled
	case f.hostReturned():
		return HostReturned
	case incidentEnds:
		return IncidentEnds
	case a.Unread:
		return UserUnread
	case a.User != "":
		return AddressInUse
	case a.StopReason != "":
		return ResetterStopped
	case a.GoneFor >= ResetWindow:
		return ResetWindowOver
	default:
		return none
	}
}

// hostReturned reports whether the host's addresses may be in use again: the host shows life, its Node reports another
// boot, or a device reads On.
func (f *Facts) hostReturned() bool {
	if slices.ContainsFunc(f.seen.Power, func(device evidence.Power) bool {
		return device.CoversHost && device.SaysOn()
	}) {
		return true
	}
	switch f.found.Class {
	case verdict.Lost, verdict.Silent, verdict.Blind, verdict.Unknown:
		return f.found.ProofRefuted || !f.seen.SameBoot()
	default:
		return true
	}
}
