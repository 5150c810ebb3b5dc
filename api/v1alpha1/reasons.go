// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

// Reasons that several kinds have. A reason that depends on the verdict is the verdict's own name.
//
// The comments on all conditions and reasons go into docs/reference/names.md. Each meaning of a name begins with the
// place where the name has that meaning. hack/reference/names_text.go describes the form.
const (
	// On an app, with FencingReady=False: Holdfast has not yet read the power state from one of the fence devices.
	// While no pod is scheduled, the condition is Unknown with this reason.
	//
	// On an app, with Observable=Unknown: The probes or the kubelets' ports have no result yet.
	//
	// On an app, with Held=True: A pod is held, and there is no verdict on its node yet.
	//
	// On an app, with Reconciling=True: An operation of Holdfast for this app has failed, and Holdfast retries it. The
	// message has the error.
	//
	// On a HostRemediation, with Succeeded=Unknown: The node has guarded pods, so Holdfast is responsible for it.
	// Holdfast has found no failure yet.
	ReasonPending = "Pending"

	// On an app, with Protected=True: The API server would refuse to remove a held pod.
	//
	// On the GuardConfig, with PoliciesEffective=True: In the last test, the API server refused every request that it
	// must refuse.
	ReasonPoliciesEffective = "PoliciesEffective"

	// On an app, with Protected=False: The manager regularly tests that the API server enforces Holdfast's admission
	// policies, and that test has not passed. Before the first test, the condition is Unknown.
	//
	// Remedy: The cause affects all apps. Look up the reason of the GuardConfig's condition `PoliciesEffective`. See
	// docs/concepts/hold.md#installation-and-test-of-the-policies.
	//
	// On the GuardConfig, with PoliciesEffective=False: The API server allowed a request that it must refuse. The
	// message names the request.
	//
	// Remedy: Wait a moment: the manager repairs the policies, and repeats the test every 5 s. If the reason stays,
	// check whether a person or a tool keeps editing the policies.
	ReasonPoliciesNotProven = "PoliciesNotProven"

	// On an app, with FencingReady=True: Every node of the app could be fenced now.
	//
	// On a FencingProfile, with FencingReady=True: Every selected node could be fenced now.
	ReasonHostsReady = "HostsReady"

	// On an app, with Observable=True: Holdfast would notice if one of the nodes hung.
	//
	// On a FencingProfile, with Observable=True: The manager reaches the kubelet's port 10250 on the selected nodes.
	ReasonSourcesHeard = "SourcesHeard"

	// On an app, with Observable=False: The manager cannot reach the kubelet's port 10250 on some nodes, and witness
	// agents are not enabled.
	//
	// Remedy: Open port 10250 of the nodes to the manager, or enable witness agents with `spec.witness.enabled` of the
	// GuardConfig.
	//
	// On a FencingProfile, with Observable=False: The manager cannot reach port 10250 on some nodes. If such a node
	// hangs, Holdfast might hold its pods and never fence the node.
	//
	// Remedy: Open port 10250 of the nodes to the manager. See docs/concepts/overview.md#when-silence-counts.
	ReasonPortsUnheard = "PortsUnheard"

	// On an app, with Observable=False: Other Nodes list every address of a node that runs a pod of the app.
	// One of them may answer in that node's place, so Holdfast may take a dead node for a living one, and hold its pods.
	//
	// Remedy: Give each Node an `InternalIP` of its own, for example with the kubelet's flag `--node-ip`. See
	// docs/concepts/overview.md#whose-answer-it-is.
	ReasonNodeAddressShared = "NodeAddressShared"

	// On a FencingProfile, with Ready=True: `FencingReady` is True. The other conditions do not affect `Ready`.
	//
	// On an app, with Ready=True: The app is not affected by an incident, and the conditions that its mode needs are
	// True.
	ReasonAllWell = "AllWell"

	// On a FencingProfile, with Ready=False: `FencingReady` is False.
	//
	// On an app, with Ready=False: The app is affected by an incident, or a condition that its mode needs is not True.
	//
	// Remedy: The message gives the cause. Look up the reason of the condition that it names.
	ReasonNotAllWell = "NotAllWell"

	// On an app, with ApprovalRequired=True: An incident waits for a person to approve the fence.
	//
	// Remedy: Look at the node, and then approve the fence. See docs/runbooks/blocked.md#awaitingapproval.
	//
	// On a blocked incident: Holdfast needs your approval to power the node off.
	ReasonAwaitingApproval = "AwaitingApproval"

	// On a FencingProfile, with Conflicted=False: No other profile selects these nodes.
	//
	// On an app, with ApprovalRequired=False or Conflicted=False or Reconciling=False or Stalled=False: What the
	// condition warns of is not the case.
	ReasonNoneNeeded = "NoneNeeded"

	// On an app, with BudgetExhausted=True: An incident waits because the fence budget is used up.
	//
	// Remedy: Find out why so many nodes are lost. Then raise `fenceBudget.count` of the GuardConfig, or wait. See
	// docs/guides/settings.md#the-fence-budget.
	//
	// On a blocked incident: Holdfast has powered off as many nodes as its limit allows.
	ReasonBudgetSpent = "BudgetSpent"

	// On a ready method: The device answers and belongs to the node, but its driver warns of something that makes a
	// fence less safe or less sure. The message has the warning and its remedy. Holdfast uses the device all the same,
	// and the apps on the node get a finding of the same name.
	//
	// As a finding: The driver of a fence device warns for one of the app's nodes, for example that a Proxmox token may
	// not ask for quorum.
	//
	// Remedy: The message has the remedy, which is up to whoever owns the FencingProfile. See
	// docs/guides/vsphere-proxmox.md#quorum.
	ReasonDeviceWarning = "DeviceWarning"

	// On a HostIncident, with Released=True: Holdfast has deleted all held pods, so that they can start elsewhere.
	//
	// On a HostRemediation, with Succeeded=True: The node is proven lost, and Holdfast has released its guarded pods to
	// start elsewhere.
	ReasonPodsReleased = "PodsReleased"

	// On an app, with Held=True: The incident is over, but the pod stays held because the app is `Paused`.
	//
	// Remedy: Change `spec.mode` to end the hold.
	//
	// On a blocked incident: An app on the node is paused or in shadow mode.
	ReasonModeNotEnforce = "ModeNotEnforce"

	// On an app, with Protected=False: Holdfast cannot list the app's claims in its Namespace, or cannot label one of
	// its objects. The message has the API server's answer.
	//
	// Remedy: Repair the webhook, or exempt the ServiceAccount `holdfast-manager` from the webhook or policy that
	// refuses the write. See docs/guides/policy-engines.md.
	//
	// On an app, with FencingReady=False: A refused write would stop the failover.
	//
	// Remedy: Follow the remedy in the app's finding `WriteRefused` or `WebhookOnOneHost`. See
	// docs/guides/policy-engines.md#what-a-refusal-does-to-a-failover.
	//
	// As a finding: A write that a failover needs is refused: a webhook or policy denies the write, a mutation undoes
	// the write or makes it invalid, a webhook has failed twice in a row, or the manager lacks a permission. The alert
	// `HoldfastDryRunsRefused` follows.
	//
	// Remedy: Repair the webhook, exempt the ServiceAccount `holdfast-manager` from the webhook or policy that the
	// message names, or grant the permission. See docs/guides/policy-engines.md.
	//
	// On a blocked incident: A webhook or a policy refuses a write of Holdfast.
	ReasonWriteRefused = "WriteRefused"

	// On an app, with FencingReady=False: The Node of one of the pods does not exist.
	//
	// Remedy: Let the machine register again, or create a Node of that name by hand.
	//
	// On a HostRemediation, with Succeeded=False: The Node does not exist. The next remediator starts at once.
	//
	// On a blocked incident: The Node was deleted during the incident.
	ReasonNodeMissing = "NodeMissing"

	// On an app, with FencingReady=False: The only usable way to fence a node is to detach its volumes, and
	// `minimumProof` does not accept that as proof.
	//
	// Remedy: Set `onHostLoss.minimumProof: Detached` in the app, or use a fence device. See docs/guides/without-device.md#detaching-as-a-fence.
	//
	// On a misconfigured method: The method detaches volumes, but the profile does not accept that as proof.
	//
	// Remedy: Set `minimumProof: Detached`.
	ReasonProofNotAccepted = "ProofNotAccepted"
)

