// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// attempts are the Off commands of the incident, in the order in which they were recorded.
type attempts []evidence.Attempt

// outcome is the new state of the attempt at an index.
type outcome struct {
	index   int
	state   evidence.AttemptState
	because string
}

// closeAttempts records the outcomes of attempts.
func (p *planner) closeAttempts(outcomes []outcome) {
	for _, o := range outcomes {
		p.add(Action{Kind: CloseAttempt, Target: p.attempts[o.index].ID, NewState: o.state, Because: o.because})
	}
}

// attemptOutcomes returns what the present readings change about the attempts.
func (f *facts) attemptOutcomes() (outcomes []outcome) {
	for i, a := range f.attempts {
		if state, because := attemptOutcome(f, a); state != "" {
			outcomes = append(outcomes, outcome{i, state, because})
		}
	}
	return outcomes
}

// after returns a copy of the attempts with their new states.
func (all attempts) after(outcomes []outcome) attempts {
	all = slices.Clone(all)
	for _, o := range outcomes {
		all[o.index].State = o.state
	}
	return all
}

// attemptOutcome returns the new state of an attempt by the present readings, or "" if it does not change.
func attemptOutcome(f *facts, a evidence.Attempt) (as evidence.AttemptState, because string) {
	state, begun := f.devices.stateSince(a.Method, a.StateSince)
	reads := a.Method + " reads " + state.String()
	if a.Detach && state == evidence.PowerOff {
		reads = "the drivers have confirmed that the volumes are detached"
	}
	callOver := a.Unsettled() && a.CallEnded
	overdue := a.EffectOverdue && begun >= a.EffectDue
	proofStillNeeded := func() bool { return len(f.policy.ToRelease(f.seen)) > 0 || !f.seen.Listed }
	switch {
	case callOver && a.EffectOverdue && f.machineReplaced():
		return evidence.AttemptSuperseded, "the command was given to machine " + f.seen.Host.SystemUUID + ", which no longer has the Node's name"
	case a.Blocklist && state == evidence.PowerOff && (callOver || a.State == evidence.AttemptAccepted):
		// Only this incident's command can have created the NetworkFence, so its confirmation makes up for a lost answer.
		return evidence.AttemptSettled, "csi-addons has confirmed the ban"
	case a.Blocklist && callOver && (!f.seen.SameBoot() || f.found.BootEnded):
		return evidence.AttemptSuperseded, "the boot that was to be banned is over"
	case a.Detach && callOver && state != evidence.PowerOff && detachIsMoot(&f.seen):
		return evidence.AttemptSuperseded, "the node has rebooted, and no driver has anything left to detach"
	case f.devices.stopping(a.Method):
		return "", ""
	case a.State == evidence.AttemptAccepted && state.OffOrGone():
		return evidence.AttemptSettled, reads
	case a.State == evidence.AttemptAccepted && state == evidence.PowerOn && overdue:
		return evidence.AttemptSuperseded, "the device accepted the command, but " + reads
	case a.State == evidence.AttemptSettled && state == evidence.PowerOn && f.seen.SameBoot() && proofStillNeeded():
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

func (p *planner) distrust() {
	for _, method := range p.found.Untrusted {
		if !p.seen.Journal.Distrusts(method) {
			p.add(Action{Kind: Distrust, Target: method, Because: p.because()})
		}
	}
}

// commandedAndOff reports whether the devices accepted this incident's Off commands, and trusted readings now show Off
// for everything that has to be cut.
func (f *facts) commandedAndOff() bool {
	return len(evidence.FewestMethods(f.seen.Unreleased(), f.methods(methodFacts.isOff))) > 0
}

// isOff reports whether the method's device accepted the command, and its reading of Off is trusted.
func (f methodFacts) isOff() bool {
	commandedOrGone := f.attempts.offAccepted(f.device.Method) || f.device.State == evidence.PowerGone
	return commandedOrGone && f.readsOff() && f.device.WhyTooWeak(f.policy.MinimumProof) == ""
}

// isOffSinceCommand is isOff by a reading that has begun after the last accepted command was known.
func (f methodFacts) isOffSinceCommand() bool {
	isLater := func(a evidence.Attempt) bool {
		return a.Method == f.device.Method && a.Accepted() && a.StateSince > f.device.At
	}
	return f.isOff() && (f.device.State == evidence.PowerGone || !slices.ContainsFunc(f.attempts, isLater))
}

func (all attempts) offAccepted(method string) bool {
	return all.count(method, evidence.AttemptAccepted, evidence.AttemptSettled) > 0
}

// failedRecently reports whether the latest two attempts by the method failed or were superseded, and the effect of the
// last one is not overdue yet. After that the method may be tried again. One failure alone does not count: the attempt
// may have been withdrawn before the call.
func (all attempts) failedRecently(method string) bool {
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

// refusalBy returns the device's answer, if the last command by the method that has ended was not taken.
func (all attempts) refusalBy(method string) (answer string, refused bool) {
	for _, a := range slices.Backward(all) {
		if a.Method == method && a.State != evidence.AttemptIntended {
			return a.Message, a.State == evidence.AttemptFailed
		}
	}
	return "", false
}

func (all attempts) count(method string, states ...evidence.AttemptState) int {
	n := 0
	for _, a := range all {
		if a.Method == method && slices.Contains(states, a.State) {
			n++
		}
	}
	return n
}

func (all attempts) unsettled() bool {
	_, yes := all.firstUnsettled()
	return yes
}

func (all attempts) firstUnsettled() (evidence.Attempt, bool) {
	for _, a := range all {
		if a.Unsettled() {
			return a, true
		}
	}
	return evidence.Attempt{}, false
}

// offMayStillCome reports whether an Off command may still take effect as planned. One whose effect is overdue does not
// keep the host off: a BMC that has hung can often be read again only when its host has power.
func (all attempts) offMayStillCome() bool {
	return slices.ContainsFunc(all, func(a evidence.Attempt) bool {
		overdue := a.CallEnded && a.EffectOverdue
		return a.Unsettled() && !overdue
	})
}

// machineReplaced reports whether another machine has the Node's name, and the first one does not have to be awaited.
func (f *facts) machineReplaced() bool {
	return f.found.Rule() == verdict.RuleNewBoot && f.seen.OtherMachine()
}

// canPassUnsettled reports whether another device may be commanded although attempts are open. Their calls must have
// ended, their effects be overdue, and their devices be configured and unreadable. An Off that comes late cannot do harm
// until the host returns, and the open attempts refuse that (beforeReturn).
func (f *facts) canPassUnsettled() bool {
	for _, a := range f.attempts {
		outOfReach := a.CallEnded && a.EffectOverdue && f.devices.cannotBeRead(a.Method)
		if a.Unsettled() && !outOfReach {
			return false
		}
	}
	return f.anyMethod(methodFacts.isCandidate)
}
