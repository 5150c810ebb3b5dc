// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package advice tells people what a decision means: why an action is taken or refused, whether a person is needed, and what
// that person can do. It only reads the decision, and nothing that decides reads the advice.
package advice

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// This file chooses the advice, and has that for the states which may still end by themselves.

// For returns the advice for a decision.
func For(d *plan.Decision) Advice {
	f := factsOf(d)
	a := Advice{Failures: Failures(d), Stalled: stalled(f)}
	var b block
	if a.Stalled, b = advise(f, a.Stalled, a.Failures); b.remedies != nil {
		a.Outage, a.Serves = f.outage()
		a.Situation, a.NamesRemedy, a.Remedies = b.situation, b.namesRemedy, withoutSalvage(f, b.remedies)
	}
	a.Blocked = b.reason
	return a
}

// advise chooses among the advice. An incident that has made no progress for too long is blocked, with a remedy. So no state that
// needs a human is left without one, whichever check has led to it.
func advise(f *facts, stall string, failures []Failure) (string, block) {
	b := withReboot(f, helpWith(f, f.todo.Obstacle))
	lacksProof := b.reason == BlockNoMethod || b.reason == BlockNotObservable
	awaitsWatchdog := lacksProof && f.found.WatchdogProofAt != 0 && !f.found.ProofRefuted
	// Each new leader measures the wait anew, so changes of the leader could put the proof off for ever.
	putOff := f.seen.Journal.StepFor > 2*f.seen.AgentLease.ResetCertainAfter()
	if awaitsWatchdog && !putOff {
		stall, b = "", waiting(b.remedies) // it ends at a known time, and needs nobody
	}
	if reused := helpWithReusedAddress(f); reused.reason != "" && (b.reason == "" || b.reason == BlockBanMustStay) {
		b = reused
	}
	if b.remedies == nil && f.keepsBeingRefused() {
		b = helpWithUnusable(f, nil)
	}
	if b.remedies == nil && f.seen.Journal.Open() {
		b = remedy(f)
		overdue := stall != "" || staysOffUnasked(f)
		if !overdue || f.makesProgress() && !f.deletesInALoop() || f.waitsForWrite() {
			b = b.meanwhile(f)
		}
	}
	if b.reason == "" {
		b = helpWithIgnoredOff(f, b)
	}
	b = withTwin(f, b)
	switch failure := describeFailures(failures); {
	case failure == "":
	case b.reason == "" || !f.seen.Journal.Open(): // without an incident, the devices were not even asked
		b = blocked(BlockWriteRefused, failure, allowWrites)
	default:
		b.remedies = slices.Concat(b.remedies, do(DoAllowWrites, "Also, "+failure+". "+allowWrites[0].Text))
	}
	if refused := helpWithPermit(failures); refused.reason != "" {
		b = refused
	}
	if f.found.ProofRefuted {
		b = helpWithRefutation(f, b.reason != "")
	}
	return stall, b
}

// waiting is the advice for a state that ends by itself. The remedies end it sooner.
func waiting(sooner remedies) block { return block{remedies: slices.Concat(justWait, sooner)} }

// meanwhile returns the advice for a state that has not lasted for too long yet.
func (b block) meanwhile(f *facts) block {
	r, refused := f.todo.RefusalOf(plan.IntentFence, plan.IntentRepair)
	goesOn := refused && r.By != plan.CheckModePaused && r.By != plan.CheckModeShadow && r.By != plan.CheckEtcdQuorum
	switch {
	case b.reason == "":
		return b
	case goesOn && r.What == plan.IntentRepair:
		return block{remedies: b.remedies}
	case goesOn || f.todo.LastAction().Kind.Irreversible() || b.passing:
		return waiting(b.remedies)
	case refused:
		return block{remedies: b.remedies} // the refusal names its check
	default:
		b.reason = ""
		return b
	}
}

// keepsBeingRefused reports whether the only device that is tried has refused twice. Each retry would otherwise end the block.
func (f *facts) keepsBeingRefused() bool {
	if len(f.Attempts) < 2 || f.found.Class != verdict.Silent || f.found.LossStated() || f.seen.Journal.ProofRecorded {
		return false
	}
	method := f.Attempts[len(f.Attempts)-1].Method
	next := f.todo.LastAction()
	triesAnother := next.Kind.Irreversible() && next.Target != method
	_, refused := f.refusalBy(method)
	return refused && f.Attempts.Count(method, evidence.AttemptFailed) >= 2 && f.Devices.State(method) != evidence.PowerGone && !triesAnother
}