// Reasons that only a pod or only a HostRemediation has.
const (
	// On a pod, with guard.holdfast.dev/LetIn=False: The pod waits for a volume. The message names the pod that is in
	// the way.
	//
	// Remedy: Wait. Holdfast admits the pod once no pod on another node may still write to the claim. See
	// docs/workloads/shared-volumes.md.
	ReasonWaiting = "Waiting"

	// On a pod, with guard.holdfast.dev/LetIn=False: The pod would run the same program on the same files as the pod that
	// the message names.
	//
	// Remedy: Scale the workload back, or delete the copy. If the program is made for sharing its files, annotate the app with
	// `guard.holdfast.dev/allow-copies=true`. See docs/workloads/shared-volumes.md#a-copy-waits.
	ReasonCopy = "Copy"

	// On a pod, with guard.holdfast.dev/LetIn=True: Holdfast has admitted the pod, which means that it has removed the
	// scheduling gate.
	//
	// Implementation: The name is kept for compatibility.
	ReasonLetIn = "LetIn"

	// On a HostRemediation, with Succeeded=False: The NodeHealthCheck no longer waits for Holdfast. Holdfast still
	// protects the guarded pods.
	ReasonTimedOut = "TimedOut"

	// On a HostRemediation, with Succeeded=False: The node has no guarded pod. The next remediator starts at once.
	ReasonNothingGuarded = "NothingGuarded"
)
