// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

// Conditions of a GuardedStatefulApp that are True when all is well. All conditions of an app are set from the start,
// and are Unknown until their state is known.
const (
	// On an app: True if Holdfast can guard the workload. See docs/workloads/guard.md#accepted-workloads.
	ConditionAccepted = "Accepted"

	// On an app: True if the API server would refuse to remove a held pod. While `Accepted` is False, `Protected` is
	// False with the same reason.
	ConditionProtected = "Protected"

	// On an app: True if all pods pass their probes.
	ConditionApplicationHealthy = "ApplicationHealthy"

	// On an app: True if every node of the app could be fenced now. If the fence device of one of the app's nodes is
	// not ready, the reason is the one that the FencingProfile gives for that node.
	//
	// On a FencingProfile: True if every selected node could be fenced now.
	ConditionFencingReady = "FencingReady"

	// On an app: True if the app has no findings. The condition is only a warning, and does not affect `Ready`.
	ConditionPostureClean = "PostureClean"

	// On an app: True if Holdfast would notice that one of the nodes hangs. While the condition is False, Holdfast
	// might hold the pods of a hanging node and never fence the node. The condition is only a warning, and does not
	// affect `Ready`. See docs/concepts/overview.md#when-silence-counts.
	//
	// On a FencingProfile: True if the manager reaches the kubelet's port 10250 on the selected nodes. Otherwise
	// Holdfast might fence too late or not at all.
	ConditionObservable = "Observable"

	// On an app: The condition sums up the others, and is the one for tools such as Flux to wait for. It is True if the
	// app is not affected by an incident, and the conditions that its mode needs are True. The modes `Enforce` and
	// `Paused` need `Accepted`, `Protected`, `ApplicationHealthy` and `FencingReady`. The mode `Shadow` needs
	// `Accepted`, `Protected` and `ApplicationHealthy`. The mode `Observe` needs `Accepted` and `ApplicationHealthy`.
	// If the workload is scaled to zero, the app needs neither `ApplicationHealthy` nor `FencingReady`.
	//
	// On a FencingProfile: True if `FencingReady` is True. The other conditions do not affect `Ready`.
	//
	// On the GuardConfig: The condition has the same status and reason as `PoliciesEffective`, unless it is False with
	// the reason `BudgetUnknown`.
	ConditionReady = "Ready"
)

// Conditions of a GuardedStatefulApp that are True when something is wrong.
const (
	// On an app: True if a pod or a volume is held. The reason is normally the verdict on its node, such as `KubeletDown`.
	//
	// Remedy: Follow the runbook for held pods. See docs/runbooks/held.md.
	ConditionHeld = "Held"

	// On an app: True if the app waits for its workload, or if Holdfast retries an operation that has failed.
	ConditionReconciling = "Reconciling"

	// On an app: True if the app is not accepted, for any reason other than a missing workload.
	//
	// On a HostIncident: True if the current step takes longer than its bound.
	ConditionStalled = "Stalled"

	// On an app: True if another app guards the same workload.
	//
	// On a FencingProfile: True if another profile selects one of its nodes too, so that neither fences that node.
	ConditionConflicted = "Conflicted"

	// On an app: True if an incident waits for a person to approve the fence.
	ConditionApprovalRequired = "ApprovalRequired"

	// On an app: True if an incident waits because the fence budget is used up.
	ConditionBudgetExhausted = "BudgetExhausted"
)

// Conditions of a HostIncident; it has ConditionStalled as well. The first four turn True one after the other as a lost
// node's incident advances. The others are True when something is wrong.
const (
	// On a HostIncident: True if there is a proof that the node can no longer write. The reason names the proof.
	ConditionProofEstablished = "ProofEstablished"

	// On a HostIncident: True if Holdfast has deleted all held pods after the proof.
	ConditionReleased = "Released"

	// On a HostIncident: True if the applications serve again after the release.
	ConditionRecovered = "Recovered"

	// On a HostIncident: True if the node is back, and the incident is `Closed`.
	ConditionReturnCleared = "ReturnCleared"

	// On a HostIncident: True if Holdfast needs a person.
	//
	// Remedy: Take one of the steps in `status.steps`. The runbook explains the reasons. See docs/runbooks/blocked.md.
	//
	// On an app: True if the app waits for an incident that needs a person. The reason is that of the incident.
	ConditionBlocked = "Blocked"

	// On a HostIncident: True if the node has shown a sign of life after the proof.
	ConditionProofRefuted = "ProofRefuted"
)

// Conditions of other kinds.
const (
	// On a FencingProfile: True if the selected nodes would announce a shutdown. Otherwise Holdfast might fence a node
	// that only reboots. The condition does not affect `Ready`.
	ConditionShutdownsAnnounced = "ShutdownsAnnounced"

	// On the GuardConfig: True if the admission policies refused all forbidden requests in the last test.
	ConditionPoliciesEffective = "PoliciesEffective"

	// On the GuardConfig: True if all API servers have MutatingAdmissionPolicy, as they do from Kubernetes 1.36 on. Only
	// then can Holdfast make every new pod wait for a guarded volume. The condition does not affect `Ready`.
	ConditionMutatingPolicies = "MutatingPolicies"

	// On the GuardConfig: True if a witness agent runs and answers on every node. The condition does not
	// affect `Ready`.
	ConditionWitnessesReady = "WitnessesReady"

	// On the GuardConfig: True unless too many closed incidents are kept. The condition does not affect `Ready`.
	ConditionHistoryFits = "HistoryFits"

	// On a pod: True if Holdfast has admitted the pod through the scheduling gate. While the condition is False, its
	// message says what the pod waits for.
	//
	// Implementation: The name is kept for compatibility.
	ConditionLetIn = "guard.holdfast.dev/LetIn"

	// On a pod: True if the pod is a copy of a guarded workload to which it does not belong. The message is the namespace and
	// the name of that workload's app. The pod keeps the condition, so it stays a copy when the workload changes.
	ConditionCopyOf = "guard.holdfast.dev/CopyOf"
)