// waitsForWrite reports whether a failing write is what keeps the incident at its step. One to a pod that is only held does not.
func (f *facts) waitsForWrite() bool {
	return slices.ContainsFunc(f.todo.Failing, func(failure plan.Failure) bool {
		return !isOneOf(failure.WriteKey, plan.ArmHold, plan.HoldAttachment, plan.KeepServing, plan.StopServing, plan.PinEndpoint, plan.UnpinEndpoint,
			plan.AllowEviction, plan.RefuseEviction, plan.EvictPod, plan.KeepStoragePod)
	})
}

// makesProgress reports whether the plan ends the present step, or does something that will.
func (f *facts) makesProgress() bool {
	return slices.ContainsFunc(f.todo.Actions, func(a plan.Action) bool {
		decisive := a.Kind.Irreversible() && a.Kind != plan.SwitchOn && a.Kind != plan.EvictPod
		return a.Kind == plan.Advance || a.Kind == plan.Close || a.Kind == plan.Taint || decisive
	})
}

// staysOffUnasked reports whether the host stays off although an application waits for it, or although Holdfast switched
// it off and no setting asks to leave it so.
func staysOffUnasked(f *facts) bool {
	if _, refused := f.todo.RefusalOf(plan.IntentSwitchOn); !refused || f.seen.Journal.StepFor < plan.PowerBackWithin || f.seen.InMaintenance() {
		return false
	}
	if back := f.seen.Journal.PowerBack; back.Commands == 1 && back.Ago < plan.RetryOnAfter {
		return false
	}
	meantToStayOff := f.policy.StayOff || f.seen.Machine.Owner.Removes
	overdue := f.seen.Journal.Step == evidence.StepResolved && plan.PowerOwed(f.seen.Journal) && !meantToStayOff
	return appsNeedHost(&f.seen) || overdue
}

// endingRefusals end after a known time, or block the incident themselves.
var endingRefusals = []plan.CheckName{plan.CheckMaintenance, plan.CheckConfirmAfter, plan.CheckOffNotSettled, plan.CheckUnsettledAttempt, plan.CheckRepairFirst,
	plan.CheckDeviceReturned, plan.CheckRestorePoint, plan.CheckEarlierReleases, plan.CheckProofNotAccepted, plan.CheckMachineBeingDeleted, plan.MayBeBooting, plan.Rebooting}

// remedy returns the advice for an open incident that no check has blocked, with the reason that it gets if it makes no progress.
func remedy(f *facts) block {
	r, _ := f.todo.RefusalOf(plan.IntentFence, plan.IntentRelease, plan.IntentReturn, plan.IntentRecover, plan.IntentResolve, plan.IntentRetire)
	open, _ := f.Attempts.FirstUnsettled()
	switch {
	case r.By == plan.CheckUnsettledAttempt && f.Devices.Stopping(open.Method) && !open.Detach:
		return blocked(BlockUnsettledAttempt, f.state()+", and its machine is stopping", do(DoWait, "Wait, because the pods move when it has stopped."),
			do(DoTerminate, "If you can do without its own disks, destroy the machine at its provider. Check first that your volumes are not deleted with it."))
	case f.seen.InMaintenance() && !f.FenceUnderway() && !f.found.MachineGone && f.found.Class != verdict.Healthy:
		return blocked("", reasonIf(r.By != plan.CheckMaintenance, f.state()+", and is in maintenance"), do(DoWait, "Leave the node alone, because somebody may be working on it."),
			do(DoEndMaintenance, "If it will not come back, have an administrator end the maintenance."))
	case r.What != plan.IntentReturn && slices.Contains(endingRefusals, r.By), r.By == plan.CheckStillBanned, r.By == plan.CheckBannedByDriver:
		return waiting(nil)
	case !f.seen.Node.Read || !f.seen.Lease.Read || !f.seen.Listed:
		return blocked(BlockBlind, "the Node, its Lease or its pods cannot be read", repairManager,
			do(DoCheck, "If the manager's log says that the list of incidents is late, have an administrator lower spec.incidentRetention of the GuardConfig.")).mayPass()
	case r.By == plan.CheckModePaused || r.By == plan.CheckModeShadow:
		return blocked(BlockModeNotEnforce, f.state()+", and an app on it is in mode Paused or Shadow", enforce, f.bringBack())
	case r.By == plan.WritesAtStake:
		return helpWithWrites(f)
	case r.By == plan.CheckNotCleanedUp:
		return blocked(BlockCleanUpFails, f.because(r), repairDevice).mayPass()
	case r.By == plan.CheckEtcdQuorum:
		return blocked(BlockEtcdQuorum, f.state()+", and etcd would lose its quorum without it",
			do(DoRepairCluster, "Repair the other nodes of the control plane, and leave this one on until then."), f.bringBack()[:1].onlyIf(f.found.Class != verdict.Hung))
	case f.deletesInALoop():
		return blocked(BlockNoSuccessor, "pods come back to "+f.seen.Host.Node+", and Holdfast deletes each, because the node may still run", awaitedByPod).mayPass()
	case r.By == plan.CheckStillAttached:
		return helpWithAttached(f, r)
	case r.By == plan.CheckFilesOnNode:
		return helpWithBoundPods(f)
	case r.By == plan.CheckNotServingYet:
		return helpWithSuccessor(f, r)
	case f.found.Class == verdict.Lost:
		return helpWithLostHost(f)
	case f.found.Class == verdict.Blind:
		return helpWithBlindness(f).mayPass()
	case r.By.AwaitsReboot():
		return helpWithReboot(f, r)
	case f.found.Class == verdict.Silent || f.found.Class == verdict.Unknown:
		doubt := cmp.Or(reasonIf(r.By == plan.CheckUnknown, f.found.Findings[0].Because), f.because(r), "its fence device has not answered yet")
		return blocked(BlockLossNotConfirmed, f.state()+", and its loss is not confirmed: "+doubt, f.bringBack(), f.giveUp()).mayPass()
	default:
		return helpWithLivingHost(f)
	}
}

