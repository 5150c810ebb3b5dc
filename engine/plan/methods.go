// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// This file says which fencing method can be used, and what a command by it would change.

// readsOffUntainted reports whether the machine to be commanded off has a trusted reading of Off, and its Node no taint
// yet.
func (f methodFacts) readsOffUntainted() bool {
	return f.seen.Journal.Open() && !f.changesState() && f.device.Covers("") && !f.seen.Node.FencedTaint && !f.found.ProofRefuted
}

// changesState reports whether the Off command may switch a machine off: its device does not read Off, or is not
// trusted.
func (f methodFacts) changesState() bool { return f.device.Method != "" && !f.readsOff() }

// readsOff reports whether the verdict believes that the device reads Off.
func (f methodFacts) readsOff() bool { return slices.Contains(f.found.ReadsOff, f.device.Method) }

// isCandidate reports whether the method is off, has just gone off, or can be used. For one that has just gone off, the check
// OffNotSettled refuses the command.
func (f methodFacts) isCandidate() bool { return f.whyUnusable() == "" || f.isOff() || f.offPending() }

// chooseMethod picks the method for the next command. It takes the fewest candidates that together cut every volume of every
// writer, by level, and returns the first of them that is not off. If there is none, obstacle says what a human can do,
// unless a device is still being read.
func (f *facts) chooseMethod() (chosen evidence.Power, found bool, obstacle block) {
	can := f.methods(methodFacts.isCandidate)
	for _, device := range evidence.FewestMethods(f.seen.Unreleased(), can) {
		if !f.ofMethod(device).isOff() {
			return device, !f.ofMethod(device).awaitsDevice(), block{}
		}
	}
	return evidence.Power{}, false, helpWithMethods(f, can)
}

// awaitsDevice reports whether a detach or a ban has to wait for a device of an earlier level, which is slow but has not failed.
// Neither can be taken back, and each leaves a host that the device would have rebooted.
func (f methodFacts) awaitsDevice() bool {
	return f.device.Detaches && slices.ContainsFunc(f.seen.Power, func(p evidence.Power) bool { return p.Awaited && p.Level < f.device.Level })
}

// lastResort returns a method for a host that was declared lost and shows life. An untrusted method is then better than none.
func (f *facts) lastResort() (evidence.Power, bool) {
	left := f.methods(methodFacts.worthAnotherTry)
	if !f.found.ProofRefuted || len(left) == 0 {
		return evidence.Power{}, false
	}
	return left[0], true
}

// whyUnusable says why a method cannot be commanded now. It returns "" if it can.
func (f methodFacts) whyUnusable() string {
	switch device := f.device; {
	case device.Identity == evidence.IdentityDiffers:
		return device.Method + " belongs to another machine"
	case device.Detaches && f.whyNotDetach() != "":
		return f.whyNotDetach()
	case device.State == evidence.PowerUnread:
		return device.Method + " cannot be read: " + quote(device.UnreadReason)
	case device.Identity == evidence.IdentityNeverOn:
		return device.Method + " does not name its machine, and it or one of its devices has never read On in this boot of the node, so it may be another machine's"
	case device.Identity != evidence.IdentityMatches:
		return device.Method + " does not say which machine it belongs to"
	case device.State == evidence.PowerGone:
		return device.Method + " knows no such machine any more"
	case f.seen.MayOnlySleep(device):
		return device.Method + " cannot tell a machine that sleeps from one that is off"
	case device.FalseOff.Stands:
		return device.Method + " has read Off while the node ran, and is not known to be repaired"
	case f.seen.Journal.Distrusts(device.Method):
		return device.Method + " gave a false reading in this incident"
	case slices.Contains(f.found.Contradicted, device.Method):
		return device.Method + " reads Off while the node shows life"
	case f.seen.Caught(device):
		return device.Method + " has read Off while the node ran, which counts against it for five minutes"
	case device.WhyTooWeak(f.policy.MinimumProof) != "":
		return device.WhyTooWeak(f.policy.MinimumProof)
	case f.attempts.failedRecently(device.Method):
		return device.Method + " did not confirm the last two commands, and is tried again later"
	case device.State == evidence.PowerOff && f.attempts.offAccepted(device.Method):
		return device.Method + " was commanded off and reads Off, but other evidence contradicts it"
	case device.State == evidence.PowerOn && f.attempts.count(device.Method, evidence.AttemptSuperseded) >= maxTries:
		return fmt.Sprintf("%s was given %d Off commands and they had no effect", device.Method, f.attempts.count(device.Method, evidence.AttemptSuperseded))
	default:
		return f.whyNotErase()
	}
}

// offPending reports whether a device that was commanded off has read Off for less than offPendingFor, and meets all
// other conditions.
func (f methodFacts) offPending() bool {
	method := f.device.Method
	offAfterCommand := f.devices.state(method) == evidence.PowerOff && f.attempts.offAccepted(method)
	doubted := f.devices.distrusts(method) || slices.Contains(f.found.Contradicted, method) || slices.Contains(f.found.Untrusted, method)
	justNow := f.device.At.Sub(f.device.OffSince) < offPendingFor
	return offAfterCommand && justNow && !doubted && f.device.WhyTooWeak(f.policy.MinimumProof) == ""
}

// worthAnotherTry reports whether the device can be read and has tries left, whether or not it is trusted.
func (f methodFacts) worthAnotherTry() bool {
	method := f.device.Method
	state := f.devices.state(method)
	readable := state == evidence.PowerOn || state == evidence.PowerOff
	given := f.attempts.count(method, evidence.AttemptAccepted, evidence.AttemptSettled, evidence.AttemptSuperseded)
	return !f.device.Detaches && !f.seen.MayOnlySleep(f.device) && readable && given <= maxTries && !f.attempts.failedRecently(method)
}
