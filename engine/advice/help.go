// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// This file has the advice for the states that only a person can end.

// helpWith returns the advice for the plan's obstacle. It is zero without one.
func helpWith(f *facts, o plan.Obstacle) block {
	node := f.seen.Host.Node
	switch o.Kind {
	case plan.NodeMissing:
		return helpWithMissingNode(f)
	case plan.NotObservable:
		return helpWithUnobservable(f)
	case plan.OtherMachine:
		return helpWithOtherMachine(f)
	case plan.DeviceContradicted:
		return blocked(BlockDeviceContradicted, node+" shows life, although its fence device reads Off", reboot, repairDevice)
	case plan.NodeRenamed:
		return helpWithRenaming(f)
	case plan.OtherHostAbsent:
		return helpWithAbsent(f)
	case plan.Asleep:
		return helpWithSleep(f)
	case plan.LastReplica:
		return helpWithLastReplica(f, BlockWritesAtStake)
	case plan.ActionHold:
		return helpWithHold(f)
	case plan.AwaitingApproval:
		return helpWithApproval(f.ofMethodNamed(o.Method))
	case plan.BudgetSpent:
		return helpWithBudget(f.ofMethodNamed(o.Method))
	case plan.NoMethod:
		return helpWithMethods(f)
	case plan.UnsettledAttempt:
		return helpWithAttempt(f)
	case plan.ForeignFinalizer:
		return blocked(BlockForeignFinalizer, "pods of "+node+" are deleted, and kept by finalizers that are not Holdfast's",
			do(DoRemoveFinalizer, "Find out who set the finalizers, and have their owner or an administrator remove them."))
	case plan.UndeletablePods:
		return blocked(BlockWriteRefused, "the pods that could not be deleted stay until "+node+" has booted",
			do(DoBoot, "If the node does not boot by itself, repair it and boot it."))
	case plan.CommandedBootRuns:
		return blocked(BlockSameBoot, node+" runs on in the boot that was commanded off", rebootOldBoot)
	case plan.CutOffBootRuns:
		if f.seen.Journal.Proof.ByBan() {
			return blocked(BlockSameBoot, node+" runs on in the boot that is on Ceph's blocklist", rebootOldBoot)
		}
		return blocked(BlockSameBoot, node+" runs on in the boot from which its volumes were detached", rebootOldBoot)
	case plan.BoundPodAwaitsBoot:
		return blocked(BlockSameBoot, node+" was fenced by its storage, and "+f.awaitsBoot(), rebootOldBoot, f.attest())
	case plan.BanMustStay:
		return helpWithLastingBan(f)
	case plan.BanNotLifted:
		return blocked(BlockBanNotLifted, describeBan(f.banOf(o.Ban))+f.keptAway(), f.repairStorage(repairCSIAddons))
	case plan.NoObstacle:
	}
	return block{}
}

// withReboot adds what has become of the reboot that takes the place of an Off command.
func withReboot(f *facts, b block) block {
	switch last := f.seen.Journal.Reboot; f.todo.Obstacle.Reboot {
	case plan.RebootedInEarlierIncident:
		return b.and(fmt.Sprintf("Holdfast has rebooted the node less than %.0f hours ago, in incident %s, and does not do so again",
			evidence.RepeatedFenceWindow.Hours(), last.Earlier))
	case plan.RebootedInVain:
		return b.and("The node has not come back from its reboot by " + last.Method)
	case plan.RebootFailed:
		return b.and("The reboot by " + last.Method + " has failed, and is tried again: " + quote(last.Message))
	default:
		return b
	}
}

func helpWithMissingNode(f *facts) block {
	return blocked(BlockNodeMissing, "the Node "+f.seen.Host.Node+" was deleted, and its machine may still write",
		do(DoBoot, "If the machine exists, restart its kubelet or boot it, so that it registers again."),
		do(DoCreateNode, "If it is dead, have an administrator create the Node again, and give it the labels that its FencingProfile selects. "+
			"Then come back here for the next step.").onlyIf(!f.showsLife()))
}

// LivesAfterProof follows the name of a node whose proof is refuted.
const LivesAfterProof = " was declared dead, but has shown life since, and may still write"

