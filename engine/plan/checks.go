// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// check is one named reason not to do something. The name appears in status and in scenarios. The comment on each check
// goes into docs/reference/names.md.
type check struct {
	name string
	// when returns why the check refuses, if it does.
	when func(*planner) (because string, refuses bool)
	// onRefusal, if set, adds to the plan: how a human can lift the refusal, or an earlier next look.
	onRefusal func(*planner)
}

// proofBeforeRelease: A held pod could still be writing, so it is not replaced on another node.
//
// What ends it: There is a proof, or the incident ends.
//
// Implementation: This is the only refusal of Reschedule, and it always applies. Only planLost and finishOldBoot plan
// DeletePod, the action that would move a pod.
const proofBeforeRelease = "ProofBeforeRelease"

// duringMaintenance refuses to start a fence while people work on the host, and for ConfirmAfter after that, so that
// the host can come back. A boot that was declared lost and shows life is fenced anyway, because a second writer may
// run.
var duringMaintenance = []check{
	// Somebody has put the node into maintenance.
	//
	// What ends it: The maintenance has been over for `confirmAfterSeconds`, or the machine no longer exists. See
	// docs/runbooks/maintenance.md.
	{name: "Maintenance", when: func(p *planner) (string, bool) {
		work := p.seen.Maintenance
		if p.seen.InMaintenance() {
			return fmt.Sprintf("the node is in maintenance for another %s", work.Left.Round(time.Second)), !p.found.ProofRefuted
		}
		return fmt.Sprintf("maintenance ended %s ago; the node gets %s to come back", (-work.Left).Round(100*time.Millisecond), p.policy.ConfirmAfter),
			work.Set && -work.Left < p.policy.ConfirmAfter && !p.found.ProofRefuted
	}},
}

// beforeFence refuses to fence a host if the manager may be cut off, too little is known, or a peer still hears the
// host.
var beforeFence = []check{
	// The verdict is `Blind`: the manager cannot trust its own observations.
	//
	// What ends it: The manager reaches the API server and enough nodes again. A manual confirmation or the cloud
	// provider's report also ends the refusal, as soon as any other node has renewed its Lease since that confirmation
	// or report.
	{name: "Blind", when: func(p *planner) (string, bool) {
		return p.because(), p.found.Class == verdict.Blind && !p.found.Attested && !p.found.MachineGone
	}},
	// The verdict is `Unknown`. The first rule in `status.findings` says why.
	//
	// What ends it: The source of evidence that could not be read answers again, or a person applies the remedy in the
	// condition `Blocked`.
	{name: "Unknown", when: func(p *planner) (string, bool) {
		removed := p.found.MachineRemoved && p.found.Rule() == BlockNotObservable // a human has seen the machine
		return p.because(), p.found.Class == verdict.Unknown && !p.found.ProofRefuted && !removed
	}, onRefusal: func(p *planner) {
		p.out.Next = nextSuspect
		switch rule := p.found.Rule(); rule {
		case BlockNodeMissing:
			p.block(rule, "the Node object is gone while the incident is open: let the machine register again, or create a Node of that name by hand"+p.removalHint())
		case BlockNotObservable:
			p.block(rule, "the node does not report, and nobody can tell whether it lives: if it runs, restart its kubelet or reboot it; if it is dead, "+p.switchOffAdvice()+
				". For the next time, open port 10250 or a probe's port to the manager, or enable agents (spec.witness.enabled of the GuardConfig)"+p.removalHint())
		case BlockOtherMachine:
			p.block(rule, "another machine has taken the Node's name, and the first one may still write: power it off by hand"+p.removalHint())
		case BlockDeviceContradicted:
			p.block(rule, "the fence device reads Off while the node shows life: repair the device, or power the node off by hand")
		}
	}},
	// The manager gets no answer from the node, but a witness agent on another node does. The message names the node of
	// that witness agent.
	//
	// What ends it: No witness agent reaches the node any more.
	{name: "WitnessHears", when: func(p *planner) (string, bool) {
		words, heard := p.seen.HeardByPeer()
		return words, heard && p.found.Class == verdict.Silent // a living host is fenced only if its apps ask for it
	}, onRefusal: func(p *planner) { p.out.Next = nextSuspect }},
}

