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

// advice is what a plan tells people about the progress of its incident.
type advice struct {
	// stalled is empty unless the incident has been at its step for too long.
	stalled string
	block   block
}

// advise derives the advice from the facts and the finished plan. An incident that has made no progress for too long is blocked,
// with a remedy. So no state that needs a human is left without one, whichever check has led to it.
func advise(f *facts, plan Plan) advice {
	a := advice{stalled: stalled(f, plan), block: plan.block()}
	lacksProof := a.block.reason == BlockNoMethod || a.block.reason == BlockNotObservable
	awaitsWatchdog := lacksProof && f.found.WatchdogProofAt != 0 && !f.found.ProofRefuted
	// Each new leader measures the wait anew, so changes of the leader could put the proof off for ever.
	putOff := f.seen.Journal.StepFor > 2*f.seen.AgentLease.ResetCertainAfter()
	if awaitsWatchdog && !putOff {
		a = advice{} // it ends at a known time, and needs nobody
	}
	if reused := helpWithReusedAddress(f); reused.reason != "" && (a.block.reason == "" || a.block.reason == BlockBanMustStay) {
		a.block = reused
	}
	overdue := a.stalled != "" || staysOffUnasked(f, plan)
	if a.block.reason == "" && overdue && !plan.makesProgress() && !plan.waitsForWrite() {
		a.block = remedy(f, plan)
	}
	a.block = withTwin(f, a.block)
	switch failures := describeFailures(plan.Failing); {
	case failures == "":
	case a.block.reason == "" || !f.seen.Journal.Open(): // without an incident, the devices were not even asked
		a.block = block{BlockWriteRefused, failures}
	default:
		a.block = a.block.and("Also, " + failures)
	}
	a.block = cmp.Or(helpWithPermit(plan.Failing), a.block)
	return a
}

// RemedyForWrites says what to do about a write that keeps failing.
const RemedyForWrites = "Repair that webhook, or exempt the ServiceAccount holdfast-manager from it or from that policy"

// describeFailures asks for help with the writes that keep failing. It is empty if none has failed for long enough.
func describeFailures(failing []Failure) string {
	i := slices.IndexFunc(failing, func(f Failure) bool { return !f.RefusedByPermit() && f.For >= evidence.FailingAfter })
	if i < 0 {
		return ""
	}
	f := failing[i]
	words := fmt.Sprintf("the API server does not let Holdfast write %s (%s): %s. %s. Holdfast keeps trying",
		f.Object, f.Action, strings.TrimSuffix(f.Message, "."), RemedyForWrites)
	if len(failing) > 1 {
		words += ", and status.failedActions lists all steps that fail"
	}
	return words
}

// waitsForWrite reports whether a failing write is what keeps the incident at its step. One to a pod that is only held does not.
func (p Plan) waitsForWrite() bool {
	return slices.ContainsFunc(p.Failing, func(f Failure) bool {
		return !isOneOf(f.WriteKey, ArmHold, HoldAttachment, KeepServing, StopServing, PinEndpoint, UnpinEndpoint,
			AllowEviction, RefuseEviction, EvictPod)
	})
}

// makesProgress reports whether the plan ends the present step, or does something that will.
func (p Plan) makesProgress() bool {
	return slices.ContainsFunc(p.Actions, func(a Action) bool {
		decisive := a.Kind.Irreversible() && a.Kind != SwitchOn && a.Kind != EvictPod
		return a.Kind == Advance || a.Kind == Close || a.Kind == Taint || decisive
	})
}

// powerBackWithin is how long a host may stay off after its pods were released before a human is told.
const powerBackWithin = time.Minute

// staysOffUnasked reports whether the host stays off although an application waits for it, or although Holdfast switched
// it off and no setting asks to leave it so.
func staysOffUnasked(f *facts, plan Plan) bool {
	if _, refused := plan.refusalOf(IntentSwitchOn); !refused || f.seen.Journal.StepFor < powerBackWithin || f.seen.InMaintenance() {
		return false
	}
	if back := f.seen.Journal.PowerBack; back.Commands == 1 && back.Ago < retryOnAfter {
		return false
	}
	meantToStayOff := f.policy.StayOff || f.seen.Machine.Owner.Removes
	overdue := f.seen.Journal.Step == evidence.StepResolved && powerOwed(f.seen.Journal) && !meantToStayOff
	return appsNeedHost(&f.seen) || overdue
}

// endingRefusals end after a known time, or block the incident themselves.
var endingRefusals = []CheckName{CheckMaintenance, CheckConfirmAfter, CheckOffNotSettled, CheckUnsettledAttempt, CheckRepairFirst,
	CheckDeviceReturned, CheckRestorePoint, CheckEarlierReleases, CheckProofNotAccepted, CheckMachineBeingDeleted, MayBeBooting, Rebooting}