// helpWithRefutation comes before all other advice, because data is at risk. needsPerson is false while Holdfast fences the host again.
func helpWithRefutation(f *facts, needsPerson bool) block {
	b := blocked(BlockProofRefuted, f.seen.Host.Node+LivesAfterProof,
		do(DoBoot, "Reboot the node now, or power it off until you can boot it."), do(DoCheck, "Then have the data on its volumes checked."),
		repairDevice.onlyIf(len(f.seen.Journal.Distrusted) > 0 && len(f.seen.Power) > 0))
	if !needsPerson {
		b.reason = ""
		b.situation += ". Holdfast tries to fence it again"
	}
	return b
}

// offIgnoredFor is how long a device may read Off without a fence before a person is asked.
const offIgnoredFor = 3 * time.Minute

// helpWithIgnoredOff is for a device whose readings are too far apart to outweigh refused connections. The verdict then changes with
// each gap, so that no step lasts for long enough to stall.
func helpWithIgnoredOff(f *facts, otherwise block) block {
	r, _ := f.todo.RefusalOf(plan.IntentFence)
	deliberate := slices.Contains(endingRefusals, r.By) && r.By != plan.CheckConfirmAfter || r.By.AwaitsReboot() || r.By == plan.WritesAtStake
	if !f.seen.Journal.Open() || f.FenceUnderway() || deliberate || f.seen.InMaintenance() || !f.LeaseLate() || f.todo.LastAction().Kind.Irreversible() {
		return otherwise
	}
	for _, device := range f.seen.Power {
		off := f.seen.OffReport(device)
		if off.First != 0 && !off.Ended && off.OutlivedBy == "" && f.seen.At.Sub(max(off.First, device.LastOn)) >= offIgnoredFor {
			return blocked(BlockLossNotConfirmed, f.state()+". Its fence device has read Off for minutes, but not often enough to outweigh the connections that are refused",
				do(DoBoot, "Switch the node on. Its pods restart there."), repairDevice,
				do(DoRepairNetwork, "If a firewall rejects connections to dead nodes, let it drop them."))
		}
	}
	return otherwise
}

// helpWithAbsent is for a host whose silence counts only once another host reports again.
func helpWithAbsent(f *facts) block {
	absent := strings.Join(f.seen.Cluster.Absent, " or ")
	switchOn := do(DoRepairCluster, "Switch "+absent+" on, or repair its connection to the API server.")
	if f.found.Class == verdict.Blind {
		b := helpWithBlindness(f)
		b.remedies = slices.Concat(switchOn, b.remedies[1:])
		return b
	}
	return blocked(BlockLossNotConfirmed, f.state()+", and no third node reports, so the manager itself may be cut off"+f.whyNoProof(),
		switchOn, f.bringBack(), f.giveUp())
}

// helpWithBoundPods is for a host that is proven off, and has to start some pods itself.
func helpWithBoundPods(f *facts) block {
	b := blocked(BlockHostNeedsRepair, f.seen.Host.Node+" is fenced, and "+f.awaitsBoot(),
		do(DoBoot, "Unless the node is booting, switch it on, and repair it if need be."), f.attest())
	b.passing = plan.PowerOwed(f.seen.Journal) // Holdfast switches on only what it has switched off
	return b
}

func (f *facts) awaitsBoot() string {
	var pods []string
	for _, w := range f.Bound() {
		pods = append(pods, nameOf(w))
	}
	return subjectOf(pods, "has its", "have their") + " files in a hostPath volume there"
}

func helpWithSleep(f *facts) block {
	cutPower := do(DoPowerOff, "If it cannot be woken, cut its power. Then come back here for the step that moves its pods.")
	return blocked(BlockAsleep, f.seen.Host.Node+" sleeps, and its pods write again when it wakes"+f.whyNoProof(),
		do(DoBoot, "Wake the node, or switch it on. Its pods go on there."), cutPower.onlyIf(f.readingOn() != ""), f.attest())
}