// beforeSilentFence refuses to fence a silent host whose device does not read Off.
var beforeSilentFence = []check{
	// The node has not been silent for long enough.
	//
	// What ends it: The node has been silent for `onHostLoss.confirmAfterSeconds`, by default 15 s.
	{name: "ConfirmAfter", when: func(p *planner) (string, bool) {
		silent, after := p.seen.SilentFor(), p.policy.ConfirmAfter
		return fmt.Sprintf("silent for %s of %s", silent.Round(100*time.Millisecond), after), silent < after
	}},
	// The fence device was unreachable together with the node, and has just come back and reads On. Both may be behind
	// a link that is healing.
	//
	// What ends it: The node answers, or stays silent for another `confirmAfterSeconds`.
	{name: "DeviceReturned", when: func(p *planner) (string, bool) {
		ago, returned := p.sinceDevicesReturned()
		return fmt.Sprintf("the fence device has been reachable again for %s of %s, and the node may be about to follow",
				ago.Round(100*time.Millisecond), p.policy.ConfirmAfter),
			returned && ago < p.policy.ConfirmAfter && !p.fenceUnderway()
	}},
	// The kubelet's last renewal of its Lease is too recent to show a failure.
	//
	// What ends it: The Lease becomes late, or the kubelet renews it. See docs/concepts/how-it-decides.md#when-a-lease-is-late.
	{name: "LeaseNotLate", when: func(p *planner) (string, bool) {
		return fmt.Sprintf("the lease is %s old and may still be renewed", p.seen.Lease.Age.Round(100*time.Millisecond)), !p.policy.LeaseLate(p.seen.Lease)
	}},
	// No other node has renewed its Lease since this node's renewal was due, so the manager itself may be cut off.
	//
	// What ends it: Another node renews its Lease. A renewal by the leader's own node is not enough. See
	// docs/concepts/how-it-decides.md#when-silence-is-confirmed.
	{name: "NoContrast", when: func(p *planner) (string, bool) {
		return "no other node has reported since this node's report was due: the manager may be cut off", !p.policy.HasContrast(p.seen)
	}},
	// Too few witness agents have probed the node so far.
	//
	// What ends it: More than half of the witness agents on other nodes have probed the node without an answer.
	{name: "NoQuorum", when: func(p *planner) (string, bool) {
		return fmt.Sprintf("%d of %d agents on other nodes have probed this node without an answer; more than half must", p.seen.PeerProbesUnanswered(), p.seen.AgentReports.Expected), !p.seen.PeerQuorum()
	}},
}

// beforeStuckFence refuses to fence a host because a pod on it cannot end.
var beforeStuckFence = []check{
	// A pod cannot terminate, and a pod on another node that uses the same storage fails too. The storage is probably
	// at fault, and a fence would not help.
	//
	// What ends it: The pods on other nodes that use the same storage serve again.
	{name: "StorageFailsElsewhere", when: func(p *planner) (string, bool) {
		other := p.seen.Stuck.FailsElsewhere
		return "pod " + other + " on another node fails too, so the storage is probably at fault and not this node", other != "" && !p.fenceUnderway()
	}},
}

// beforeLivingFence refuses to fence a host that shows life.
var beforeLivingFence = []check{
	// The node's fault has not lasted for long enough.
	//
	// What ends it: The fault has lasted for `onHostLoss.confirmAfterSeconds`.
	{name: "ConfirmAfter", when: func(p *planner) (string, bool) {
		lasted, after := p.hostFaultFor(), p.policy.ConfirmAfter
		return fmt.Sprintf("the node has had its fault for %s of %s", lasted.Round(100*time.Millisecond), after), lasted < after && !p.fenceUnderway()
	}, onRefusal: func(p *planner) { p.out.Next = nextSuspect }},
	// The node belongs to the control plane, and etcd would lose its quorum without it.
	//
	// What ends it: Even without this node, more than half of all nodes of the control plane are healthy. See
	// docs/concepts/fencing.md#nodes-of-the-control-plane.
	{name: "EtcdQuorum", when: func(p *planner) (string, bool) {
		c := p.seen.Cluster.ControlPlane
		return fmt.Sprintf("only %d other of the %d nodes of the control plane are well, so etcd would lose its quorum without this one", c.OthersUp, c.Members),
			c.NeedsHost() && !p.fenceUnderway()
	}},
}

