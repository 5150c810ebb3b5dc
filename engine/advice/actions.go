// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"cmp"
	"fmt"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// This file says why a plan has an action.

// Why returns the reason for an action of a decision.
func Why(d *plan.Decision, a plan.Action) string {
	if words := cmp.Or(byReason[a.Why], byKind[a.Kind]); words != "" {
		return words
	}
	f := factsOf(d)
	switch a.Kind {
	case plan.Reboot:
		return f.reason(a) + "; " + f.ofMethodNamed(a.Target).whyNotErase()
	case plan.CloseAttempt:
		return f.outcome(a)
	case plan.KeepServing:
		return f.appOf(a.Target).Pod + " answers its probes"
	case plan.PinEndpoint:
		return f.writerOf(a.Target).Name + " answers its probes"
	default:
		return f.reason(a)
	}
}

// byKind is for the actions that have only one reason.
var byKind = map[plan.Kind]string{
	plan.EndLease:         "the node is down, so a standby need not wait for it",
	plan.MarkNotReady:     "the node is down, so Kubernetes need not wait for it",
	plan.CleanUp:          "the node no longer has to stay off",
	plan.ResetConnections: "its pod was released, and no other pod uses the address",
	plan.KeepUncutPod:     "its replacement would start while it may still write",
	plan.KeepBoundPod:     "its files are on the node, and it would start without them elsewhere",
	plan.FreeBoundPod:     "the node is given up, and its files with it",
	plan.LetAttachmentEnd: "no proof needs the attachment any more",
	plan.HoldAttachment:   "its pod has ended, and the volume may still be mounted",
	plan.FreeAttachment:   "the volume needs no hold any more",
	plan.TakeRestorePoint: "the lost node cannot write any more, and no other pod writes yet",
	plan.KeepRestorePoint: "the snapshot is cut",
	plan.MissRestorePoint: "the snapshot was not cut before another pod could write",
	plan.KeepStoragePod:   "Longhorn would give up the node's replicas under the held pods",
	plan.RecordPowerOn:    "the node's device reads On again",
	plan.SwitchOn:         "Holdfast switched the node off, and its pods are released",
	plan.UnpinEndpoint:    "the pod is no longer kept in its Services",
	plan.IntendBan:        storageNeedNotWait,
	plan.RequestBan:       storageNeedNotWait,
}

const storageNeedNotWait = "the node is down, so the storage need not wait for it"

// byReason is for the reasons whose words need no facts.
var byReason = map[plan.Reason]string{
	plan.NothingGuarded:          "no guarded pod or mounted volume is left on the node",
	plan.NothingServes:           "the node lives, its kubelet or runtime does not, and no application on it serves (onKubeletFailure.whenNotServing: Fence)",
	plan.CutOffAndNothingAnswers: "the node lives and is cut off, and no application on it answers (onIsolation.whenNotServing: Fence)",
	plan.Orphaned:                "a hold or taint is left without its incident: a new incident removes it",
	plan.OldBootEnded:            "its boot has ended, and was proven off before",
	plan.AllReleased:             "every writer that is to move is released and detached",
	plan.AllServe:                "every application serves elsewhere",
	plan.NextBootFails:           "the boot has ended; the next one fails too, and gets an incident of its own",
	plan.NodeRemoved:             "the Node was removed for good",
	plan.EmptyNodeRemoved:        "the Node was removed, and no guarded pod was left on it",
	plan.MachineGone:             "the machine does not exist any more",
	plan.BanStays:                "the Node has the name of a node whose ban stays",
	plan.NoVolumeLeft:            "no guarded volume is attached any more, and the node may still run",
	plan.PodEnded:                "its kubelet has reported that it has ended",
	plan.OperatorWaits:           "Kubernetes would have evicted the pod by now, and its operator may wait for that to fail over",
	plan.NotHeldOrNotRunning:     "it is not held, or its last status shows no running container",
	plan.AppHolds:                "its app is paused, or has onHostLoss.action Hold",
	plan.NodeHealthy:             "its node is healthy",
	plan.PodServes:               "it serves",
	plan.BanConfirmed:            "csi-addons has confirmed the ban",
	plan.BootToBanIsOver:         "the boot that was to be banned is over",
	plan.NothingToDetach:         "the node has rebooted, and no driver has anything left to detach",
	plan.LiftUnconfirmed:         "the end of the ban is not confirmed yet",
	plan.AddressIsFree:           "the machine does not exist any more, and another may get its address",
	plan.BannedBootEnded:         "the boot that was banned has ended",
	plan.ResetsDisabled:          "connection resets are disabled, or no app of the incident is in mode Enforce",
	plan.HostReturned:            "the node is back",
	plan.IncidentEnds:            "the incident ends",
	plan.UserUnread:              "it cannot be read which pod uses the address",
	plan.ResetWindowOver:         "the pod was released " + plan.ResetWindow.String() + " ago",
	plan.EvictionDue:             "Kubernetes would have evicted the pod by now, and it is not known to serve",
	plan.PinStays:                "Kubernetes would have marked the pod as not ready by now, and it is not known to serve",
}

