// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"

	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// duringMaintenance refuses to start a fence while people work on the host, and for ConfirmAfter after that, so that
// the host can come back. A boot that was declared lost and shows life is fenced anyway, because a second writer may
// run.
var duringMaintenance = checks[*Facts]{
	// Somebody has put the node into maintenance.
	//
	// What ends it: The maintenance has been over for `confirmAfterSeconds`, or the machine no longer exists. See
	// docs/runbooks/maintenance.md.
	{name: CheckMaintenance, when: func(f *Facts) bool {
		work := f.seen.Maintenance
		justEnded := work.Set && -work.Left < f.policy.ConfirmAfter
		return (f.seen.InMaintenance() || justEnded) && !f.found.ProofRefuted
	}},
}

// beforeFence refuses to fence a host if the manager may be cut off, too little is known, or a peer still hears the
// host.
var beforeFence = checks[*Facts]{
	// The verdict is `Blind`: the manager cannot trust its own observations.
	//
	// What ends it: The manager reaches the API server and enough nodes again. A manual confirmation or the cloud
	// provider's report also ends the refusal, as soon as any other node has renewed its Lease since that confirmation
	// or report.
	{name: CheckBlind, when: func(f *Facts) bool {
		return f.found.Class == verdict.Blind && !f.found.Attested && !f.found.MachineGone
	}, obstacleOf: obstacleOfBlindness},
	// The verdict is `Unknown`. The first rule in `status.findings` says why.
	//
	// What ends it: The source of evidence that could not be read answers again, or a person applies the remedy in the
	// condition `Blocked`.
	{name: CheckUnknown, when: func(f *Facts) bool {
		stated := f.found.LossStated() && f.found.Rule() == verdict.RuleNotObservable
		return f.found.Class == verdict.Unknown && !f.found.ProofRefuted && !stated
	}, next: nextSuspect, obstacleOf: obstacleOfUnknown},
	// The manager gets no answer from the node, but a witness agent on another node does. The message names the node of
	// that witness agent.
	//
	// What ends it: No witness agent reaches the node any more.
	{name: CheckWitnessHears, when: func(f *Facts) bool {
		_, heard := f.seen.HeardByPeer()
		return heard && f.found.Class == verdict.Silent // a living host is fenced only if its apps ask for it
	}, next: nextSuspect},
}

// beforeSilentFence refuses to fence a silent host whose device does not read Off.
var beforeSilentFence = checks[*Facts]{
	// The node has not been silent for long enough.
	//
	// What ends it: The node has been silent for `onHostLoss.confirmAfterSeconds`, by default 15 s.
	{name: CheckConfirmAfter, when: func(f *Facts) bool {
		return f.seen.SilentFor() < f.policy.ConfirmAfter
	}},
	// The fence device was unreachable together with the node, and has just come back and reads On. Both may be behind
	// a link that is healing.
	//
	// What ends it: The node answers, or stays silent for another `confirmAfterSeconds`.
	{name: CheckDeviceReturned, when: func(f *Facts) bool {
		ago, returned := SinceDevicesReturned(&f.seen)
		return returned && ago < f.policy.ConfirmAfter && !f.FenceUnderway()
	}},
	// The kubelet's last renewal of its Lease is too recent to show a failure.
	//
	// What ends it: The Lease becomes late, or the kubelet renews it. See docs/concepts/overview.md#when-a-lease-is-late.
	{name: CheckLeaseNotLate, when: func(f *Facts) bool {
		return !f.LeaseLate()
	}},
	// No other node has renewed its Lease since this node's renewal was due, so the manager itself may be cut off.
	//
	// What ends it: Another node renews its Lease. A renewal by the leader's own node is not enough. See
	// docs/concepts/overview.md#when-silence-is-confirmed.
	{name: CheckNoContrast, when: func(f *Facts) bool {
		return !f.policy.HasContrast(f.seen)
	}, obstacleOf: obstacleOfContrast},
	// Too few witness agents have probed the node so far.
	//
	// What ends it: More than half of the witness agents on other nodes have probed the node without an answer.
	{name: CheckNoQuorum, when: func(f *Facts) bool {
		return !f.seen.PeerQuorum()
	}},
}

