// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// This file keeps a fence from erasing data for nothing (docs/concepts/fencing.md#fences-that-erase-disks).

// Rebooting: An Off command would erase the node's disks, so Holdfast has commanded a reboot.
//
// What ends it: The node is back, another method can be used, or `awaitRebootSeconds` have passed. See
// docs/concepts/fencing.md#fences-that-erase-disks.
//
// Implementation: Holdfast does not ask for help meanwhile.
const Rebooting CheckName = "Rebooting"

// MayBeBooting: An Off command would erase the node's disks, so Holdfast can only reboot the node. That moves no pod, and
// the node may already be booting.
//
// What ends it: The node is back, another method can be used, or `awaitRebootSeconds` have passed. See
// docs/concepts/fencing.md#fences-that-erase-disks.
const MayBeBooting CheckName = "MayBeBooting"

// retryRebootAfter is the pause after a reboot that the device did not take.
const retryRebootAfter = time.Minute

// DefectOfErasing says why a method may not be commanded off because of what that would erase. A boot that was declared lost and
// shows life is always fenced, because a second writer may run.
func (f MethodFacts) DefectOfErasing() Defect {
	nothingLeftToErase := f.Device.State == evidence.PowerOff && !f.Device.Destroys
	switch {
	case f.Device.Erases == "" || f.found.ProofRefuted || nothingLeftToErase:
		return Usable
	case !f.fenceMovesPod():
		return ErasesInVain
	default:
		return onlyIf(f.policy.KeepLocalVolumes && f.mayHaveLocalData(), ErasesLocalData)
	}
}

// mayHaveLocalData reports whether a volume may be only on the host's own disks.
func (f *Facts) mayHaveLocalData() bool {
	machine := f.seen.Machine
	return machine.LocalVolume != "" || !machine.NoLocalVolume || f.seen.Longhorn.OnlyHere(f.HasOnlyReplica) != ""
}

// fenceMovesPod reports whether a pod is known to have another node once the host is fenced.
func (f *Facts) fenceMovesPod() bool {
	writers := f.policy.ToFenceFor(f.seen)
	if slices.ContainsFunc(writers, evidence.Writer.IsPod) {
		return evidence.AnyFitsElsewhere(writers)
	}
	return len(writers) > 0 && f.seen.Machine.VolumeWanted
}

// OnlyErases reports whether a method could be used if it erased nothing.
func (f MethodFacts) OnlyErases() bool {
	harmless := f
	harmless.Device.Erases = ""
	return f.DefectOfErasing() != Usable && harmless.Defect() == Usable
}

// rebootInstead plans the reboot that takes the place of an Off command which would erase data. It ends a hang, and the pods
// then start where they are. The incident has no usable method, and so is blocked unless a reboot is due or under way.
func (p *planner) rebootInstead(why Reason) {
	able := p.Methods(MethodFacts.canOnlyReboot)
	if len(able) == 0 || p.seen.Machine.Owner.Removes {
		return
	}
	switch last, no := p.seen.Journal.Reboot, aroundReboot.ask(p.Facts); {
	case last.Earlier != "": // the reset that follows such a command would otherwise be the reason for the next
		p.out.Obstacle.Reboot = RebootedInEarlierIncident
	case no != nil:
		p.goOn()
		p.refuse(IntentFence, no)
	case last.State == evidence.AttemptAccepted: // another one would do no better
		p.out.Obstacle.Reboot = RebootedInVain
	case last.State == evidence.AttemptFailed && last.Ago < retryRebootAfter:
		p.out.Obstacle.Reboot = RebootFailed
	default:
		p.goOn()
		p.takeFenceStep(p.OfMethod(able[0]), Action{Kind: Reboot, Target: able[0].Method, Why: why})
	}
}

// canOnlyReboot reports whether a method can reboot the host, and could switch it off if that erased nothing.
func (f MethodFacts) canOnlyReboot() bool {
	return f.Device.Reboots && f.Device.SaysOn() && !f.Device.Stopping && f.OnlyErases()
}

// aroundReboot waits for a host that may be booting by itself, and for the effect of a reboot that the device may have taken.
var aroundReboot = checks[*Facts]{
	awaitingReboot(MayBeBooting),
	awaitingReboot(Rebooting),
}

// sinceSilentBeforeReboot counts from the kubelet's last report, because the kernel of a host that boots answers long before it.
func sinceSilentBeforeReboot(f *Facts) (bool, time.Duration) {
	last := f.seen.Journal.Reboot
	noKubelet := f.LeaseLate() && f.seen.PortRank() <= evidence.RankRefused // one that holds its port is of the old boot
	due := last.Method == "" && last.Earlier == "" && noKubelet && f.AnyMethod(MethodFacts.canOnlyReboot)
	return due, f.seen.Lease.Age
}

func sinceRebootCommand(f *Facts) (bool, time.Duration) {
	last := f.seen.Journal.Reboot
	return last.Method != "" && last.State != evidence.AttemptFailed, last.Ago
}