func helpWithHold(f *facts) block {
	return blocked(BlockActionHold, f.state()+", and its pods stay because onHostLoss.action is Hold", f.bringBack(), allowMigration)
}

func helpWithApproval(f methodFacts) block {
	cost := "stops all its pods"
	if f.device.Detaches {
		cost = "takes its volumes away"
	}
	return blocked(BlockAwaitingApproval, f.state()+", and its fence needs approval",
		do(DoApprove, "Approve the fence with the command in the incident's status.steps, if you accept that it "+cost+"."), f.bringBack())
}

func helpWithBudget(f methodFacts) block {
	byHand := do(DoPowerOff, "Look for a common cause. If this node is dead, power it off by hand, and its pods move.")
	raise := doFor(DoRaiseBudget, "If more nodes may be fenced, have an administrator raise fenceBudget.count of the GuardConfig.", strconv.Itoa(f.budget.Used+1))
	return blocked(BlockBudgetSpent, fmt.Sprintf("%s, and the fence budget is spent (%d of %d nodes)", f.state(), f.budget.Used, f.budget.Max),
		byHand.onlyIf(!f.device.Detaches), f.bringBack(), raise)
}

func helpWithOtherMachine(f *facts) block {
	situation := "the Node " + f.seen.Host.Node + " does not name the machine that has failed, which may still write"
	return blocked(BlockOtherMachine, situation+f.whyNoProof(), do(DoBoot, "If that machine exists, boot it alone under this name, so that it registers again."),
		f.leaveProfile(), f.attest())
}

func helpWithUnobservable(f *facts) block {
	cause := "For the next time, open port 10250 or a probe's port to the manager, or enable agents (spec.witness.enabled of the GuardConfig)."
	switch {
	case f.seen.Cluster.ObserverCameLate:
		cause = "The manager has started on its node only after this one stopped reporting, so no setting has to change."
	case f.seen.Heir() != "":
		cause = "For the next time, give the node an InternalIP that never moves, or let the manager probe a pod that has an address of its own."
	}
	return blocked(BlockNotObservable, f.seen.Host.Node+" does not report and may still write, and nothing shows whether it lives"+f.whyNoProof(),
		do(DoRestartKubelet, "If the node runs, restart its kubelet."), f.bringBack(), f.giveUp(), do(DoCheck, cause))
}

// helpWithMethods says why the candidates, if there are any, do not fence the host.
func helpWithMethods(f *facts) block {
	switch {
	case len(f.seen.Power) == 0 && f.seen.NoMethodReason != "":
		return blocked(BlockNoMethod, f.state()+", and no FencingProfile can be used for it: "+f.seen.NoMethodReason+f.whyNoProof(), f.bringBack(),
			do(DoCorrectProfile, "Have an administrator correct the FencingProfiles, and the pods move."))
	case len(f.seen.Power) == 0:
		return blocked(BlockNoMethod, f.state()+", and no FencingProfile selects it"+f.whyNoProof(), f.bringBack(), f.giveUp(),
			do(DoCorrectProfile, "If it has a fence device, have an administrator add a FencingProfile for it, and the pods move."))
	default:
		return helpWithUnusable(f, f.Methods(plan.MethodFacts.IsCandidate))
	}
}

// helpWithUnusable is for a host that has fencing methods, and none that works.
func helpWithUnusable(f *facts, candidates []evidence.Power) block {
	var causes []string
	unusable := f.Methods(func(m plan.MethodFacts) bool {
		_, refused := f.refusalBy(m.Device.Method)
		return !m.IsCandidate() || refused && len(candidates) == 0
	})
	// A device explains more than a method that only stands in for it.
	device := slices.IndexFunc(unusable, func(p evidence.Power) bool { return !p.Detaches })
	if len(unusable) > 0 {
		causes = append(causes, methodFacts{f, unusable[max(0, device)]}.describeFault())
	}
	if len(candidates) > 0 {
		causes = append(causes, "no usable method cuts "+evidence.UncutVolume(f.seen.Unreleased(), candidates))
	}
	situation := f.state() + ", and cannot be fenced (" + strings.Join(causes, "; ") + ")" + f.whyNoProof()
	if f.AnyMethod(plan.MethodFacts.OnlyErases) {
		return blocked(BlockNoMethod, situation, do(DoBoot, "Reboot the node at its provider, which keeps its disks."),
			do(DoTerminate, "If you can do without the data on those disks, terminate the instance."))
	}
	repair, back, away := repairDevice.onlyIf(device >= 0), f.bringBack(), f.giveUp()
	if len(away) > 0 && away[0].Kind == DoAttest { // the device may be as dead as its machine
		return blocked(BlockNoMethod, situation, back[:1], away, back[1:], repair)
	}
	return blocked(BlockNoMethod, situation, repair, back, away, f.leaveProfile())
}