func (f *facts) reason(a plan.Action) string {
	owner := f.seen.Machine.Owner.Name
	switch a.Why {
	case plan.PodCannotEnd:
		return f.seen.Stuck.What + " (onApplicationFailure.whenPodCannotEnd: Fence)"
	case plan.LossStated:
		return f.found.LossStatedBy
	case plan.ByProof:
		return "proof by " + f.found.Proof.Methods()
	case plan.TaintNotTolerated:
		return "it does not tolerate the taint " + f.writerOf(a.Target).Expulsion.Taint + " of its Node any longer"
	case plan.NotRepairedInTime:
		return fmt.Sprintf("the node has not been repaired within %s (onKubeletFailure.allowEvictionAfterSeconds)", f.policy.Of(f.writerOf(a.Target).App).EvictAfter)
	case plan.OwnerReplacesFailed:
		return "the kubelet does not report, the application does not serve, and " + owner + " may replace the machine"
	case plan.OwnerReplacesUnfenced:
		return "the node's silence is confirmed, Holdfast cannot switch it off, and " + owner + " may replace the machine"
	case plan.OwnerMayRemove:
		return "the node's silence is confirmed, it gets time to come back, and " + owner + " may be removing the machine"
	case plan.ReturnedAsTwin:
		return "the machine has booted again as node " + f.found.Twin.Node
	case plan.AddressTaken:
		return "node " + f.banOf(a.Target).TakenBy + " has the banned address now"
	case plan.AddressInUse:
		return "the address belongs to " + f.addressOf(a.Target).User
	case plan.ResetterStopped:
		return f.addressOf(a.Target).StopReason
	case plan.RestartStartsRuntime, plan.KubeletConnectionHangs, plan.KubeletDead:
		return f.whyRestart(a.Why)
	case plan.RoleTaken:
		app := f.appOf(a.Target)
		return app.RoleTakenBy + " has taken the role " + app.Role + " of " + app.Pod
	default:
		return f.verdict()
	}
}

func (f *facts) verdict() string { return f.found.Class.String() + ": " + f.found.Findings[0].Because }

// outcome says why an attempt is closed.
func (f *facts) outcome(closing plan.Action) string {
	a := first(f.Attempts, func(a evidence.Attempt) bool { return a.ID == closing.Target })
	state := f.Devices.State(a.Method)
	reads := a.Method + " reads " + state.String()
	if a.Detach && state == evidence.PowerOff {
		reads = "the drivers have confirmed that the volumes are detached"
	}
	switch closing.Why {
	case plan.MachineReplaced:
		return "the command was given to machine " + f.seen.Host.SystemUUID + ", which no longer has the Node's name"
	case plan.NoEffect:
		return "the device accepted the command, but " + reads
	case plan.OnAgain:
		return "it was off, and " + reads + " again"
	case plan.Unanswered:
		return "the device did not answer the command; " + reads
	default:
		return reads
	}
}

func (f *facts) whyRestart(why plan.Reason) string {
	switch lease := tenths(f.seen.Lease.Age); why {
	case plan.RestartStartsRuntime:
		return fmt.Sprintf("the node's agent reports that the API answers and the runtime does not, and that the kubelet's unit starts the runtime; the lease is %s old", lease)
	case plan.KubeletConnectionHangs:
		return fmt.Sprintf("the node's agent reports that kubelet and API answer, but the lease is %s old: the kubelet's connection hangs", lease)
	default:
		return fmt.Sprintf("the node's agent reports that the kubelet is dead, and that runtime and API answer; the lease is %s old", lease)
	}
}

// OfChange says what a last check has found. now is the snapshot that it was given.
func OfChange(change plan.Change, now *evidence.Snapshot) string {
	if change == plan.NodeChanged {
		return fmt.Sprintf("the Node is in boot %s now, and of machine %s", now.Node.BootID, now.Node.SystemUUID)
	}
	return changes[change]
}

var changes = map[plan.Change]string{
	plan.NodeUnread:       "the Node cannot be read",
	plan.MaintenanceBegun: "the node is in maintenance now",
	plan.LeaseUnread:      "the kubelet's lease cannot be read",
	plan.LeaseRenewed:     "the kubelet has renewed its lease since the decision",
	plan.ReadingExpired:   "the reading is too old",
	plan.BootChanged:      "the Node is in another boot now",
	plan.LifeShown:        "the node has shown life since the reading",
}
