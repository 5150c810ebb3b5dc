// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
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

// whyNotErase says why a method may not be commanded off because of what that would erase. It is empty if it may. A boot that was
// declared lost and shows life is always fenced, because a second writer may run.
func (f methodFacts) whyNotErase() string {
	nothingLeftToErase := f.device.State == evidence.PowerOff && !f.device.Destroys
	if f.device.Erases == "" || f.found.ProofRefuted || nothingLeftToErase {
		return ""
	}
	erases, local := f.device.Method+" would erase "+f.device.Erases, f.localData()
	switch {
	case !f.fenceMovesPod():
		return erases + ", and no pod is known to have another node"
	case !f.policy.KeepLocalVolumes || local == "":
		return ""
	default:
		return erases + ", which may hold " + local + ", and eraseLocalVolumes is not Allow"
	}
}

// localData names a volume that may be only on the host's own disks. It is empty if there is known to be none.
func (f *facts) localData() string {
	switch machine := f.seen.Machine; {
	case machine.LocalVolume != "":
		return "PersistentVolume " + machine.LocalVolume
	case !machine.NoLocalVolume:
		return "PersistentVolumes that cannot be read"
	default:
		return f.seen.Longhorn.OnlyHere(f.hasOnlyReplica)
	}
}

// fenceMovesPod reports whether a pod is known to have another node once the host is fenced.
func (f *facts) fenceMovesPod() bool {
	writers := f.policy.ToFenceFor(f.seen)
	if slices.ContainsFunc(writers, evidence.Writer.IsPod) {
		return evidence.AnyFitsElsewhere(writers)
	}
	return len(writers) > 0 && f.seen.Machine.VolumeWanted
}

// onlyErases reports whether a method could be used if it erased nothing.
func (f methodFacts) onlyErases() bool {
	harmless := f
	harmless.device.Erases = ""
	return f.whyNotErase() != "" && harmless.whyUnusable() == ""
}

// rebootInstead plans the reboot that takes the place of an Off command which would erase data. It ends a hang, and the pods
// then start where they are. The incident has no usable method, and so is blocked unless a reboot is due or under way.
func (p *planner) rebootInstead(because string) {
	able := p.methods(methodFacts.canOnlyReboot)
	if len(able) == 0 || p.seen.Machine.Owner.Removes {
		return
	}
	help := p.help // there is none while a device is being read
	switch last, no := p.seen.Journal.Reboot, aroundReboot.ask(p.facts); {
	case last.Earlier != "": // the reset that follows such a command would otherwise be the reason for the next
		p.block(help.and(fmt.Sprintf("Holdfast has rebooted the node less than %.0f hours ago, in incident %s, and does not do so again",
			evidence.RepeatedFenceWindow.Hours(), last.Earlier)))
	case no != nil:
		p.unblock()
		p.refuse(IntentFence, no)
	case last.State == evidence.AttemptAccepted: // another one would do no better
		p.block(help.and("The node has not come back from its reboot by " + last.Method))
	case last.State == evidence.AttemptFailed && last.Ago < retryRebootAfter:
		p.block(help.and("The reboot by " + last.Method + " has failed, and is tried again: " + quote(last.Message)))
	default:
		by := p.ofMethod(able[0])
		p.unblock()
		p.takeFenceStep(by, Action{Kind: Reboot, Target: by.device.Method, Because: because + "; " + by.whyNotErase()})
	}
}

// canOnlyReboot reports whether a method can reboot the host, and could switch it off if that erased nothing.
func (f methodFacts) canOnlyReboot() bool {
	return f.device.Reboots && f.device.SaysOn() && !f.device.Stopping && f.onlyErases()
}

// aroundReboot waits for a host that may be booting by itself, and for the effect of a reboot that the device may have taken.
var aroundReboot = checks[*facts]{
	awaitingReboot(MayBeBooting, sinceSilentBeforeReboot),
	awaitingReboot(Rebooting, sinceRebootCommand),
}

// sinceSilentBeforeReboot counts from the kubelet's last report, because the kernel of a host that boots answers long before it.
func sinceSilentBeforeReboot(f *facts) (string, time.Duration) {
	last := f.seen.Journal.Reboot
	noKubelet := f.leaseLate() && f.seen.PortRank() <= evidence.RankRefused // one that holds its port is of the old boot
	due := last.Method == "" && last.Earlier == "" && noKubelet && f.anyMethod(methodFacts.canOnlyReboot)
	return reasonIf(due, "only a reboot keeps the node's disks, and the node may be booting already"), f.seen.Lease.Age
}

func sinceRebootCommand(f *facts) (string, time.Duration) {
	last := f.seen.Journal.Reboot
	return reasonIf(last.Method != "" && last.State != evidence.AttemptFailed, "the node is rebooted by "+last.Method), last.Ago
}