// describeFault is whyUnusable with the device's own words, if it has refused.
func (f methodFacts) describeFault() string {
	if answer, refused := f.refusalBy(f.device.Method); refused && !f.Devices.CannotBeRead(f.device.Method) {
		return strings.TrimSuffix(f.device.Method+" did not take the Off command: "+quote(answer), ": ")
	}
	return f.whyUnusable()
}

// helpWithAttempt tells a human what to do about an attempt that no reading will settle.
func helpWithAttempt(f *facts) block {
	a, _ := f.Attempts.FirstUnsettled()
	cause, first := whyUnread(f, a.Method)
	return blocked(BlockUnsettledAttempt, f.stateAnd("the effect of the fence is not known: "+cause)+f.whyNoProof(), first, f.attest())
}

// whyUnread says why the device of a commanded method cannot be read, and what to do about it.
func whyUnread(f *facts, method string) (string, remedies) {
	seen := &f.seen
	for _, device := range seen.Power {
		switch detaching := slices.IndexFunc(seen.Attachments, evidence.Attachment.BeingDetached); {
		case device.Method != method:
		case device.Blocklists && slices.ContainsFunc(seen.FenceBans(), plan.IsPending):
			return device.UnreadReason + f.keptAway(), slices.Concat(rebootBeforeBan(f), f.repairStorage(repairCSIAddons))
		case device.Detaches && !device.Blocklists && detaching >= 0:
			return device.UnreadReason + f.keptAway(), f.repairStorage(repairDriver(seen.Attachments[detaching].Name))
		case device.Detaches && seen.SameBoot() && f.KubeletHealthy():
			return device.UnreadReason, rebootOldBoot
		case device.Detaches:
			return device.UnreadReason, f.bringBack()
		case device.UnreadReason != "" && device.State == evidence.PowerUnread:
			return method + " cannot be read: " + quote(device.UnreadReason), repairDevice
		default:
			return method + " cannot be read", repairDevice
		}
	}
	putBack := do(DoCorrectProfile, "Have an administrator put the node and its device back into one FencingProfile. The incident's status.attempts has the name and the address.")
	switch {
	case seen.NoMethodReason != "":
		return seen.NoMethodReason, putBack
	case len(seen.Power) == 0:
		return "no FencingProfile selects this node any more", putBack
	default:
		return "the FencingProfile does not name " + method + " any more", putBack
	}
}

// keptAway names the daemons of the storage that Holdfast's taints keep from a node, as a sentence that follows another.
func (f *facts) keptAway() string {
	daemons := f.seen.Storage.KeptAway
	return reasonIf(len(daemons) > 0, ". The storage lacks "+strings.Join(daemons, ", ")+", which Holdfast's taints keep from a fenced node")
}

// whyNoProof says why an attestation or the provider's report does not count, as a sentence that follows another. It is empty without one.
func (f *facts) whyNoProof() string {
	for _, a := range f.seen.Attestations {
		ofEarlierIncident := !f.seen.IsThisBoot(a.BootID) && f.seen.At.Sub(a.FirstSeen) > f.seen.Journal.OpenFor-quietFor
		if f.found.MissingOf == a.Source() && !ofEarlierIncident {
			return ". No proof follows from " + f.found.MissingForProof
		}
	}
	return reasonIf(f.providerReports(), ". Also, "+f.found.MissingForProof)
}

func (f *facts) providerReports() bool {
	return f.found.MissingOf.Name == evidence.MethodProvider
}
