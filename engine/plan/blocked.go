// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// Reasons why only a human can continue an incident. They are reasons of the condition Blocked in status. The constants
// of the API explain them, and docs/runbooks/blocked.md has the remedies.
const (
	BlockNoMethod           = "NoFencingMethod"
	BlockDeviceContradicted = "DeviceContradicted"
	BlockNodeMissing        = "NodeMissing"
	BlockNotObservable      = "NotObservable"
	BlockOtherMachine       = "OtherMachine"
	BlockForeignFinalizer   = "ForeignFinalizer"
	BlockActionHold         = "ActionHold"
	BlockSameBoot           = "SameBoot"
	BlockUnsettledAttempt   = "UnsettledAttempt"
	BlockAwaitingApproval   = "AwaitingApproval"
	BlockBudgetSpent        = "BudgetSpent"

	// The following states may still end by themselves at first. They count as blocked when they have lasted too long.

	BlockBlind            = "Blind"
	BlockLossNotConfirmed = "LossNotConfirmed"
	BlockModeNotEnforce   = "ModeNotEnforce"
	BlockEtcdQuorum       = "EtcdQuorum"
	BlockStillAttached    = "StillAttached"
	BlockNoSuccessor      = "NoSuccessor"
	BlockHostNeedsRepair  = "HostNeedsRepair"
	BlockHostStaysOff     = "HostStaysOff"
	BlockCleanUpFails     = "CleanUpFails"
	BlockBanNotLifted     = "BanNotLifted"
	BlockWriteRefused     = "WriteRefused"
)

// BlockReasons lists the reasons.
func BlockReasons() []string {
	return []string{BlockNoMethod, BlockDeviceContradicted, BlockNodeMissing, BlockNotObservable, BlockOtherMachine, BlockForeignFinalizer, BlockActionHold, BlockSameBoot,
		BlockUnsettledAttempt, BlockAwaitingApproval, BlockBudgetSpent,
		BlockBlind, BlockLossNotConfirmed, BlockModeNotEnforce, BlockEtcdQuorum, BlockStillAttached, BlockNoSuccessor, BlockHostNeedsRepair, BlockHostStaysOff, BlockCleanUpFails,
		BlockBanNotLifted, BlockWriteRefused}
}

func (p *planner) block(by, words string) { p.out.Blocked, p.out.BlockedBy = words, by }

// askForHelp blocks an incident that has made no progress for too long, and names the remedy. So no state that needs a
// human is left without one, whichever check has led to it.
func (p *planner) askForHelp() {
	if p.out.Blocked != "" || p.out.Stalled == "" && !p.staysOffUnasked() || p.makesProgress() || p.waitsForWrite() {
		return
	}
	p.block(p.remedy())
}

// makesProgress reports whether the plan ends the present step, or does something that will.
func (p *planner) makesProgress() bool {
	return slices.ContainsFunc(p.out.Actions, func(a Action) bool {
		return a.Kind == Advance || a.Kind == Close || a.Kind == Taint || a.Kind.Irreversible() && a.Kind != SwitchOn && a.Kind != EvictPod
	})
}

// powerBackWithin is how long a host may stay off after its pods were released before a human is told.
const powerBackWithin = time.Minute

// staysOffUnasked reports whether the host stays off although an application waits for it, or although Holdfast switched
// it off and no setting asks to leave it so.
func (p *planner) staysOffUnasked() bool {
	if _, refused := p.refusalOf("SwitchOn"); !refused || p.seen.Journal.StepFor < powerBackWithin || p.seen.InMaintenance() {
		return false
	}
	if back := p.seen.Journal.PowerBack; back.Commands == 1 && back.Ago < retryOnAfter {
		return false
	}
	return p.appsNeedHost() || p.seen.Journal.Step == evidence.StepResolved && p.powerOwed() && !p.policy.StayOff && !p.seen.Machine.Owner.Removes
}

// refusalOf returns the last refusal of one of these things.
func (p *planner) refusalOf(what ...string) (Refusal, bool) {
	for _, r := range slices.Backward(p.out.Refusals) {
		if slices.Contains(what, r.What) {
			return r, true
		}
	}
	return Refusal{}, false
}

// endingRefusals end after a known time, or block the incident themselves.
var endingRefusals = []string{"Maintenance", "ConfirmAfter", "OffNotSettled", "UnsettledAttempt", "RepairFirst",
	"DeviceReturned", "RestorePoint", "EarlierReleases", "ProofNotAccepted", "MachineBeingDeleted", MayBeBooting, Rebooting}