// beforeStuckFence refuses to fence a host because a pod on it cannot end.
var beforeStuckFence = checks[*Facts]{
	// A pod cannot terminate, and a pod on another node that uses the same storage fails too. The storage is probably
	// at fault, and a fence would not help.
	//
	// What ends it: The pods on other nodes that use the same storage serve again.
	{name: CheckStorageFailsElsewhere, when: func(f *Facts) bool {
		return f.seen.Stuck.FailsElsewhere != "" && !f.FenceUnderway()
	}},
}

// beforeLivingFence refuses to fence a host that shows life.
var beforeLivingFence = checks[*Facts]{
	// The node's fault has not lasted for long enough.
	//
	// What ends it: The fault has lasted for `onHostLoss.confirmAfterSeconds`.
	{name: CheckConfirmAfter, when: func(f *Facts) bool {
		return f.HostFaultFor() < f.policy.ConfirmAfter && !f.FenceUnderway()
	}, next: nextSuspect},
	// The node belongs to the control plane, and etcd would lose its quorum without it.
	//
	// What ends it: Even without this node, more than half of all nodes of the control plane are healthy. See
	// docs/concepts/fencing.md#nodes-of-the-control-plane.
	{name: CheckEtcdQuorum, when: func(f *Facts) bool {
		return f.seen.Cluster.ControlPlane.NeedsHost() && !f.FenceUnderway()
	}},
}

// beforeOff refuses every Off command. The last two checks do not stop a proof that needs no device (see fence).
var beforeOff = checks[*Facts]{
	// No guarded pod is left on the node, so there is no reason to power it off.
	//
	// What ends it: A guarded pod is on the node again. The check also stops refusing if an earlier Off command has
	// taken effect. Holdfast then completes the fence, because it powers a node on again only after the proof.
	{name: CheckNothingToRelease, when: func(f *Facts) bool {
		// A host that was switched off gets its power back only after the proof.
		isOff := f.commandedAndOff() || f.mayHaveCutPower() && f.found.Rule() == verdict.RulePowerReadsOff
		return len(f.seen.Unreleased()) == 0 && !f.found.ProofRefuted && !isOff
	}},
	// An app on the node is in mode `Paused`.
	//
	// What ends it: No app on the node is in mode `Paused` any more.
	{name: CheckModePaused, when: func(f *Facts) bool {
		return f.policy.Paused && !f.overrulesApps()
	}},
	// An app on the node has `onHostLoss.action: Hold`.
	//
	// What ends it: The node is back, or you set `onHostLoss.action: FenceAndMigrate`.
	{name: CheckActionHold, when: func(f *Facts) bool {
		return f.policy.OnLoss != verdict.Act && !f.found.ProofRefuted && !f.overrulesApps()
	}, obstacle: ActionHold},
	// The Node cannot be read, or its machine or boot ID differs from what the incident recorded. The command could hit
	// the wrong machine.
	//
	// What ends it: The Node matches the incident again, or a person attests the loss of the first machine. See
	// docs/runbooks/return.md#another-machine-has-the-nodes-name.
	{name: CheckNodeIdentity, when: func(f *Facts) bool {
		return !f.seen.Node.Read || !f.seen.SameHost() || !f.seen.SameBoot()
	}, obstacle: OtherMachine},
	// Holdfast does not know yet whether an earlier Off command has worked.
	//
	// What ends it: A reading of the fence device shows the result, or a person confirms the Off command. See
	// docs/concepts/fencing.md#limits-on-fencing and docs/runbooks/blocked.md#confirming-an-off-command.
	{name: CheckUnsettledAttempt, when: func(f *Facts) bool {
		return f.Attempts.unsettled() && !f.canPassUnsettled()
	}, next: nextFencing, obstacleOf: obstacleOfAttempt},
}