// helpWithReboot is for a host that gets time to come back. That wait is no stall.
func helpWithReboot(f *facts, r plan.Refusal) block {
	if r.By == plan.NoOtherHost || r.By == plan.SuccessorRefused {
		return blocked("", f.because(r)+" ("+string(r.By)+")", f.bringBack(), startSuccessor)
	}
	return blocked("", "", do(DoWait, "Let the node boot, and its pods restart there."), do(DoBoot, "If it does not come back, repair it and boot it."), f.giveUp())
}

func helpWithAttached(f *facts, r plan.Refusal) block {
	i := slices.IndexFunc(f.seen.Attachments, func(a evidence.Attachment) bool { return a.DetachError != "" })
	if i < 0 {
		return blocked(BlockStillAttached, f.because(r)+f.keptAway(), f.repairStorage(repairDriver("")), powerBack(f)).mayPass()
	}
	return blocked(BlockStillAttached, f.because(r)+f.keptAway(), f.repairStorage(repairDriver(f.seen.Attachments[i].Name)), powerBack(f))
}

var startSuccessor = do(DoStartSuccessor, "If that lasts, have an administrator make room on another node, or correct what keeps the new pod from serving.")

var awaitedByPod = slices.Concat(do(DoBoot, "Bring the node back, and the pod starts there."),
	do(DoStartSuccessor, "To move the pod, have an administrator remove what binds its workload to the node, such as spec.nodeName, and delete the pod."))

// deletesInALoop reports whether the pods of an app keep coming to a host on which none may be left alone.
func (f *facts) deletesInALoop() bool {
	j := &f.seen.Journal
	tooMany := func(released int) bool { return released > evidence.MaxComebacks }
	return j.OnlyVolumesCut && j.Step == evidence.StepReleasing && f.seen.SameBoot() && slices.ContainsFunc(slices.Collect(maps.Values(j.Comebacks)), tooMany)
}

func helpWithSuccessor(f *facts, r plan.Refusal) block {
	first := startSuccessor
	if ended, found := endedPod(&f.seen); found {
		first = doFor(DoDeletePod, "Have an administrator delete the pod that has ended, by force.", nameOf(ended))
	} else if describeLaterPod(&f.seen) != "" {
		first = awaitedByPod
	} else if !lacksNode(&f.seen) {
		first = do(DoStartSuccessor, "If that lasts, correct what keeps the new pod from serving on its node.")
	}
	if slices.ContainsFunc(f.seen.Writers, evidence.Writer.Gone) {
		first = slices.Concat(first, do(DoAllowWrites, "If a StatefulSet may not delete its pod that has ended, have an administrator correct the policy or webhook that refuses it."))
	}
	if staysOffUnasked(f) {
		return blocked(BlockNoSuccessor, f.because(r), powerBack(f), first)
	}
	return blocked(BlockNoSuccessor, f.because(r), first, powerBack(f))
}

// powerBack says why the host stays off. It is empty if the host does not.
func powerBack(f *facts) remedies {
	off, refused := f.todo.RefusalOf(plan.IntentSwitchOn)
	return do(DoPowerOn, "If the pods need this node, switch it on by hand. At present, "+f.because(off)+".").onlyIf(refused)
}