// beforeOff refuses every Off command. The last two checks do not stop a proof that needs no device (see fence).
var beforeOff = []check{
	// No guarded pod is left on the node, so there is no reason to power it off.
	//
	// What ends it: A guarded pod is on the node again. The check also stops refusing if an earlier Off command has
	// taken effect. Holdfast then completes the fence, because it powers a node on again only after the proof.
	{name: "NothingToRelease", when: func(p *planner) (string, bool) {
		// A host that was switched off gets its power back only after the proof.
		return "no guarded writer is left on the node", len(p.seen.Unreleased()) == 0 && !p.found.ProofRefuted && !p.commandedAndOff()
	}},
	// An app on the node is in mode `Paused`.
	//
	// What ends it: No app on the node is in mode `Paused` any more.
	{name: "ModePaused", when: func(p *planner) (string, bool) {
		return "an app on the node is paused", p.policy.Paused && !p.overrulesApps()
	}},
	// An app on the node has `onHostLoss.action: Hold`.
	//
	// What ends it: The node is back, or you set `onHostLoss.action: FenceAndMigrate`.
	{name: "ActionHold", when: func(p *planner) (string, bool) {
		return "onHostLoss.action is Hold", p.policy.OnLoss != verdict.Act && !p.found.ProofRefuted && !p.overrulesApps()
	}, onRefusal: (*planner).blockedByHold},
	// The Node cannot be read, or its machine or boot ID differs from what the incident recorded. The command could hit
	// the wrong machine.
	//
	// What ends it: The Node matches the incident again, or a person confirms that the machine is removed. See
	// docs/runbooks/return.md#the-machine-will-never-come-back.
	{name: "NodeIdentity", when: func(p *planner) (string, bool) {
		if !p.seen.Node.Read {
			return "the Node cannot be read", true
		}
		return fmt.Sprintf("the Node names machine %q (uid %s), the incident machine %q (uid %s)", p.seen.Node.SystemUUID, p.seen.Node.UID,
			p.seen.Host.SystemUUID, p.seen.Host.NodeUID), !p.seen.SameHost() || !p.seen.SameBoot()
	}, onRefusal: func(p *planner) {
		p.block(BlockOtherMachine, "the Node object does not name the machine of the incident: reboot that machine, so that it registers again"+p.removalHint())
	}},
	// Holdfast does not know yet whether an earlier Off command has worked.
	//
	// What ends it: A reading of the fence device shows the result, or a person confirms the Off command. See
	// docs/concepts/fencing.md#one-attempt and docs/runbooks/blocked.md#confirming-an-off-command.
	{name: "UnsettledAttempt", when: func(p *planner) (string, bool) {
		return p.describeUnsettled(), p.unsettled() && !p.canPassUnsettled()
	}, onRefusal: func(p *planner) {
		p.out.Next = nextFencing
		p.blockedByAttempt()
	}},
}

// beforeOffByMethod refuses an Off command by the chosen method.
var beforeOffByMethod = []check{
	// The fence device has only just begun to read Off after a command.
	//
	// What ends it: The device has read Off for a few seconds.
	{name: "OffNotSettled", when: func(p *planner) (string, bool) {
		return p.method.Method + " was commanded off, and has to read Off for a moment longer", p.offPending(p.method)
	}, onRefusal: func(p *planner) { p.out.Next = nextSuspect }},
	// An app on the node is in mode `Shadow`, in which Holdfast only reports the Off command that it would send.
	//
	// What ends it: No app on the node is in mode `Shadow` any more, or the machine no longer exists.
	{name: "ModeShadow", when: func(p *planner) (string, bool) {
		return "an app on the node is in mode Shadow", p.policy.Shadow && !p.overrulesApps()
	}},
	// An app on the node has `onHostLoss.approval: Manual`.
	//
	// What ends it: A person approves the fence. See docs/runbooks/blocked.md#awaitingapproval.
	{name: "ApprovalManual", when: func(p *planner) (string, bool) {
		return "onHostLoss.approval is Manual, and nobody has approved", p.policy.ManualApproval && p.changesState() && !p.seen.Journal.Approved && !p.found.ProofRefuted
	}, onRefusal: func(p *planner) {
		p.out.ApprovalRequired = true
		p.block(BlockAwaitingApproval, "the Off command needs approval: look at the node, then approve")
	}},
	// Holdfast has powered off as many nodes as `fenceBudget` of the GuardConfig allows, by default two in an hour.
	//
	// What ends it: An earlier fence becomes older than the budget's time window, or a person raises
	// `fenceBudget.count`. See docs/guides/settings.md.
	{name: "Budget", when: func(p *planner) (string, bool) {
		// A boot that was declared lost and shows life is fenced at once, because a second writer may run.
		return fmt.Sprintf("%d other nodes were switched off within the window, and the budget is %d", p.budget.Used, p.budget.Max), p.changesState() && !p.budget.Left() && !p.found.ProofRefuted
	}, onRefusal: func(p *planner) {
		p.out.BudgetExhausted = true
		p.block(BlockBudgetSpent, fmt.Sprintf("the fence budget is spent (%d of %d nodes): find out why so many nodes are lost, "+
			"then raise fenceBudget.count of the GuardConfig, or wait", p.budget.Used, p.budget.Max))
	}},
}

