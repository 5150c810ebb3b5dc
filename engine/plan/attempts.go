// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// Attempts are the Off commands of the incident, in the order in which they were recorded.
type Attempts []evidence.Attempt

// outcome is the new state of the attempt at an index.
type outcome struct {
	index int
	state evidence.AttemptState
	why   Reason
}

// closeAttempts records the outcomes of attempts.
func (p *planner) closeAttempts(outcomes []outcome) {
	for _, o := range outcomes {
		p.add(Action{Kind: CloseAttempt, Target: p.Attempts[o.index].ID, NewState: o.state, Why: o.why})
	}
}

// attemptOutcomes returns what the present readings change about the attempts.
func (f *Facts) attemptOutcomes() (outcomes []outcome) {
	for i, a := range f.Attempts {
		if state, why := attemptOutcome(f, a); state != "" {
			outcomes = append(outcomes, outcome{i, state, why})
		}
	}
	return outcomes
}

// after returns a copy of the attempts with their new states.
func (all Attempts) after(outcomes []outcome) Attempts {
	all = slices.Clone(all)
	for _, o := range outcomes {
		all[o.index].State = o.state
	}
	return all
}

// attemptOutcome returns the new state of an attempt by the present readings, or "" if it does not change.
func attemptOutcome(f *Facts, a evidence.Attempt) (as evidence.AttemptState, why Reason) {
	state, begun := f.Devices.stateSince(a.Method, a.StateSince)
	callOver := a.Unsettled() && a.CallEnded
	overdue := a.EffectOverdue && begun >= a.EffectDue
	proofStillNeeded := func() bool { return len(f.policy.ToRelease(f.seen)) > 0 || !f.seen.Listed }
	switch {
	case callOver && a.EffectOverdue && f.machineReplaced():
		return evidence.AttemptSuperseded, MachineReplaced
	case a.Blocklist && state == evidence.PowerOff && (callOver || a.State == evidence.AttemptAccepted):
		// Only this incident's command can have created the NetworkFence, so its confirmation makes up for a lost answer.
		return evidence.AttemptSettled, BanConfirmed
	case a.Blocklist && callOver && (!f.seen.SameBoot() || f.found.BootEnded):
		return evidence.AttemptSuperseded, BootToBanIsOver
	case a.Detach && callOver && state != evidence.PowerOff && detachIsMoot(&f.seen):
		return evidence.AttemptSuperseded, NothingToDetach
	case f.Devices.Stopping(a.Method):
		return "", none
	case a.State == evidence.AttemptAccepted && state.OffOrGone():
		return evidence.AttemptSettled, EffectRead
	case a.State == evidence.AttemptAccepted && state == evidence.PowerOn && overdue:
		return evidence.AttemptSuperseded, NoEffect
	case a.State == evidence.AttemptSettled && state == evidence.PowerOn && f.seen.SameBoot() && proofStillNeeded():
		// Somebody switched the host on again, so a later Off would not be the effect of this command.
		return evidence.AttemptSuperseded, OnAgain
	case a.Unsettled() && a.CallEnded && state.OffOrGone(), a.Unsettled() && a.CallEnded && overdue && state == evidence.PowerOn:
		// It is not known whether the device accepted the command. The call has ended and the device can be read, so
		// another command is allowed, and needed.
		return evidence.AttemptSuperseded, Unanswered
	default:
		return "", none
	}
}

func (p *planner) distrust() {
	for _, method := range p.found.Untrusted {
		if !p.seen.Journal.Distrusts(method) {
			p.add(Action{Kind: Distrust, Target: method})
		}
	}
}

// commandedAndOff reports whether the devices accepted this incident's Off commands, and trusted readings now show Off
// for everything that has to be cut.
func (f *Facts) commandedAndOff() bool {
	return len(evidence.FewestMethods(f.seen.Unreleased(), f.Methods(MethodFacts.isOff))) > 0
}

// isOff reports whether the method's device accepted the command, and its reading of Off is trusted.
func (f MethodFacts) isOff() bool {
	commandedOrGone := f.Attempts.offAccepted(f.Device.Method) || f.Device.State == evidence.PowerGone
	return commandedOrGone && f.readsOff() && f.Device.WhyTooWeak(f.policy.MinimumProof) == ""
}

// isOffSinceCommand is isOff by a reading that has begun after the last accepted command was known.
func (f MethodFacts) isOffSinceCommand() bool {
	isLater := func(a evidence.Attempt) bool {
		return a.Method == f.Device.Method && a.Accepted() && a.StateSince > f.Device.At
	}
	return f.isOff() && (f.Device.State == evidence.PowerGone || !slices.ContainsFunc(f.Attempts, isLater))
}

func (all Attempts) offAccepted(method string) bool {
	return all.Count(method, evidence.AttemptAccepted, evidence.AttemptSettled) > 0
}

// failedRecently reports whether the latest two attempts by the method failed or were superseded, and the effect of the
// last one is not overdue yet. After that the method may be tried again. One failure alone does not count: the attempt
// may have been withdrawn before the call.
func (all Attempts) failedRecently(method string) bool {
	row, rests := 0, false
	for _, a := range all {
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

// Count returns how many attempts by a method are in one of the states.
func (all Attempts) Count(method string, states ...evidence.AttemptState) int {
	n := 0
	for _, a := range all {
		if a.Method == method && slices.Contains(states, a.State) {
			n++
		}
	}
	return n
}

func (all Attempts) unsettled() bool {
	_, yes := all.FirstUnsettled()
	return yes
}

// FirstUnsettled returns the oldest attempt that may still take effect.
func (all Attempts) FirstUnsettled() (evidence.Attempt, bool) {
	for _, a := range all {
		if a.Unsettled() {
			return a, true
		}
	}
	return evidence.Attempt{}, false
}

// offMayStillCome reports whether an Off command may still take effect as planned. One whose effect is overdue does not
// keep the host off: a BMC that has hung can often be read again only when its host has power.
func (all Attempts) offMayStillCome() bool {
	return slices.ContainsFunc(all, func(a evidence.Attempt) bool {
		overdue := a.CallEnded && a.EffectOverdue
		return a.Unsettled() && !overdue
	})
}

// machineReplaced reports whether another machine has the Node's name, and the first one does not have to be awaited.
func (f *Facts) machineReplaced() bool {
	return f.found.Rule() == verdict.RuleNewBoot && f.seen.OtherMachine()
}

// canPassUnsettled reports whether another device may be commanded although attempts are open. Their calls must have
// ended, their effects be overdue, and their devices be configured and unreadable. An Off that comes late cannot do harm
// until the host returns, and the open attempts refuse that (beforeReturn).
func (f *Facts) canPassUnsettled() bool {
	for _, a := range f.Attempts {
		outOfReach := a.CallEnded && a.EffectOverdue && f.Devices.CannotBeRead(a.Method)
		if a.Unsettled() && !outOfReach {
			return false
		}
	}
	return f.AnyMethod(MethodFacts.IsCandidate)
}
