// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

// Refusals lists all refusals: what is refused, and by which check.
func Refusals() []Refusal {
	out := []Refusal{
		// This check applies to every held pod, so `status.next` does not mention it.
		{What: IntentReschedule, By: CheckProofBeforeRelease},
		// These checks delay the Off command.
		//
		// **The evidence is incomplete.** This check also applies after a proof.
		{What: IntentFence, By: CheckNotAsked},
	}
	for _, group := range checkGroups {
		for _, name := range group.checks.names() {
			out = append(out, Refusal{What: group.what, By: name})
		}
	}
	return out
}

// checkGroups has all lists of checks, in the order in which they run. Here and in Refusals, a comment begins a table of
// docs/reference/names.md, and stands above that table.
var checkGroups = []struct {
	what   Intent
	checks interface{ names() []CheckName }
}{
	// **The node may come back by itself.** With `ShutdownAnnounced`, `CommonOutage`, `SuccessorRefused`, `NoOtherHost` and
	// `Drained`, the node gets time to come back: `awaitRebootSeconds` of its FencingProfile, by default ten minutes. See
	// docs/concepts/fencing.md#a-node-that-gets-time-to-come-back. That wait ends early in three cases:
	//
	//   - The node's fence device has read Off for 30 s.
	//   - The machine no longer exists.
	//   - The controller that owns the machine, such as Karpenter, is removing the machine. See
	//     docs/guides/clouds.md#controllers-that-own-machines.
	{IntentFence, &duringMaintenance},
	{IntentFence, &duringReboot},
	// **The evidence is not enough to call the node lost.**
	{IntentFence, &whileRenamed},
	{IntentFence, &beforeFence},
	{IntentFence, &beforeSilentFence},
	// **The node still runs, and its apps ask for a fence** with `whenNotServing: Fence` or `whenPodCannotEnd: Fence`.
	{IntentFence, &repairGrace},
	{IntentFence, &beforeStuckFence},
	{IntentFence, &beforeLivingFence},
	// **The node is to be fenced, but a setting or a safeguard stops the Off command.** The checks `ModePaused`,
	// `ActionHold` and `ModeShadow` let a single app prevent the fence of a node. These three checks are skipped if the
	// node is off already and another app wants its pods moved. The Off command then stops no running pod.
	//
	// If two Off commands in a row have failed on one fence device, Holdfast waits for `settleSeconds` of that device's
	// method in the FencingProfile before it tries that device again.
	{IntentFence, &beforeOff},
	{IntentFence, &beforeLosingWrites},
	{IntentFence, &aroundReboot},
	{IntentFence, &beforeOffByMethod},
	{IntentFence, &beforeEviction},
	// These checks keep a pod on its node although there is a proof. Holdfast runs them for each pod, with the settings
	// of the pod's own app.
	{IntentRelease, &byOwnSettings},
	{IntentRelease, &byFiles},
	{IntentRelease, &byProof},
	{IntentRelease, &byFinalizer},
	{IntentRelease, &byRestorePoint},
	// This check sets the pace at which the pods of a full node are released.
	{IntentRelease, &beforeMoreReleases},
	// These checks keep the incident open, and Holdfast's taints on the Node, although the node seems to be back. For
	// what to do, see docs/runbooks/return.md.
	{IntentReturn, &beforeReturn},
	// This check keeps an incident from moving to the step `Recovering`.
	{IntentRecover, &beforeRecovering},
	// This check keeps an incident from moving to the step `Resolved`.
	{IntentResolve, &beforeResolved},
	// This check keeps an incident from moving to the step `Retired`, although the node will not return.
	{IntentRetire, &beforeRetired},
	// These checks delay the restart of a kubelet. An app allows such restarts with
	// `onKubeletFailure.repair: RestartKubelet`. See docs/guides/witness-agents.md#restarting-the-kubelet.
	{IntentRepair, &beforeRepair},
	// After the release of the pods, Holdfast powers a fenced node on again. These checks keep the node off. For these
	// checks `status.next` gives the reason without the check's name, so compare the message with the meanings in the
	// table. See docs/concepts/fencing.md#power-back.
	{IntentSwitchOn, &beforeSwitchOn},
}