// byOwnSettings refuses to let the chosen writer go because of the settings of its own app.
var byOwnSettings = []check{
	// The pod's app is in mode `Paused`.
	//
	// What ends it: The app is set to mode `Enforce`.
	{name: "ModePaused", when: func(p *planner) (string, bool) {
		return "app " + p.writer.App + " is paused", p.policy.Of(p.writer.App).Paused
	}},
	// The pod's app is in mode `Shadow`.
	//
	// What ends it: The app is set to mode `Enforce`, the machine no longer exists, or the node is back after a reboot.
	{name: "ModeShadow", when: func(p *planner) (string, bool) {
		return "app " + p.writer.App + " is in mode Shadow", p.policy.Of(p.writer.App).Shadow
	}},
	// The pod's app has `onHostLoss.action: Hold`.
	//
	// What ends it: You set `onHostLoss.action: FenceAndMigrate`, or the node is back after a reboot.
	{name: "ActionHold", when: func(p *planner) (string, bool) {
		return "onHostLoss.action of app " + p.writer.App + " is Hold", p.policy.Of(p.writer.App).OnLoss != verdict.Act
	}, onRefusal: (*planner).blockedByHold},
}

// beforeRelease refuses to release the chosen writer although there is proof.
var beforeRelease = []check{
	// The proof is weaker than the app's `minimumProof`, or the node has not yet been silent for the app's
	// `confirmAfterSeconds`.
	//
	// What ends it: There is a proof that meets both settings of the app.
	{name: "ProofNotAccepted", when: func(p *planner) (string, bool) {
		own := p.policy.Of(p.writer.App)
		return fmt.Sprintf("the proof is %s, and app %s asks for %s and %s of silence", p.found.Proof.Strength, p.writer.App, own.MinimumProof, own.ConfirmAfter), !p.found.Proof.Satisfies(own)
	}},
	// Azure reports a machine as gone when its deletion begins, and a volume of the pod needs no attachment.
	//
	// What ends it: Five minutes have passed, or a fence device proves the loss. See
	// docs/guides/clouds.md#which-providers-are-trusted.
	{name: "MachineBeingDeleted", when: func(p *planner) (string, bool) {
		left := p.found.Proof.DeletionLeft(&p.seen, p.writer)
		return fmt.Sprintf("the provider may only have begun to delete the machine, and a volume of the pod needs no attachment; it gets another %s",
			left.Round(time.Second)), left > 0
	}},
	// Holdfast has deleted the pod, but the finalizer of another controller keeps the pod's object.
	//
	// What ends it: The controller that owns the finalizer removes it.
	{name: "ForeignFinalizer", when: func(p *planner) (string, bool) {
		return "the pod is kept only by finalizers that are not Holdfast's", p.writer.Removed && p.writer.UID != "" && !p.needsOutOfService()
	}, onRefusal: (*planner).blockedByFinalizer},
	// The app wants snapshots of its volumes before its next pod starts.
	//
	// What ends it: The snapshots are taken, or `restorePoint.withinSeconds` has passed. See
	// docs/workloads/failures.md#restore-points-a-snapshot-before-the-new-pod-starts.
	{name: "RestorePoint", when: (*planner).awaitedSnapshot, onRefusal: (*planner).takeRestorePoints},
}

// blockedByFinalizer asks for help once the owner of a finalizer has had time to remove it, as the Job controller does.
func (p *planner) blockedByFinalizer() {
	if p.seen.Journal.StepFor < evidence.FailingAfter {
		return
	}
	p.block(BlockForeignFinalizer, "pods of the lost node are deleted but kept by finalizers that are not Holdfast's: "+
		"find out who set them, and have them removed")
}

func (p *planner) blockedByHold() {
	p.block(BlockActionHold, "onHostLoss.action is Hold, so pods stay on the node: bring the node back, or set FenceAndMigrate")
}

