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
const Rebooting = "Rebooting"

// MayBeBooting: An Off command would erase the node's disks, so Holdfast can only reboot the node. That moves no pod, and
// the node may already be booting.
//
// What ends it: The node is back, another method can be used, or `awaitRebootSeconds` have passed. See
// docs/concepts/fencing.md#fences-that-erase-disks.
const MayBeBooting = "MayBeBooting"

// retryRebootAfter is the pause after a reboot that the device did not take.
const retryRebootAfter = time.Minute

// whyNotErase says why a method may not be commanded off because of what that would erase. It is empty if it may. A boot that was
// declared lost and shows life is always fenced, because a second writer may run.
func (p *planner) whyNotErase(device evidence.Power) string {
	if device.Erases == "" || p.found.ProofRefuted || device.State == evidence.PowerOff && !device.Destroys {
		return ""
	}
	erases, machine := device.Method+" would erase "+device.Erases, p.seen.Machine
	switch {
	case !evidence.AnyFitsElsewhere(p.policy.ToRelease(p.seen)):
		return erases + ", and no pod is known to have another node"
	case !p.policy.KeepLocalVolumes || machine.NoLocalVolume:
		return ""
	case machine.LocalVolume == "":
		return erases + ", eraseLocalVolumes is Deny, and the PersistentVolumes cannot be read"
	default:
		return erases + ", which may hold PersistentVolume " + machine.LocalVolume + ", and eraseLocalVolumes is Deny"
	}
}

// onlyErases reports whether a method could be used if it erased nothing.
func (p *planner) onlyErases(device evidence.Power) bool {
	harmless := device
	harmless.Erases = ""
	return p.whyNotErase(device) != "" && p.whyUnusable(harmless) == ""
}

// rebootInstead returns the reboot that takes the place of an Off command which would erase data. It ends a hang, and the pods
// then start where they are. The incident has no usable method, and so is blocked unless a reboot is due or under way.
func (p *planner) rebootInstead(because string) (Action, bool) {
	i := slices.IndexFunc(p.seen.Power, p.canOnlyReboot)
	if i < 0 || p.seen.Machine.Owner.Removes {
		return Action{}, false
	}
	last, blockedBy, words := p.seen.Journal.Reboot, p.out.BlockedBy, p.out.Blocked
	p.block("", "")
	switch {
	case last.Earlier != "": // the reset that follows such a command would otherwise be the reason for the next
		p.blockAgain(blockedBy, fmt.Sprintf("%s. Holdfast has rebooted the node less than %.0f hours ago, in incident %s, and does not do so again",
			words, evidence.RepeatedFenceWindow.Hours(), last.Earlier))
		return Action{}, false
	case p.refused("Fence", aroundReboot):
		return Action{}, false
	case last.State == evidence.AttemptAccepted: // another one would do no better
		p.blockAgain(blockedBy, words+". The node has not come back from its reboot by "+last.Method)
		return Action{}, false
	case last.State == evidence.AttemptFailed && last.Ago < retryRebootAfter:
		p.blockAgain(blockedBy, words+". The reboot by "+last.Method+" has failed, and is tried again: "+last.Message)
		return Action{}, false
	}
	p.method = p.seen.Power[i]
	return Action{Kind: Reboot, Target: p.method.Method, Because: because + "; " + p.whyNotErase(p.method)}, true
}

// canOnlyReboot reports whether a method can reboot the host, and could switch it off if that erased nothing.
func (p *planner) canOnlyReboot(device evidence.Power) bool {
	return device.Reboots && device.SaysOn() && !device.Stopping && p.onlyErases(device)
}

// blockAgain restores a block. There was none while a device is being read.
func (p *planner) blockAgain(by, words string) {
	if by != "" {
		p.block(by, words)
	}
}

// aroundReboot waits for a host that may be booting by itself, and for the effect of a reboot that the device may have taken.
var aroundReboot = []check{
	awaitingReboot(MayBeBooting, (*planner).sinceSilentBeforeReboot),
	awaitingReboot(Rebooting, (*planner).sinceRebootCommand),
}

// sinceSilentBeforeReboot counts from the kubelet's last report, because the kernel of a host that boots answers long before it.
func (p *planner) sinceSilentBeforeReboot() (string, time.Duration) {
	last := p.seen.Journal.Reboot
	noKubelet := p.leaseLate() && p.seen.PortRank() <= evidence.RankRefused // one that holds its port is of the old boot
	due := last.Method == "" && last.Earlier == "" && noKubelet && slices.ContainsFunc(p.seen.Power, p.canOnlyReboot)
	return reasonIf(due, "only a reboot keeps the node's disks, and the node may be booting already"), p.seen.Lease.Age
}

func (p *planner) sinceRebootCommand() (string, time.Duration) {
	last := p.seen.Journal.Reboot
	return reasonIf(last.Method != "" && last.State != evidence.AttemptFailed, "the node is rebooted by "+last.Method), last.Ago
}

// remedyForErasure is the advice if the only obstacle to a fence is what it would erase.
const remedyForErasure = "reboot the node, which keeps its disks. To give them up instead, terminate the instance"