// remedy returns the reason and the advice for an incident that makes no progress.
func remedy(f *facts, plan Plan) block {
	r, _ := plan.refusalOf(IntentFence, IntentRelease, IntentReturn, IntentRecover, IntentResolve, IntentRetire)
	open, _ := f.attempts.firstUnsettled()
	switch {
	case r.By == CheckUnsettledAttempt && f.devices.stopping(open.Method) && !open.Detach:
		return block{BlockUnsettledAttempt, r.Because + ". Its pods move when it has stopped: wait, or destroy the machine at its provider"}
	case r.What != IntentReturn && slices.Contains(endingRefusals, r.By), r.By == CheckStillBanned, r.By == CheckBannedByDriver:
		return block{}
	case !f.seen.Node.Read || !f.seen.Lease.Read || !f.seen.Listed:
		return block{BlockBlind, "the Node, its Lease or its pods cannot be read. Repair the manager's access to the API server: its log has the errors. " +
			"If the list of incidents is late, lower spec.incidentRetention of the GuardConfig"}
	case r.By == CheckModePaused || r.By == CheckModeShadow:
		return block{BlockModeNotEnforce, "an app on the node is Paused or in mode Shadow, so the incident cannot go on: set its spec.mode to Enforce. status.settings names the app"}
	case r.By == CheckNotCleanedUp:
		return block{BlockCleanUpFails, r.Because + ". Repair the device"}
	case r.By == CheckEtcdQuorum:
		return block{BlockEtcdQuorum, r.Because + ": repair the other nodes of the control plane, or repair this node"}
	case r.By == CheckStillAttached:
		return block{BlockStillAttached, r.Because + storageRemedy(&f.seen, "Repair the CSI driver or its storage, so that the volumes are detached") + powerAdvice(plan)}
	case r.By == CheckNotServingYet && r.Because == describeLaterPod(&f.seen):
		return block{BlockNoSuccessor, r.Because + ". Otherwise bring the node back" + powerAdvice(plan)}
	case r.By == CheckNotServingYet:
		return block{BlockNoSuccessor, r.Because + ". Make room for the pod on another node, or correct what keeps it from serving" + powerAdvice(plan)}
	case f.found.Class == verdict.Lost && f.seen.InMaintenance():
		return block{}
	case f.found.Class == verdict.Lost && f.found.Twin.Node != "" && f.bansMustStay():
		return helpWithLastingBan(f)
	case f.found.Class == verdict.Lost && f.sparesMachine():
		return block{BlockNodeRenamed, DeleteOldNode(f.found.Twin)}
	case f.found.Class == verdict.Lost:
		if off, refused := plan.refusalOf(IntentSwitchOn); refused {
			return block{BlockHostStaysOff, off.Because + ". If it does not come back, " + repairOrRemove}
		}
		return block{BlockHostNeedsRepair, "the node has not come back: " + repairOrRemove}
	case f.found.Class == verdict.Blind:
		return block{BlockBlind, remedyForBlind(f)}
	case f.found.ProofRefuted:
		return block{BlockLossNotConfirmed, f.found.Findings[0].Because + ": " + rebootRefuted}
	case f.found.Class == verdict.Silent || f.found.Class == verdict.Unknown:
		return block{BlockLossNotConfirmed, remedyForDoubt(f, r)}
	default:
		return block{BlockHostNeedsRepair, remedyForLivingHost(f)}
	}
}

// powerAdvice says why the host stays off, as a sentence that follows another. It is empty if the host does not.
func powerAdvice(plan Plan) string {
	if off, refused := plan.refusalOf(IntentSwitchOn); refused {
		return ". Also, " + off.Because
	}
	return ""
}

const repairOrRemove = "repair it and boot it, or delete its Node object if it is gone for good"

// rebootRefuted is the remedy for a boot that was declared lost and may run, if no device can prove its end.
const rebootRefuted = "the node may still write in the boot that was declared lost. Reboot it by hand at once, and repair the device"

func remedyForBlind(f *facts) string {
	because := f.found.Findings[0].Because
	switch c := f.seen.Cluster; {
	case f.found.Rule() != verdict.RuleManyHostsLate:
		return because + ". Repair the manager's connection to the API server and the agents"
	case c.StaleHosts >= c.Hosts:
		return because + ". No kubelet reports: repair their connection to the API server"
	default:
		return because + ". If the nodes run, repair their connection to the API server. If they have failed, raise blindness.staleHostsPercent of the GuardConfig, " +
			"so that Holdfast fences them, or make sure that this node is off and attest its loss" + removalHint(f) + reportHint(f)
	}
}

func remedyForDoubt(f *facts, r Refusal) string {
	return "Holdfast cannot tell whether the node is lost (" + r.Because + "). Look at it: if it runs, repair its network or reboot it; if it does not, " + switchOffAdvice(f)
}

// VolumesAwaitKubelet begins the advice for a living host on which only volumes are left. No setting has it fenced, because it has
// no application that could fail.
const VolumesAwaitKubelet = "the node's guarded pods have ended, and only its kubelet can report their volumes as unmounted: restart the kubelet, or "

func (f *facts) volumesAwaitKubelet() bool {
	noKubelet := f.found.Class == verdict.Hung || f.found.Class == verdict.KubeletDown
	return noKubelet && f.seen.OnlyVolumesLeft()
}

func remedyForLivingHost(f *facts) string {
	if f.volumesAwaitKubelet() {
		return VolumesAwaitKubelet + switchOffAdvice(f)
	}
	switch f.found.Class {
	case verdict.KubeletDown:
		return "the node runs and its kubelet does not report: restart the kubelet, or repair its connection to the API server"
	case verdict.RuntimeDown:
		return "the node's container runtime does not answer: restart the container runtime" + f.seen.DoubtWithoutRuntime()
	case verdict.Isolated:
		return "the node runs and is cut off: repair its network, or " + switchOffAdvice(f)
	case verdict.Hung:
		if doubt := f.seen.DoubtOfFailure(); doubt != "" {
			return "only the node's kernel is known to answer: restart the kubelet. " + doubt + ". If it is not, reboot the node"
		}
		return "the node hangs, and only its kernel answers: reboot it, or " + switchOffAdvice(f)
	default:
		return "the node's kubelet does not report that it is Ready: look at its log. Restart the kubelet, repair its connection to the API server, or reboot the node"
	}
}
