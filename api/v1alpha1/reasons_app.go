// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

// Reasons that only the conditions of a GuardedStatefulApp have.
const (
	// On an app, with Accepted=True: Holdfast can guard the workload.
	ReasonAccepted = "Accepted"

	// On an app, with Accepted=False: The StatefulSet or Deployment does not exist. For `podSelector` or the resource
	// of an operator, there is no pod with a claim.
	//
	// Remedy: Create the workload, or correct `workloadRef` or `podSelector`.
	//
	// On an app, with Reconciling=True: The app waits for its workload to appear.
	ReasonWorkloadMissing = "WorkloadMissing"

	// On an app, with Accepted=False: Another app guards the workload, or one of its pods. Holdfast accepts the older
	// of the two apps. An app in mode `Observe`, however, gives way to an app in another mode, and an app of a rule to one
	// that somebody has written.
	//
	// Remedy: Delete one of the two apps.
	//
	// On an app, with Conflicted=True: Another app guards the same workload.
	//
	// Remedy: Delete one of the two apps.
	ReasonWorkloadTaken = "WorkloadTaken"

	// On an app, with Accepted=False: The workload uses no claim, or only claims that `excludeClaims` lists.
	//
	// Remedy: Take a claim out of `excludeClaims`, or delete the app: a workload without a claim has nothing to guard.
	ReasonNoVolumes = "NoVolumes"

	// On an app, with Accepted=False: The app or its workload has a problem that keeps Holdfast from guarding it.
	//
	// Remedy: Correct the problem that the message names. See docs/workloads/guard.md#accepted-workloads.
	//
	// On an app, with Stalled=True: The app is not accepted, for any reason other than a missing workload.
	//
	// Remedy: Look up the reason of the condition `Accepted`.
	ReasonPreflightFailed = "PreflightFailed"

	// On an app, with Protected=False: Some pods do not yet have the label `guard.holdfast.dev/app`, by which the
	// admission policies find them.
	//
	// Remedy: Wait a few seconds. If the reason stays, the condition's message has the API server's answer.
	ReasonPodsUnlabelled = "PodsUnlabelled"

	// On an app, with Protected=False: The controllers of kube-controller-manager all use one identity, so the
	// admission policies cannot tell them apart.
	//
	// Remedy: Start kube-controller-manager with `--use-service-account-credentials`, so that each of its controllers
	// has its own ServiceAccount.
	ReasonPartiallyProtected = "PartiallyProtected"

	// On an app, with ApplicationHealthy=True: All pods pass their probes.
	ReasonProbesPass = "ProbesPass"

	// On an app, with ApplicationHealthy=False: A pod fails its probes. The message has the error, and says what
	// Holdfast does about it.
	//
	// Remedy: Repair the application, or correct the probe. See docs/workloads/probes.md.
	ReasonProbesFail = "ProbesFail"

	// On an app, with ApplicationHealthy=False: A pod is missing or has never started. The message quotes Kubernetes, for
	// example `FailedCreate` or `ImagePullBackOff`.
	//
	// Remedy: Remove the cause that the message names. See docs/runbooks/blocked.md#nosuccessor.
	ReasonPodNotStarted = "PodNotStarted"

	// On an app, with ApplicationHealthy=Unknown: There is no pod, or a pod has not passed its probes since it started.
	//
	// Remedy: Wait until the pods have started. If the reason stays, the message has the error of the probe.
	ReasonNotProbed = "NotProbed"

	// On an app, with FencingReady=False: Another app on the node would prevent the fence.
	//
	// Remedy: Change the setting of the other app that the message names, or keep the two apps on different nodes. See
	// docs/workloads/failures.md#several-apps-on-one-node.
	ReasonNeighbour = "PreventedByNeighbour"

	// On an app, with Protected=False: The app is in mode `Observe`, which protects nothing.
	//
	// Remedy: Set `spec.mode` to `Enforce` to protect the volumes.
	ReasonModeObserve = "ModeObserve"

	// On an app, with FencingReady=False: No FencingProfile selects one of the app's nodes.
	//
	// Remedy: Add a FencingProfile, or correct the `nodeSelector` of one.
	ReasonNoProfile = "NoProfile"

	// On an app, with FencingReady=False: Two FencingProfiles select one of the app's nodes, so neither fences it.
	//
	// Remedy: Narrow the `nodeSelector` of one profile.
	ReasonProfileConflicted = "ProfileConflicted"

	// On an app, with Observable=False: A probe has never passed, so Holdfast ignores its failures.
	//
	// Remedy: Correct the probe, or let the manager reach the probe's port. The message has the error.
	ReasonProbesUnheard = "ProbesUnheard"

	// On an app, with Observable=False: The cluster has two nodes. Holdfast needs a third node to fence one that hangs
	// with its power on.
	//
	// Remedy: Add a third node.
	ReasonTooFewHosts = "TooFewHosts"

	// On an app, with PostureClean=True: The app has no findings.
	ReasonNoFindings = "NoFindings"

	// On an app, with PostureClean=False: The app has findings.
	//
	// Remedy: Read them in `status.findings`, or with `kubectl describe gsa`.
	ReasonFindings = "Findings"

	// On an app, with Held=False: No pod or volume of the app is held.
	ReasonNothingHeld = "NothingHeld"

	// On an app, with Held=True: A pod has ended, and its kubelet, which still reports, has not unmounted its volume. No other
	// node gets that volume.
	//
	// Remedy: Look for the failed unmount in the kubelet's log, or reboot the node. See
	// docs/concepts/hold.md#a-volume-that-stays-mounted.
	ReasonStillMounted = "StillMounted"

	// On an app, with BudgetExhausted=False: No incident of the app waits for the fence budget.
	ReasonWithinBudget = "WithinBudget"

	// On an app, with FencingReady=False: The only usable way to fence a node is to detach its volumes, and one of the
	// app's volumes cannot be detached in this way.
	//
	// Remedy: Do what the message says for that volume, or use a fence device.
	ReasonVolumeNotCovered = "VolumeNotCovered"
)