// beforeOffByMethod refuses an Off command by the chosen method.
var beforeOffByMethod = checks[MethodFacts]{
	// The fence device has only just begun to read Off after a command.
	//
	// What ends it: The device has read Off for a few seconds.
	{name: CheckOffNotSettled, when: func(f MethodFacts) bool {
		return f.offPending()
	}, next: nextSuspect},
	// An app on the node is in mode `Shadow`, in which Holdfast only reports the Off command that it would send.
	//
	// What ends it: No app on the node is in mode `Shadow` any more, or the machine no longer exists.
	{name: CheckModeShadow, when: func(f MethodFacts) bool {
		return f.policy.Shadow && !f.overrulesApps()
	}},
	// An app on the node has `onHostLoss.approval: Manual`.
	//
	// What ends it: A person approves the fence. See docs/runbooks/blocked.md#awaitingapproval.
	{name: CheckApprovalManual, when: func(f MethodFacts) bool {
		return f.policy.ManualApproval && f.changesState() && !f.seen.Journal.Approved && !f.found.ProofRefuted
	}, obstacle: AwaitingApproval},
	// Holdfast has powered off as many nodes as `fenceBudget` of the GuardConfig allows, by default two in an hour.
	//
	// What ends it: An earlier fence becomes older than the budget's time window, or a person raises
	// `fenceBudget.count`. See docs/guides/settings.md.
	{name: CheckBudget, when: func(f MethodFacts) bool {
		// A boot that was declared lost and shows life is fenced at once, because a second writer may run.
		return f.changesState() && !f.budget.Left() && !f.found.ProofRefuted
	}, obstacle: BudgetSpent},
}

// byOwnSettings refuses to let a writer go because of the settings of its own app.
var byOwnSettings = checks[writerFacts]{
	// The pod's app is in mode `Paused`.
	//
	// What ends it: The app is set to mode `Enforce`.
	{name: CheckModePaused, when: func(f writerFacts) bool {
		return f.own().Paused
	}},
	// The pod's app is in mode `Shadow`.
	//
	// What ends it: The app is set to mode `Enforce`, the machine no longer exists, or the node is back after a reboot.
	{name: CheckModeShadow, when: func(f writerFacts) bool {
		return f.own().Shadow
	}},
	// The pod's app has `onHostLoss.action: Hold`.
	//
	// What ends it: You set `onHostLoss.action: FenceAndMigrate`, or the node is back after a reboot.
	{name: CheckActionHold, when: func(f writerFacts) bool {
		return f.own().OnLoss != verdict.Act
	}, obstacle: ActionHold},
}

// byProof refuses to release a writer for which the proof is not enough.
var byProof = checks[writerFacts]{
	// The proof is weaker than the app's `minimumProof`, or the node has not yet been silent for the app's
	// `confirmAfterSeconds`.
	//
	// What ends it: There is a proof that meets both settings of the app.
	{name: CheckProofNotAccepted, when: func(f writerFacts) bool {
		return !f.found.Proof.Satisfies(f.own())
	}},
	// The proof is a ban from Ceph, and the node's witness agent has reported no mount of this pod. The pod was probably
	// bound to the node after its loss, but it may also write from an address that is not banned.
	//
	// What ends it: The node reboots, or there is another proof, such as an attestation.
	{name: CheckNotCoveredByBan, when: func(f writerFacts) bool {
		return slices.Contains(f.found.Proof.Spares, f.writer.UID)
	}},
	// The proof is a reset by the node's watchdog, and a volume of the pod needs no attachment. The node's next boot may have
	// started the pod without reporting that.
	//
	// What ends it: The node is back, or there is another proof, such as an attestation.
	{name: CheckNotCoveredByReset, when: func(f writerFacts) bool {
		return f.found.Proof.Kind == evidence.ProofSelfFenced && f.writer.StartsUnseen()
	}},
	// Azure reports a machine as gone when its deletion begins, and a volume of the pod needs no attachment.
	//
	// What ends it: Five minutes have passed, or a fence device proves the loss. See
	// docs/guides/clouds.md#which-providers-are-trusted.
	{name: CheckMachineBeingDeleted, when: func(f writerFacts) bool {
		return f.found.Proof.DeletionLeft(&f.seen, f.writer) > 0
	}},
}

// byFinalizer refuses to release a writer again that was deleted before, once not even the out-of-service taint is left to try.
var byFinalizer = checks[writerFacts]{
	// Holdfast has deleted the pod, but the finalizer of another controller keeps the pod's object.
	//
	// What ends it: The controller that owns the finalizer removes it.
	{name: CheckForeignFinalizer, when: func(f writerFacts) bool {
		return keptByFinalizer(f.writer) && !f.needsOutOfService()
	}, obstacleOf: func(f writerFacts) ObstacleKind { return obstacleOfFinalizer(f.Facts) }},
}

