// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// Reasons why only a human can continue an incident. They are reasons of the condition Blocked in status, and
// docs/runbooks/blocked.md explains them.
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
)

// BlockReasons lists the reasons.
func BlockReasons() []string {
	return []string{BlockNoMethod, BlockDeviceContradicted, BlockNodeMissing, BlockNotObservable, BlockOtherMachine, BlockForeignFinalizer, BlockActionHold, BlockSameBoot,
		BlockUnsettledAttempt, BlockAwaitingApproval, BlockBudgetSpent,
		BlockBlind, BlockLossNotConfirmed, BlockModeNotEnforce, BlockEtcdQuorum, BlockStillAttached, BlockNoSuccessor, BlockHostNeedsRepair, BlockHostStaysOff, BlockCleanUpFails,
		BlockBanNotLifted}
}

func (m *planner) block(by, words string) { m.out.Blocked, m.out.BlockedBy = words, by }

// askForHelp blocks an incident that has made no progress for too long, and names the remedy. So no state that needs a
// human is left without one, whichever check has led to it.
func (m *planner) askForHelp() {
	if m.out.Blocked != "" || m.out.Stalled == "" && !m.staysOffUnasked() || m.makesProgress() {
		return
	}
	m.block(m.remedy())
}

// makesProgress reports whether the plan ends the present step, or does something that will.
func (m *planner) makesProgress() bool {
	return slices.ContainsFunc(m.out.Actions, func(a Action) bool {
		return a.Kind == Advance || a.Kind == Close || a.Kind == Taint || a.Kind.Irreversible() && a.Kind != SwitchOn && a.Kind != EvictPod
	})
}

// powerBackWithin is how long a host may stay off after its pods were released before a human is told.
const powerBackWithin = time.Minute

// staysOffUnasked reports whether the host stays off although an application waits for it, or although Holdfast switched
// it off and no setting asks to leave it so.
func (m *planner) staysOffUnasked() bool {
	if _, refused := m.refusalOf("SwitchOn"); !refused || m.seen.Journal.StepFor < powerBackWithin || m.seen.InMaintenance() {
		return false
	}
	if back := m.seen.Journal.PowerBack; back.Commands == 1 && back.Ago < retryOnAfter {
		return false
	}
	return m.appsNeedHost() || m.seen.Journal.Step == evidence.StepResolved && m.powerOwed() && !m.policy.StayOff && !m.seen.Machine.Owner.Removes
}

// refusalOf returns the last refusal of one of these things.
func (m *planner) refusalOf(what ...string) (Refusal, bool) {
	for _, r := range slices.Backward(m.out.Refusals) {
		if slices.Contains(what, r.What) {
			return r, true
		}
	}
	return Refusal{}, false
}

// endingRefusals end after a known time, or block the incident themselves.
var endingRefusals = []string{"Maintenance", "ConfirmAfter", "OffNotSettled", "UnsettledAttempt", "RepairFirst", "RestorePoint", "ProofNotAccepted"}

