// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// This file has the words of each check that refuses.

// OfRefusal says why a decision has a refusal.
func OfRefusal(d *plan.Decision, r plan.Refusal) string { return factsOf(d).because(r) }

// because is empty for the zero refusal.
func (f *facts) because(r plan.Refusal) string {
	switch {
	case r.What == plan.IntentReschedule:
		return f.verdict()
	case r.What == plan.IntentFence:
		return f.whyNotFence(r)
	case r.What == plan.IntentRepair:
		return f.whyNotRestart(r.By)
	case r.What == plan.IntentSwitchOn:
		return f.ofMethodNamed(r.Method).whyStaysOff(r.By) + f.keptOff()
	case r.Writer != nil:
		return f.whyNotRelease(r.By, *r.Writer)
	default:
		return f.whyNotEnded(r)
	}
}

func tenths(d time.Duration) time.Duration { return d.Round(100 * time.Millisecond) }

var fenceRefusals = map[plan.CheckName]string{
	plan.CheckNotAsked:         "not every source of evidence was asked",
	plan.SleepAnnounced:        "the node announced its sleep",
	plan.CheckNoContrast:       "no other node has reported since this node's report was due: the manager may be cut off",
	plan.CheckNothingToRelease: "no guarded writer is left on the node",
	plan.CheckModePaused:       "an app on the node is paused",
	plan.CheckActionHold:       "onHostLoss.action is Hold",
	plan.CheckModeShadow:       "an app on the node is in mode Shadow",
	plan.CheckApprovalManual:   "onHostLoss.approval is Manual, and nobody has approved",
}

func (f *facts) whyNotFence(r plan.Refusal) string {
	seen, after := &f.seen, f.policy.ConfirmAfter
	switch r.By {
	case plan.CheckMaintenance:
		if seen.InMaintenance() {
			return fmt.Sprintf("the node is in maintenance for another %s", seen.Maintenance.Left.Round(time.Second))
		}
		return fmt.Sprintf("maintenance ended %s ago; the node gets %s to come back", tenths(-seen.Maintenance.Left), after)
	case plan.ShutdownAnnounced, plan.CommonOutage, plan.SuccessorRefused, plan.NoOtherHost, plan.Drained, plan.MayBeBooting, plan.Rebooting:
		return getsAnother(f.whyAwaited(r.By), f.RebootLeft(r.By))
	case plan.MayBeRenamed:
		return "node " + f.found.Twin.Node + " has this node's system UUID and address"
	case plan.CheckBlind, plan.CheckUnknown:
		return f.verdict()
	case plan.CheckWitnessHears:
		words, _ := seen.HeardByPeer()
		return words
	case plan.CheckConfirmAfter:
		if f.mayBeDead() {
			return fmt.Sprintf("silent for %s of %s", tenths(seen.SilentFor()), after)
		}
		return fmt.Sprintf("the node has had its fault for %s of %s", tenths(f.HostFaultFor()), after)
	case plan.CheckDeviceReturned:
		ago, _ := plan.SinceDevicesReturned(seen)
		return fmt.Sprintf("the fence device has been reachable again for %s of %s, and the node may be about to follow", tenths(ago), after)
	case plan.CheckLeaseNotLate:
		return fmt.Sprintf("the lease is %s old and may still be renewed", tenths(seen.Lease.Age))
	case plan.CheckNoQuorum:
		return fmt.Sprintf("%d of %d agents on other nodes have probed this node without an answer; more than half must", seen.PeerProbesUnanswered(), seen.AgentReports.Expected)
	case plan.CheckRepairFirst:
		if f.JustRestarted() {
			return fmt.Sprintf("the kubelet was restarted %s ago, and gets %s to come back", seen.Repairs.Ago.Round(time.Second), plan.RestartGrace)
		}
		return f.whyRestart(f.WhyRestart())
	case plan.CheckStorageFailsElsewhere:
		return "pod " + seen.Stuck.FailsElsewhere + " on another node fails too, so the storage is probably at fault and not this node"
	case plan.CheckEtcdQuorum:
		c := seen.Cluster.ControlPlane
		return fmt.Sprintf("only %d other of the %d nodes of the control plane are well, so etcd would lose its quorum without this one", c.OthersUp, c.Members)
	case plan.CheckNodeIdentity:
		if !seen.Node.Read {
			return "the Node cannot be read"
		}
		return fmt.Sprintf("the Node names machine %q (uid %s), the incident machine %q (uid %s)", seen.Node.SystemUUID, seen.Node.UID, seen.Host.SystemUUID, seen.Host.NodeUID)
	case plan.CheckUnsettledAttempt:
		return f.describeUnsettled()
	case plan.WritesAtStake:
		return whyWritesAreAwaited(f)
	case plan.CheckPodNotKept:
		return fmt.Sprintf("a pod cannot be made to tolerate Holdfast's taints, and Kubernetes alone leaves it for another %s", f.EvictionLeft().Round(time.Second))
	case plan.CheckOffNotSettled:
		return r.Method + " was commanded off, and has to read Off for a moment longer"
	case plan.CheckBudget:
		return fmt.Sprintf("%d other nodes were switched off within the window, and the budget is %d", f.budget.Used, f.budget.Max)
	default:
		return fenceRefusals[r.By]
	}
}

