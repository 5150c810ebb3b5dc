// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

// Reasons that only the conditions of a HostIncident have.
const (
	// On a HostIncident, with ProofEstablished=True: A fence device has proven that the node is off.
	ReasonVerifiedOff = "VerifiedOff"

	// On a HostIncident, with ProofEstablished=True: The CSI drivers have confirmed that the guarded volumes are
	// detached.
	ReasonVolumesDetached = "VolumesDetached"

	// On a HostIncident, with ProofEstablished=True: csi-addons has confirmed that the addresses from which the node
	// mounts the guarded volumes are on Ceph's blocklist.
	ReasonBlocklisted = "Blocklisted"

	// On a HostIncident, with ProofEstablished=True: The machine is proven to no longer exist.
	ReasonVerifiedGone = "VerifiedGone"

	// On a HostIncident, with ProofEstablished=True: A person has confirmed that the node is dead.
	ReasonAttested = "AttestedDead"

	// On a HostIncident, with ProofEstablished=True: So much time has passed that the node's hardware watchdog has
	// certainly reset the node.
	ReasonSelfFenced = "SelfFenced"

	// On a HostIncident, with ProofEstablished=False: There is no proof that the node can no longer write.
	ReasonNotEstablished = "NotEstablished"

	// On a HostIncident, with Released=False: Not all pods are released.
	ReasonNotReleased = "NotReleased"

	// On a HostIncident, with Recovered=True: The applications serve again after the release.
	ReasonApplicationsUp = "ApplicationsUp"

	// On a HostIncident, with Recovered=False: The applications have not recovered yet. The condition also stays False
	// if no pod had to move.
	ReasonNotRecovered = "NotRecovered"

	// On a HostIncident, with ReturnCleared=True: The node is back, and the incident is `Closed`. The reason is
	// `NewBoot` even if the node did not have to reboot. The column `HOST-BACK` shows this condition.
	ReasonNewBoot = "NewBoot"

	// On a HostIncident, with ReturnCleared=False: The node has not come back.
	ReasonNotReturned = "NotReturned"

	// On a HostIncident, with Blocked=False: Holdfast needs no help.
	ReasonNotBlocked = "NotBlocked"

	// On a HostIncident, with Stalled=True: The current step takes longer than its bound. Holdfast goes on trying.
	//
	// Remedy: Read `status.next`, and the message of the condition `Blocked`, which names a remedy.
	ReasonStepOverdue = "StepOverdue"

	// On a HostIncident, with Stalled=False: The current step is within its bound.
	ReasonWithinBounds = "WithinBounds"

	// On a HostIncident, with ProofRefuted=True: The node has shown a sign of life after the proof. Holdfast fences the
	// node again at once, even beyond the fence budget, which otherwise limits how many nodes it may power off.
	//
	// Remedy: If no fence device works, reboot the node by hand at once, and repair the device. See
	// docs/guides/settings.md#the-fence-budget.
	ReasonLifeAfterOff = "LifeAfterOff"

	// On a HostIncident, with ProofRefuted=False: Nothing has contradicted a proof.
	ReasonNotRefuted = "NotRefuted"
)

// Reasons that only the condition Blocked has. docs/runbooks/blocked.md has the cause of each.
const (
	// On a blocked incident: The node was declared dead and has shown life since, so two pods may write to one volume.
	ReasonProofRefuted = "ProofRefuted"

	// On a blocked incident: Holdfast has no working way to power the node off.
	ReasonNoMethod = "NoFencingMethod"

	// On a blocked incident: The fence device reads Off, but the node is running.
	ReasonDeviceContradicted = "DeviceContradicted"

	// On a blocked incident: Another machine has taken the Node's name.
	ReasonOtherMachine = "OtherMachine"

	// On a blocked incident: The machine seems to have booted again under the name of another Node.
	ReasonNodeRenamed = "NodeRenamed"

	// On a blocked incident: Nothing shows whether the node is alive.
	ReasonNotObservable = "NotObservable"

	// On a blocked incident: Another controller's finalizer keeps the old pods.
	ReasonForeignFinalizer = "ForeignFinalizer"

	// On a blocked incident: An app's settings forbid moving its pods.
	ReasonActionHold = "ActionHold"

	// On a blocked incident: The node was fenced, but has not rebooted.
	ReasonSameBoot = "SameBoot"

	// On a blocked incident: Holdfast cannot tell whether its fence has worked.
	ReasonUnsettledAttempt = "UnsettledAttempt"

	// On a blocked incident: Many nodes have stopped reporting at once, or the manager cannot read the API.
	ReasonBlind = "Blind"

	// On a blocked incident: The evidence is too weak to power the node off.
	ReasonLossNotConfirmed = "LossNotConfirmed"

	// On a blocked incident: The node has the only good replica of a guarded Longhorn volume, or the replicas cannot be read.
	ReasonWritesAtStake = "WritesAtStake"

	// On a blocked incident: The node is suspended or hibernates, and would write again when it wakes.
	ReasonAsleep = "Asleep"

	// On a blocked incident: The control plane needs the node.
	ReasonEtcdQuorum = "EtcdQuorum"

	// On a blocked incident: A volume is still attached to the lost node.
	ReasonStillAttached = "StillAttached"

	// On a blocked incident: A replacement pod does not start or does not serve.
	//
	// On a HostIncident, with Recovered=False: The node is back and the incident is `Closed`, but a replacement pod does not
	// serve yet. The message says why.
	ReasonNoSuccessor = "NoSuccessor"

	// On a blocked incident: The node is broken and does not recover by itself.
	ReasonHostNeedsRepair = "HostNeedsRepair"

	// On a blocked incident: The fenced node is not powered on again.
	ReasonHostStaysOff = "HostStaysOff"

	// On a blocked incident: Holdfast cannot withdraw its order to keep the node off.
	ReasonCleanUpFails = "CleanUpFails"

	// On a blocked incident: The node is still on its storage's blocklist.
	ReasonBanNotLifted = "BanNotLifted"

	// On a blocked incident: Holdfast has planned a step that cannot be undone, and its own second check, the permit, finds that
	// the evidence is not enough for that step. This is a defect of Holdfast.
	ReasonPermitRefused = "PermitRefused"

	// On a blocked incident: Ceph's blocklist is all that keeps the node's machine from writing, and its Node is gone,
	// or another machine has its name or its address.
	ReasonBanMustStay = "BanMustStay"
)