// remedy returns the reason and the advice for an incident that makes no progress.
func (m *planner) remedy() (by, words string) {
	r, _ := m.refusalOf("Fence", "Release", "Return", "Recover", "Resolve", "Retire")
	open, _ := m.firstUnsettled()
	switch {
	case r.By == "UnsettledAttempt" && m.stopping(open.Method) && !open.Detach:
		return BlockUnsettledAttempt, r.Because + ". Its pods move when it has stopped: wait, or destroy the machine at its provider"
	case r.What != "Return" && slices.Contains(endingRefusals, r.By), r.By == stillBanned.name, r.By == bannedByDriver.name:
		return "", ""
	case !m.seen.Node.Read || !m.seen.Lease.Read || !m.seen.Listed:
		return BlockBlind, "the host's Node, its Lease or its pods cannot be read. Repair the manager's access to the API server: its log has the errors"
	case r.By == "ModePaused" || r.By == "ModeShadow":
		return BlockModeNotEnforce, "an app on the host is Paused or in mode Shadow, so the incident cannot go on: set its spec.mode to Enforce. status.settings names the app"
	case r.By == "NotCleanedUp":
		return BlockCleanUpFails, r.Because + ". Repair the device"
	case r.By == "EtcdQuorum":
		return BlockEtcdQuorum, r.Because + ": repair the other hosts of the control plane, or repair this host"
	case r.By == "StillAttached":
		return BlockStillAttached, r.Because + ". Repair the CSI driver or its storage, so that the volumes are detached" + m.powerAdvice()
	case r.By == "NotServingYet":
		return BlockNoSuccessor, r.Because + ". Make room for the pod on another host, or correct what keeps it from serving" + m.powerAdvice()
	case m.found.Class == verdict.Lost && m.seen.InMaintenance():
		return "", ""
	case m.found.Class == verdict.Lost:
		if off, refused := m.refusalOf("SwitchOn"); refused {
			return BlockHostStaysOff, off.Because + ". If it does not come back, " + repairOrRemove
		}
		return BlockHostNeedsRepair, "the host has not come back: " + repairOrRemove
	case m.found.Class == verdict.Blind:
		return BlockBlind, m.remedyForBlind()
	case m.found.ProofRefuted:
		return BlockLossNotConfirmed, m.found.Findings[0].Because + ": " + rebootRefuted
	case m.found.Class == verdict.Silent || m.found.Class == verdict.Unknown:
		return BlockLossNotConfirmed, m.remedyForDoubt(r)
	default:
		return BlockHostNeedsRepair, m.remedyForLivingHost()
	}
}

// powerAdvice says why the host stays off, as a sentence that follows another. It is empty if the host does not.
func (m *planner) powerAdvice() string {
	if off, refused := m.refusalOf("SwitchOn"); refused {
		return ". Also, " + off.Because
	}
	return ""
}

const repairOrRemove = "repair it and boot it, or delete its Node if it is gone for good"

// rebootRefuted is the remedy for a boot that was declared lost and may run, if no device can prove its end.
const rebootRefuted = "the host may still write in the boot that was declared lost. Reboot it by hand at once, and repair the device"

func (m *planner) remedyForBlind() string {
	because := m.found.Findings[0].Because
	switch c := m.seen.Cluster; {
	case m.found.Rule() != verdict.RuleManyHostsLate:
		return because + ". Repair the manager's connection to the API server and the agents"
	case c.StaleHosts >= c.Hosts:
		return because + ". No kubelet reports: repair their connection to the API server"
	default:
		return because + ". If the hosts run, repair their connection to the API server. If they have failed, raise blindness.staleHostsPercent of the GuardConfig, " +
			"so that Holdfast fences them, or make sure that this host is off and attest its loss" + m.removalHint()
	}
}

func (m *planner) remedyForDoubt(r Refusal) string {
	return "Holdfast cannot tell whether the host is lost (" + r.Because + "). Look at it: if it runs, repair its network or reboot it; if it does not, " + m.switchOffAdvice()
}

// switchOffAdvice says how a human gets the pods off a host. That takes a device which can tell that the host is off.
func (m *planner) switchOffAdvice() string {
	const words = "switch it off by hand, which moves its pods"
	switch {
	case slices.ContainsFunc(m.seen.Power, func(p evidence.Power) bool { return p.BeingRead || m.whyUnusable(p) == "" }):
		return words
	case len(m.seen.Power) == 0:
		return words + " once a FencingProfile gives it a fence device"
	default:
		return words + " once you repair the device (" + m.whyUnusable(m.seen.Power[0]) + ")"
	}
}

func (m *planner) remedyForLivingHost() string {
	switch m.found.Class {
	case verdict.KubeletDown:
		return "the host runs and its kubelet does not report: restart the kubelet, or repair its connection to the API server"
	case verdict.RuntimeDown:
		return "the host's container runtime does not answer: restart the container runtime"
	case verdict.Isolated:
		return "the host runs and is cut off: repair its network, or " + m.switchOffAdvice()
	case verdict.Hung:
		if m.seen.NeverPassed() != "" {
			return "only the host's kernel is known to answer: restart the kubelet. The probes of " + m.seen.NeverPassed() + " have never passed, so it may be serving"
		}
		return "the host hangs, and only its kernel answers: reboot it, or " + m.switchOffAdvice()
	default:
		return "the host's kubelet does not report that it is Ready: look at its log. Restart the kubelet, repair its connection to the API server, or reboot the host"
	}
}