// remedy returns the reason and the advice for an incident that makes no progress.
func (p *planner) remedy() (by, words string) {
	r, _ := p.refusalOf("Fence", "Release", "Return", "Recover", "Resolve", "Retire")
	open, _ := p.firstUnsettled()
	switch {
	case r.By == "UnsettledAttempt" && p.stopping(open.Method) && !open.Detach:
		return BlockUnsettledAttempt, r.Because + ". Its pods move when it has stopped: wait, or destroy the machine at its provider"
	case r.What != "Return" && slices.Contains(endingRefusals, r.By), r.By == stillBanned.name, r.By == bannedByDriver.name:
		return "", ""
	case !p.seen.Node.Read || !p.seen.Lease.Read || !p.seen.Listed:
		return BlockBlind, "the Node, its Lease or its pods cannot be read. Repair the manager's access to the API server: its log has the errors"
	case r.By == "ModePaused" || r.By == "ModeShadow":
		return BlockModeNotEnforce, "an app on the node is Paused or in mode Shadow, so the incident cannot go on: set its spec.mode to Enforce. status.settings names the app"
	case r.By == "NotCleanedUp":
		return BlockCleanUpFails, r.Because + ". Repair the device"
	case r.By == "EtcdQuorum":
		return BlockEtcdQuorum, r.Because + ": repair the other nodes of the control plane, or repair this node"
	case r.By == "StillAttached":
		return BlockStillAttached, r.Because + p.storageRemedy("Repair the CSI driver or its storage, so that the volumes are detached") + p.powerAdvice()
	case r.By == "NotServingYet":
		return BlockNoSuccessor, r.Because + ". Make room for the pod on another node, or correct what keeps it from serving" + p.powerAdvice()
	case p.found.Class == verdict.Lost && p.seen.InMaintenance():
		return "", ""
	case p.found.Class == verdict.Lost:
		if off, refused := p.refusalOf("SwitchOn"); refused {
			return BlockHostStaysOff, off.Because + ". If it does not come back, " + repairOrRemove
		}
		return BlockHostNeedsRepair, "the node has not come back: " + repairOrRemove
	case p.found.Class == verdict.Blind:
		return BlockBlind, p.remedyForBlind()
	case p.found.ProofRefuted:
		return BlockLossNotConfirmed, p.found.Findings[0].Because + ": " + rebootRefuted
	case p.found.Class == verdict.Silent || p.found.Class == verdict.Unknown:
		return BlockLossNotConfirmed, p.remedyForDoubt(r)
	default:
		return BlockHostNeedsRepair, p.remedyForLivingHost()
	}
}

// powerAdvice says why the host stays off, as a sentence that follows another. It is empty if the host does not.
func (p *planner) powerAdvice() string {
	if off, refused := p.refusalOf("SwitchOn"); refused {
		return ". Also, " + off.Because
	}
	return ""
}

const repairOrRemove = "repair it and boot it, or delete its Node object if it is gone for good"

// rebootRefuted is the remedy for a boot that was declared lost and may run, if no device can prove its end.
const rebootRefuted = "the node may still write in the boot that was declared lost. Reboot it by hand at once, and repair the device"

func (p *planner) remedyForBlind() string {
	because := p.found.Findings[0].Because
	switch c := p.seen.Cluster; {
	case p.found.Rule() != verdict.RuleManyHostsLate:
		return because + ". Repair the manager's connection to the API server and the agents"
	case c.StaleHosts >= c.Hosts:
		return because + ". No kubelet reports: repair their connection to the API server"
	default:
		return because + ". If the nodes run, repair their connection to the API server. If they have failed, raise blindness.staleHostsPercent of the GuardConfig, " +
			"so that Holdfast fences them, or make sure that this node is off and attest its loss" + p.removalHint()
	}
}

func (p *planner) remedyForDoubt(r Refusal) string {
	return "Holdfast cannot tell whether the node is lost (" + r.Because + "). Look at it: if it runs, repair its network or reboot it; if it does not, " + p.switchOffAdvice()
}

// switchOffAdvice says how a human gets the pods off a host. That takes a device which can tell that the host is off.
func (p *planner) switchOffAdvice() string {
	const words = "switch it off by hand, which moves its pods"
	switch {
	case slices.ContainsFunc(p.seen.Power, func(device evidence.Power) bool { return device.BeingRead || p.whyUnusable(device) == "" }):
		return words
	case len(p.seen.Power) == 0:
		return words + " once a FencingProfile gives it a fence device"
	default:
		return words + " once you repair the device (" + p.whyUnusable(p.seen.Power[0]) + ")"
	}
}

func (p *planner) remedyForLivingHost() string {
	switch p.found.Class {
	case verdict.KubeletDown:
		return "the node runs and its kubelet does not report: restart the kubelet, or repair its connection to the API server"
	case verdict.RuntimeDown:
		return "the node's container runtime does not answer: restart the container runtime"
	case verdict.Isolated:
		return "the node runs and is cut off: repair its network, or " + p.switchOffAdvice()
	case verdict.Hung:
		if p.seen.NeverPassed() != "" {
			return "only the node's kernel is known to answer: restart the kubelet. The probes of " + p.seen.NeverPassed() + " have never passed, so it may be serving"
		}
		return "the node hangs, and only its kernel answers: reboot it, or " + p.switchOffAdvice()
	default:
		return "the node's kubelet does not report that it is Ready: look at its log. Restart the kubelet, repair its connection to the API server, or reboot the node"
	}
}
