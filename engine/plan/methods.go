// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// This file says which fencing method can be used, and what a command by it would change.

// readsOffUntainted reports whether the machine to be commanded off has a trusted reading of Off, and its Node no taint
// yet.
func (f MethodFacts) readsOffUntainted() bool {
	return f.seen.Journal.Open() && !f.changesState() && f.Device.Covers("") && !f.seen.Node.FencedTaint && !f.found.ProofRefuted
}

// changesState reports whether the Off command may switch a machine off: its device does not read Off, or is not
// trusted.
func (f MethodFacts) changesState() bool { return f.Device.Method != "" && !f.readsOff() }

// readsOff reports whether the verdict believes that the device reads Off.
func (f MethodFacts) readsOff() bool { return slices.Contains(f.found.ReadsOff, f.Device.Method) }

// IsCandidate reports whether the method is off, has just gone off, or can be used. For one that has just gone off, the check
// OffNotSettled refuses the command.
func (f MethodFacts) IsCandidate() bool { return f.Defect() == Usable || f.isOff() || f.offPending() }

// chooseMethod picks the method for the next command. It takes the fewest candidates that together cut every volume of every
// writer, by level, and returns the first of them that is not off. If there is none, that is an obstacle,
// unless a device is still being read.
func (f *Facts) chooseMethod() (chosen evidence.Power, found bool, obstacle ObstacleKind) {
	can := f.Methods(MethodFacts.IsCandidate)
	for _, device := range evidence.FewestMethods(f.seen.Unreleased(), can) {
		if !f.OfMethod(device).isOff() {
			return device, !f.OfMethod(device).awaitsDevice(), NoObstacle
		}
	}
	beingRead := slices.ContainsFunc(f.seen.Power, func(device evidence.Power) bool { return device.BeingRead })
	return evidence.Power{}, false, onlyIf(!beingRead, NoMethod)
}

// awaitsDevice reports whether a detach or a ban has to wait for a device of an earlier level, which is slow but has not failed.
// Neither can be taken back, and each leaves a host that the device would have rebooted.
func (f MethodFacts) awaitsDevice() bool {
	return f.Device.Detaches && slices.ContainsFunc(f.seen.Power, func(p evidence.Power) bool { return p.Awaited && p.Level < f.Device.Level })
}

// lastResort returns a method for a host that was declared lost and shows life. An untrusted method is then better than none.
func (f *Facts) lastResort() (evidence.Power, bool) {
	left := f.Methods(MethodFacts.worthAnotherTry)
	if !f.found.ProofRefuted || len(left) == 0 {
		return evidence.Power{}, false
	}
	return left[0], true
}

// Defect says why a method cannot be commanded now.
type Defect uint8

// The defects of methods.
const (
	Usable Defect = iota

	// The device is not known to be the host's, or cannot be read.
	OfOtherMachine
	Unreadable
	NeverOn
	Unidentified
	MachineUnknown

	// Its reading would not count.
	MayOnlySleep
	NotRepaired
	Distrusted
	Contradicted
	Caught
	TooWeak

	// Its commands have not worked.
	FailedRecently
	OffContradicted
	TriesUsedUp

	// It detaches or bans.
	CannotEndBoot
	DetachTooWeak
	NothingWouldMove
	WouldProveNothing
	BansOnlySilent

	// Its Off command erases.
	ErasesInVain
	ErasesLocalData
)

// Defect returns the first defect of the method, or Usable.
func (f MethodFacts) Defect() Defect {
	switch device := f.Device; {
	case device.Identity == evidence.IdentityDiffers:
		return OfOtherMachine
	case device.Detaches && f.defectOfDetach() != Usable:
		return f.defectOfDetach()
	case device.State == evidence.PowerUnread:
		return Unreadable
	case device.Identity == evidence.IdentityNeverOn:
		return NeverOn
	case device.Identity != evidence.IdentityMatches:
		return Unidentified
	case device.State == evidence.PowerGone:
		return MachineUnknown
	case f.seen.MayOnlySleep(device):
		return MayOnlySleep
	case device.FalseOff.Stands:
		return NotRepaired
	case f.seen.Journal.Distrusts(device.Method):
		return Distrusted
	case slices.Contains(f.found.Contradicted, device.Method):
		return Contradicted
	case f.seen.Caught(device):
		return Caught
	case device.WhyTooWeak(f.policy.MinimumProof) != "":
		return TooWeak
	case f.Attempts.failedRecently(device.Method):
		return FailedRecently
	case device.State == evidence.PowerOff && f.Attempts.offAccepted(device.Method):
		return OffContradicted
	case device.State == evidence.PowerOn && f.Attempts.Count(device.Method, evidence.AttemptSuperseded) >= maxTries:
		return TriesUsedUp
	default:
		return f.DefectOfErasing()
	}
}

// offPending reports whether a device that was commanded off has read Off for less than offPendingFor, and meets all
// other conditions.
func (f MethodFacts) offPending() bool {
	method := f.Device.Method
	offAfterCommand := f.Devices.State(method) == evidence.PowerOff && f.Attempts.offAccepted(method)
	doubted := f.Devices.distrusts(method) || slices.Contains(f.found.Contradicted, method) || slices.Contains(f.found.Untrusted, method)
	justNow := f.Device.At.Sub(f.Device.OffSince) < offPendingFor
	return offAfterCommand && justNow && !doubted && f.Device.WhyTooWeak(f.policy.MinimumProof) == ""
}

// worthAnotherTry reports whether the device can be read and has tries left, whether or not it is trusted.
func (f MethodFacts) worthAnotherTry() bool {
	method := f.Device.Method
	state := f.Devices.State(method)
	readable := state == evidence.PowerOn || state == evidence.PowerOff
	given := f.Attempts.Count(method, evidence.AttemptAccepted, evidence.AttemptSettled, evidence.AttemptSuperseded)
	return !f.Device.Detaches && !f.seen.MayOnlySleep(f.Device) && readable && given <= maxTries && !f.Attempts.failedRecently(method)
}