func getsAnother(why string, left time.Duration) string {
	return fmt.Sprintf("%s, and gets another %s to come back", why, left.Round(time.Second))
}

// whyAwaited says why a host gets time to come back.
func (f *facts) whyAwaited(wait plan.CheckName) string {
	switch writers := f.policy.ToFenceFor(f.seen); wait {
	case plan.CommonOutage:
		other, _, _ := f.seen.CommonOutage()
		return fmt.Sprintf("the node has not been heard since an outage after which %s has rebooted; it probably boots too", other)
	case plan.SuccessorRefused:
		w := first(writers, func(w evidence.Writer) bool { return w.SuccessorRefusal != "" })
		return fmt.Sprintf("pod %s/%s would get no replacement (%s). The node is silent", w.Namespace, w.Name, w.SuccessorRefusal)
	case plan.NoOtherHost:
		w := writers[0]
		if w.FitsElsewhere == evidence.NotKnown {
			return fmt.Sprintf("it is not known yet whether pod %s/%s can run on another node. The node is silent", w.Namespace, w.Name)
		}
		return fmt.Sprintf("a fence would move nothing, because pod %s/%s can run on no other node (%s). The node is silent", w.Namespace, w.Name, w.NoOtherHost)
	case plan.Drained:
		return "the node was drained, so it probably reboots"
	case plan.MayBeBooting:
		return "only a reboot keeps the node's disks, and the node may be booting already"
	case plan.Rebooting:
		return "the node is rebooted by " + f.seen.Journal.Reboot.Method
	default:
		return "the node announced its shutdown"
	}
}

func (f *facts) whyNotRelease(by plan.CheckName, w evidence.Writer) string {
	switch own := f.policy.Of(w.App); by {
	case plan.CheckModePaused:
		return "app " + w.App + " is paused"
	case plan.CheckModeShadow:
		return "app " + w.App + " is in mode Shadow"
	case plan.CheckActionHold:
		return "onHostLoss.action of app " + w.App + " is Hold"
	case plan.CheckFilesOnNode:
		return "its files are in a hostPath volume on the node, so it starts there after the boot"
	case plan.CheckProofNotAccepted:
		return fmt.Sprintf("the proof is %s, and app %s asks for %s and %s of silence", f.found.Proof.Strength, w.App, own.MinimumProof, own.ConfirmAfter)
	case plan.CheckNotCoveredByBan:
		return "the node's witness agent has reported no mount of the pod, so the ban may not cover it"
	case plan.CheckNotCoveredByReset:
		return "a volume of the pod needs no attachment, so the node's next boot may have started it"
	case plan.CheckMachineBeingDeleted:
		return fmt.Sprintf("the provider may only have begun to delete the machine, and a volume of the pod needs no attachment; it gets another %s",
			f.found.Proof.DeletionLeft(&f.seen, w).Round(time.Second))
	case plan.CheckForeignFinalizer:
		return "the pod is kept only by finalizers that are not Holdfast's"
	case plan.CheckRestorePoint:
		point, _ := f.AwaitedRestorePoint(w)
		return fmt.Sprintf("the snapshot of %s is not cut yet, after %s of %s", point.Claim, tenths(point.AskedFor), point.Within)
	default:
		return ""
	}
}