// byRestorePoint refuses to release a writer before its volumes have their snapshots.
var byRestorePoint = checks[writerFacts]{
	// The app wants snapshots of its volumes before its next pod starts.
	//
	// What ends it: The snapshots are taken, or `restorePoint.withinSeconds` has passed. See
	// docs/workloads/failures.md#restore-points-a-snapshot-before-the-new-pod-starts.
	{name: CheckRestorePoint, when: func(f writerFacts) bool {
		_, awaited := f.AwaitedRestorePoint(f.writer)
		return awaited
	}, next: nextFencing},
}

// beforeReturn refuses to close an incident (invariant I8).
var beforeReturn = checks[*Facts]{
	// The result of an Off command is still unknown. The command could yet power off the node under its new pods.
	//
	// What ends it: A reading of the fence device shows the result. If another machine has taken the Node's name, it is
	// enough that `settleSeconds` has passed.
	{name: CheckUnsettledAttempt, when: func(f *Facts) bool {
		return f.Attempts.unsettled()
	}, obstacleOf: obstacleOfAttempt},
	// Something that the fence driver has set still keeps the machine off, such as the annotation on Metal3's
	// BareMetalHost.
	//
	// What ends it: The driver has removed what it set. See docs/guides/bare-metal.md#metal3.
	{name: CheckNotCleanedUp, when: func(f *Facts) bool {
		method, _ := f.Devices.KeepsHostOff()
		return method != ""
	}},
	// The manager has not yet seen the kubelet report.
	//
	// What ends it: The kubelet renews its Lease, and the Node has `Ready=True`. `Ready=False` is enough after a
	// reboot, or if the node was not fenced and a pod's toleration has run out. See
	// docs/concepts/hold.md#noexecute-taints-of-others.
	{name: CheckNotHeard, when: func(f *Facts) bool {
		// Holdfast's taints may be what keeps the network plugin from a reinstalled node.
		worksInNewBoot := !f.seen.SameBoot() && f.kubeletEndsPods()
		return !f.KubeletHealthy() && !f.staysNotReady() && !worksInNewBoot
	}},
	// The node has not rebooted since Holdfast fenced it, so its old processes may still be there.
	//
	// What ends it: Somebody reboots the node.
	{name: CheckSameBoot, when: func(f *Facts) bool {
		return f.seen.SameBoot() && f.WasFenced()
	}, obstacle: CommandedBootRuns},
	// Pods from before the reboot still exist. Pods that go on in the new boot do not count.
	//
	// What ends it: Holdfast has deleted those pods. See
	// docs/concepts/fencing.md#pods-that-come-back-to-the-fenced-node.
	{name: CheckOldPods, when: func(f *Facts) bool {
		return newBootIsShut(&f.seen) && len(f.OldWriters()) > 0
	}, next: nextRelease},
	// Guarded volumes from before the reboot are still attached to the node.
	//
	// What ends it: The CSI driver has detached the volumes.
	{name: CheckStillAttached, when: func(f *Facts) bool {
		// Without the fenced taint, the new boot may have started the pods again. Their volumes are then attached
		// rightly.
		return newBootIsShut(&f.seen) && len(f.OldAttachments()) > 0
	}},
	stillBanned, // after SameBoot, and after StillAttached because a detach may ban the host again
	bannedByDriver,
}

// beforeRecovering refuses to end the step Releasing.
var beforeRecovering = checks[*Facts]{
	// The pods are released, but their volumes are still attached to the lost node. The message has the CSI driver's
	// error, if there is one.
	//
	// What ends it: The CSI driver has detached the volumes.
	{name: CheckStillAttached, when: func(f *Facts) bool {
		return len(f.ToDetach()) > 0
	}, next: nextFencing},
}

// beforeResolved refuses to end the step Recovering.
var beforeResolved = checks[*Facts]{
	// A replacement pod does not serve yet. The message gives the cause, if Holdfast knows it.
	//
	// What ends it: Every application serves on another node, or the lost node is back.
	{name: CheckNotServingYet, when: func(f *Facts) bool {
		return !f.seen.Recovered()
	}},
}