func helpWithLostHost(f *facts) block {
	off, staysOff := f.todo.RefusalOf(plan.IntentSwitchOn)
	switch {
	case f.seen.InMaintenance():
		return waiting(nil)
	case f.seen.Journal.Step != evidence.StepResolved && !staysOff:
		return blocked(BlockHostNeedsRepair, f.state()+", and the failover does not go on", f.bringBack()).mayPass()
	case f.found.Twin.Node != "" && f.BansMustStay():
		return helpWithLastingBan(f)
	case f.SparesMachine():
		return blocked(BlockNodeRenamed, "the Node "+f.seen.Host.Node+" is still there", f.afterFailover())
	case staysOff:
		b := blocked(BlockHostStaysOff, f.because(off), powerOn, repairDevice.onlyIf(off.By == plan.CheckDeviceNotOff || off.By == plan.CheckAwaitingEffect),
			f.afterFailover().onlyIf(f.seen.Journal.Step == evidence.StepResolved))
		b.passing = slices.Contains([]plan.CheckName{plan.CheckDetaching, plan.CheckResettingConnections, plan.CheckAwaitingEffect, plan.CheckOwnerRemoves}, off.By)
		return b
	default:
		return blocked(BlockHostNeedsRepair, f.seen.Host.Node+" has not come back", f.afterFailover())
	}
}

var repairManager = do(DoRepairManager, "Have an administrator repair the manager's connection to the API server and the agents. Its log has the errors.")

func helpWithBlindness(f *facts) block {
	c := f.seen.Cluster
	if f.found.Rule() != verdict.RuleManyHostsLate {
		return blocked(BlockBlind, f.state()+", and "+f.found.Findings[0].Because, repairManager)
	}
	someReport := c.StaleHosts < c.Hosts
	percent := strconv.Itoa(c.StaleHosts*100/c.Hosts + 1)
	raise := doFor(DoRaiseBlindness, "If they have failed, have an administrator raise blindness.staleHostsPercent of the GuardConfig, so that Holdfast fences them.", percent)
	return blocked(BlockBlind, fmt.Sprintf("%s, and %d of %d nodes are late, so Holdfast distrusts its own view%s", f.state(), c.StaleHosts, c.Hosts, f.whyNoProof()),
		do(DoRepairCluster, "If the nodes run, repair their connection to the API server."), slices.Concat(raise, f.giveUp()).onlyIf(someReport))
}

func (f *facts) volumesAwaitKubelet() bool {
	noKubelet := f.found.Class == verdict.Hung || f.found.Class == verdict.KubeletDown
	return noKubelet && f.seen.OnlyVolumesLeft()
}

func helpWithLivingHost(f *facts) block {
	b := blocked(BlockHostNeedsRepair, f.state(), f.bringBack())
	switch class, doubt := f.found.Class, f.seen.DoubtOfFailure(); {
	case f.seen.KubeletMayCrash():
		b.remedies = slices.Concat(b.remedies, f.giveUp().onlyIf(!f.anyServes()))
	case f.volumesAwaitKubelet():
		b.situation, b.namesRemedy = VolumesAwaitKubelet+"reboot the node", true
		b.remedies = slices.Concat(restartKubelet, reboot, f.giveUp())
	case class == verdict.KubeletDown && f.seen.PortRank() == evidence.RankUserspace:
		b.situation, b.namesRemedy = KubeletCutOff, true
		b.remedies = slices.Concat(repairNetwork, restartKubelet)
	case class == verdict.KubeletDown && f.anyKeptFromClients():
		b.situation += ", and " + LonghornEndsTraffic
		b.remedies = slices.Concat(b.remedies, allowRestart.onlyIf(!f.policy.RestartKubelet))
	case class == verdict.KubeletDown:
	case class == verdict.RuntimeDown:
		b.situation += f.seen.DoubtWithoutRuntime()
	case class == verdict.Isolated:
		b.remedies = slices.Concat(b.remedies, f.giveUp())
	case class == verdict.Hung && doubt != "":
		b.situation = "only the kernel of " + f.seen.Host.Node + " is known to answer. " + doubt
		b.remedies = slices.Concat(do(DoRestartKubelet, "Leave the node on, and restart its kubelet."), do(DoBoot, "If you have seen that the application is down, reboot the node."))
	case class == verdict.Hung:
		return helpWithHang(f)
	default:
		b.situation, b.passing = "the kubelet of "+f.seen.Host.Node+" does not report that it is Ready", true
		b.remedies = slices.Concat(restartKubelet, repairNetwork, reboot)
	}
	return b
}

func helpWithHang(f *facts) block {
	canFence := f.noticesPowerOff() && len(f.seen.Apps) > 0 && f.policy.Moves()
	if canFence && f.policy.OnNotServing == verdict.Act {
		return blocked(BlockHostNeedsRepair, fmt.Sprintf("%s, and is switched off when nothing on it has served for %s", f.state(), f.policy.ConfirmAfter), f.bringBack(), f.giveUp())
	}
	allowFence := do(DoAllowFence, "To leave that to Holdfast, have an administrator set onKubeletFailure.whenNotServing of all the node's apps to Fence, "+
		"and apps.fenceLivingHost of its FencingProfile to Allow.")
	return blocked(BlockHostNeedsRepair, f.state()+", and Holdfast leaves it on", f.bringBack(), f.giveUp(), allowFence.onlyIf(canFence))
}