// beforeReturn refuses to close an incident (invariant I8).
var beforeReturn = []check{
	// The result of an Off command is still unknown. The command could yet power off the node under its new pods.
	//
	// What ends it: A reading of the fence device shows the result. If another machine has taken the Node's name, it is
	// enough that `settleSeconds` has passed.
	{name: "UnsettledAttempt", when: func(p *planner) (string, bool) {
		return p.describeUnsettled(), p.unsettled()
	}, onRefusal: (*planner).blockedByAttempt},
	// Something that the fence driver has set still keeps the machine off, such as the annotation on Metal3's
	// BareMetalHost.
	//
	// What ends it: The driver has removed what it set. See docs/guides/bare-metal.md#metal3.
	{name: "NotCleanedUp", when: func(p *planner) (string, bool) {
		method, failure := p.keepsHostOff()
		return strings.TrimSuffix("method "+method+" still has the order to keep the node off: "+failure, ": "), method != ""
	}, onRefusal: (*planner).cleanUp},
	// The manager has not yet seen the kubelet report.
	//
	// What ends it: The kubelet renews its Lease, and the Node has `Ready=True`. If the node was not fenced,
	// `Ready=False` is enough once a pod's toleration has run out. See
	// docs/concepts/hold.md#noexecute-taints-of-others.
	{name: "NotHeard", when: func(p *planner) (string, bool) {
		return "the manager has not yet seen the kubelet renew its lease and report Ready", !p.kubeletHealthy() && !p.staysNotReady()
	}},
	// The node has not rebooted since Holdfast fenced it, so its old processes may still be there.
	//
	// What ends it: Somebody reboots the node.
	{name: "SameBoot", when: func(p *planner) (string, bool) {
		return "the node still runs the boot that was commanded off", p.seen.SameBoot() && p.wasFenced()
	}, onRefusal: func(p *planner) {
		p.block(BlockSameBoot, "the node runs on in the boot that was commanded off: reboot it")
	}},
	// Pods from before the reboot still exist. Pods that go on in the new boot do not count.
	//
	// What ends it: Holdfast has deleted those pods. See
	// docs/concepts/fencing.md#pods-that-tolerate-the-taint.
	{name: "OldPods", when: func(p *planner) (string, bool) {
		old := p.oldWriters()
		return fmt.Sprintf("%d pods of the old boot are still there", len(old)), p.seen.Journal.ProofRecorded && p.seen.Node.FencedTaint && len(old) > 0
	}, onRefusal: func(p *planner) { p.out.Next = nextRelease }},
	// Guarded volumes from before the reboot are still attached to the node.
	//
	// What ends it: The CSI driver has detached the volumes.
	{name: "StillAttached", when: func(p *planner) (string, bool) {
		// Without the fenced taint, the new boot may have started the pods again. Their volumes are then attached
		// rightly.
		left := p.attachmentsExcept(p.goesOnHere)
		return describeAttached(left), p.seen.Journal.ProofRecorded && p.seen.Node.FencedTaint && len(left) > 0
	}},
	stillBanned, // after SameBoot, and after StillAttached because a detach may ban the host again
	bannedByDriver,
}

// beforeRecovering refuses to end the step Releasing.
var beforeRecovering = []check{
	// The pods are released, but their volumes are still attached to the lost node. The message has the CSI driver's
	// error, if there is one.
	//
	// What ends it: The CSI driver has detached the volumes.
	{name: "StillAttached", when: func(p *planner) (string, bool) { return describeAttached(p.toDetach()), len(p.toDetach()) > 0 }},
}

// beforeResolved refuses to end the step Recovering.
var beforeResolved = []check{
	// A replacement pod does not serve yet. The message gives the cause, if Holdfast knows it.
	//
	// What ends it: Every application serves on another node, or the lost node is back.
	{name: "NotServingYet", when: func(p *planner) (string, bool) {
		return cmp.Or(p.seen.SuccessorObstacle, "not every application serves elsewhere yet"), !p.recovered()
	}},
}

// refused runs the checks in order. It records the first one that refuses, and skips the others.
func (p *planner) refused(what string, checks []check) bool {
	return p.refusedFor(what, p.seen.Host.Node, checks)
}

// releaseRefused chooses a writer, and runs checks for it.
func (p *planner) releaseRefused(w evidence.Writer, checks []check) bool {
	p.writer = w
	return p.refusedFor("Release", strings.TrimPrefix(w.Namespace+"/"+w.Name, "/"), checks)
}