// whyNotEnded is for the checks that keep an incident from its next step after the proof, or from its end.
func (f *facts) whyNotEnded(r plan.Refusal) string {
	switch storage := &f.seen.Storage; r.By {
	case plan.CheckEarlierReleases:
		return fmt.Sprintf("the volumes of %d pods that were released before are still being detached", plan.DetachesLag(&f.seen))
	case plan.CheckUnsettledAttempt:
		return f.describeUnsettled()
	case plan.CheckNotCleanedUp:
		method, failure := f.Devices.KeepsHostOff()
		return strings.TrimSuffix("method "+method+" still has the order to keep the node off: "+failure, ": ")
	case plan.CheckNotHeard:
		return "the manager has not yet seen the kubelet renew its lease and report Ready"
	case plan.CheckSameBoot:
		return "the node still runs the boot that was commanded off"
	case plan.CheckOldPods:
		return fmt.Sprintf("%d pods of the old boot are still there", len(f.OldWriters()))
	case plan.CheckStillAttached:
		if r.What == plan.IntentReturn {
			return describeAttached(f.OldAttachments())
		}
		return describeAttached(f.ToDetach())
	case plan.CheckStillBanned:
		return describeBan(first(storage.Bans, func(b evidence.Ban) bool { return !b.State.Ended() }))
	case plan.CheckBannedByDriver:
		return fmt.Sprintf("ceph-csi keeps the node banned for another %s, because pod %s has --enable-fencing", storage.DriverBanLeft.Round(time.Second), storage.DriverBan)
	case plan.CheckNotServingYet:
		return cmp.Or(describeEndedPod(&f.seen), describeLaterPod(&f.seen), f.seen.SuccessorObstacle, "not every application serves elsewhere yet")
	default:
		return ""
	}
}

func (f *facts) whyNotRestart(by plan.CheckName) string {
	switch r := f.seen.Repairs; by {
	case plan.CheckModePaused:
		return "the apps that allow it are paused"
	case plan.CheckMaintenance:
		return "people work on the node, and may have stopped its kubelet"
	case plan.CheckFenceUnderway:
		return "the node was commanded off"
	case plan.CheckLeaseNotExpired:
		return fmt.Sprintf("the lease is %s old and has not run out: the kubelet may come back by itself", tenths(f.seen.Lease.Age))
	case plan.CheckRestartedLately:
		if !r.Read {
			return "the times of earlier restarts cannot be read"
		}
		return fmt.Sprintf("the kubelet was restarted %s ago; one restart in %s is allowed", r.Ago.Round(time.Second), plan.RepairWindow)
	case plan.CheckOneAtATime:
		return fmt.Sprintf("the kubelet of %s was restarted %s ago", r.OtherHost, r.OtherHostAgo.Round(time.Second))
	case plan.CheckModeShadow:
		return "the apps that allow it are in mode Shadow"
	default:
		return ""
	}
}

var switchOnRefusals = map[plan.CheckName]string{
	plan.CheckSwitchedOnBefore:     "the node stays off: it was commanded on before, so somebody may have switched it off again on purpose",
	plan.CheckMaintenance:          "the node stays off while it is in maintenance",
	plan.CheckModePaused:           "the node stays off while an app that was on it is in mode Paused",
	plan.CheckModeShadow:           "the node stays off while an app that was on it is in mode Shadow",
	plan.CheckNodeIdentity:         "the node stays off: its Node object cannot be read, or is not that of the machine which was switched off",
	plan.CheckNotTainted:           "the node stays off: somebody took Holdfast's taint off it, so that it could start its old pods",
	plan.CheckResettingConnections: "the node is switched on when the connections to its old pods are reset",
}

// whyStaysOff says it in full, because the status shows these words without the name of the check.
func (f methodFacts) whyStaysOff(by plan.CheckName) string {
	switch owner := f.seen.Machine.Owner; by {
	case plan.CheckNotSwitchedOff:
		return "the node stays off: " + whyNotOwed(f.seen.Journal)
	case plan.CheckAfterRelease:
		if owner.LeavesStopped {
			return fmt.Sprintf("the node stays off for %s, because afterRelease of its FencingProfile is StayOff. "+
				"It is then switched on, because %s does not replace a stopped machine", plan.StoppedAtMost, owner.Name)
		}
		return "the node stays off: afterRelease of its FencingProfile is StayOff"
	case plan.CheckOwnerRemoves:
		return "the node stays off: " + owner.Name + " is taking its machine out of the cluster"
	case plan.CheckDetaching:
		return fmt.Sprintf("the node is switched on when its volumes are detached, or after %s", plan.DetachWithin)
	case plan.CheckAwaitingEffect:
		return describeSwitchOn(f.seen.Journal.PowerBack, f.device.Method)
	case plan.CheckDeviceNotOff:
		return "the node is not switched on: " + f.whyNotReadOff()
	default:
		return switchOnRefusals[by]
	}
}

// keptOff says how to switch a host on that a driver keeps off, as a sentence that follows another.
func (f *facts) keptOff() string {
	method, _ := f.Devices.KeepsHostOff()
	return reasonIf(method != "" && f.seen.Journal.PowerBack.Commands == 0, ". Method "+method+" keeps it off. To switch it on, "+f.Devices.KeepsOffAdvice(method))
}