// wouldRefuse reports whether one of the checks refuses, and writes nothing into the plan.
func (p *planner) wouldRefuse(checks []check) bool {
	return slices.ContainsFunc(checks, func(c check) bool {
		_, refuses := c.when(p)
		return refuses
	})
}

func (p *planner) refusedFor(what, target string, checks []check) bool {
	for _, b := range checks {
		because, refuses := b.when(p)
		if !refuses {
			continue
		}
		p.refuse(what, target, b.name, because)
		p.out.Next = nextHeld
		if b.onRefusal != nil {
			b.onRefusal(p)
		}
		return true
	}
	return false
}

func (p *planner) unsettled() bool {
	_, yes := p.firstUnsettled()
	return yes
}

func (p *planner) firstUnsettled() (evidence.Attempt, bool) {
	for _, a := range p.seen.Journal.Attempts {
		if a.Unsettled() {
			return a, true
		}
	}
	return evidence.Attempt{}, false
}

// canPassUnsettled reports whether another device may be commanded although attempts are open. Their calls must have
// ended, their effects be overdue, and their devices be configured and unreadable. An Off that comes late cannot do harm
// until the host returns, and the open attempts refuse that (beforeReturn).
func (p *planner) canPassUnsettled() bool {
	for _, a := range p.seen.Journal.Attempts {
		if a.Unsettled() && (!a.CallEnded || !a.EffectOverdue || !p.cannotBeRead(a.Method)) {
			return false
		}
	}
	return slices.ContainsFunc(p.seen.Power, func(device evidence.Power) bool {
		return p.isOff(device) || p.offPending(device) || p.whyUnusable(device) == ""
	})
}

// cannotBeRead reports whether the method's device is configured, and was asked without a usable answer.
func (p *planner) cannotBeRead(method string) bool {
	return slices.ContainsFunc(p.seen.Power, func(device evidence.Power) bool { return device.Method == method }) && p.power(method) == evidence.PowerUnread && !p.beingRead(method)
}

func (p *planner) beingRead(method string) bool {
	return slices.ContainsFunc(p.seen.Power, func(device evidence.Power) bool { return device.Method == method && device.BeingRead })
}

func (p *planner) describeUnsettled() string {
	a, _ := p.firstUnsettled()
	if a.Detach {
		return fmt.Sprintf("command %s by %s is %s, and the CSI drivers have not confirmed yet that the volumes are detached", a.ID, a.Method, a.State)
	}
	if p.stopping(a.Method) {
		return fmt.Sprintf("Off command %s by %s is %s, and the machine is stopping", a.ID, a.Method, a.State)
	}
	return fmt.Sprintf("Off command %s by %s is %s, and its effect is not known yet", a.ID, a.Method, a.State)
}

// blockedByAttempt tells a human what to do about an attempt that no reading will settle.
func (p *planner) blockedByAttempt() {
	a, yes := p.firstUnsettled()
	if !yes || p.power(a.Method) != evidence.PowerUnread || p.beingRead(a.Method) {
		return
	}
	if a.EffectOverdue || (a.State != evidence.AttemptAccepted && a.CallEnded) {
		p.block(BlockUnsettledAttempt, fmt.Sprintf("the effect of Off command %s by %s is not known, and %s%s", a.ID, a.Method, p.whyUnread(a.Method), p.attestationHint()))
	}
}

// whyUnread says why the device of a commanded method cannot be read, and what to do about it.
func (p *planner) whyUnread(method string) string {
	for _, device := range p.seen.Power {
		switch {
		case device.Method != method:
		case device.Detaches && slices.ContainsFunc(p.seen.Attachments, evidence.Attachment.BeingDetached):
			return device.UnreadReason + p.storageRemedy("Repair the CSI driver or its storage, so that the volumes are detached")
		case device.Detaches:
			return device.UnreadReason + ": reboot the node, or switch the node off by hand and attest it"
		case device.UnreadReason != "" && device.State == evidence.PowerUnread:
			return fmt.Sprintf("%s cannot be read (%s): repair the device", method, device.UnreadReason)
		default:
			return method + " cannot be read: repair the device"
		}
	}
	switch {
	case p.seen.NoMethodReason != "":
		return p.seen.NoMethodReason
	case len(p.seen.Power) == 0:
		return "no FencingProfile selects this node any more: put it back"
	default:
		return "the FencingProfile does not name that device any more: put it back"
	}
}
