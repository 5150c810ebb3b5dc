// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/report"
)

// wording has the texts that take the place of the usual ones, which are for a host that is switched off.
type wording struct {
	// lost is the meaning of the verdict Lost.
	lost string
	// byVerdict and byReason have advice.
	byVerdict, byReason map[string][]string
	steps               map[v1alpha1.IncidentStep]string
}

const (
	rebootDetached = "reboot HOST, or switch it off and on: its old processes may still run, and it takes pods again only in a new boot"
	deleteGone     = "if the Node is still there when the pods serve, and no controller removes it: kubectl delete node HOST"
	powerOffByHand = "switch HOST off: Holdfast detaches its volumes once it is silent, and moves its pods"
	attestOff      = "or switch HOST off, keep it off, and say so: kubectl guard attest HOST --help"
)

// detached is for a host that is fenced by detaching its volumes. It may still run.
var detached = wording{
	lost: "its guarded volumes are detached, so it cannot write to them, but it may still run",
	byVerdict: map[string][]string{
		"Hung":     {"look at the console of HOST, and restart its kubelet if you can", "if it cannot be repaired, " + powerOffByHand},
		"Isolated": {"repair the network of HOST", "if it cannot be repaired, " + powerOffByHand},
		"Silent":   {"wait: Holdfast is about to detach the volumes of HOST, or says above why not", "if a detach takes too long, its error is in: kubectl get volumeattachments -o yaml"},
		"Lost":     {awaitPods, rebootDetached},
	},
	byReason: map[string][]string{
		v1alpha1.ReasonNoMethod:         {"remove what keeps Holdfast from detaching the volumes of HOST, as said above", attestOff},
		v1alpha1.ReasonUnsettledAttempt: {"repair the CSI driver or its storage; its error is in: kubectl get volumeattachments -o yaml", "do not remove the finalizer of an attachment: its volume would stay attached"},
		v1alpha1.ReasonNotObservable:    {"look at HOST: nothing shows whether it lives", "if it is dead, keep it off, and say so: kubectl guard attest HOST --help"},
		v1alpha1.ReasonLossNotConfirmed: {"look at HOST. If it runs, repair its network or reboot it", "if it does not, keep it off, and say so: kubectl guard attest HOST --help"},
		v1alpha1.ReasonForeignFinalizer: {"find out who set the finalizers of the pods, and have them removed: their volumes are detached"},
		v1alpha1.ReasonSameBoot:         {rebootDetached},
		v1alpha1.ReasonAwaitingApproval: {"look at HOST. If its volumes may be detached, approve that: kubectl guard approve HOST"},
		v1alpha1.ReasonNoSuccessor:      {"remove the obstacle that is named above", "if the pods can run only on HOST, reboot it"},
		v1alpha1.ReasonHostStaysOff:     {rebootDetached, "if it is gone for good: kubectl delete node HOST"},
	},
	steps: map[v1alpha1.IncidentStep]string{
		v1alpha1.StepConfirmed: "the volumes are to be detached",
		v1alpha1.StepFencing:   "Holdfast waits for the drivers to confirm the detach",
		v1alpha1.StepReleasing: "pods are deleted",
	},
}

const removedForGood = "if its machine is gone for good, say so, and then delete its Node: kubectl guard attest HOST --help"

// banned is for a host that is fenced by Ceph's blocklist. It may still run.
var banned = wording{
	lost: "Ceph refuses it, so it cannot write to its guarded volumes, but it may still run",
	byVerdict: map[string][]string{
		"Silent": {"wait: Holdfast is about to put HOST on Ceph's blocklist, or says above why not", "if the ban takes too long, its error is in: kubectl get networkfences -o yaml"},
		"Lost":   {awaitPods, rebootDetached},
	},
	byReason: map[string][]string{
		v1alpha1.ReasonNoMethod:         {"remove what keeps Holdfast from putting HOST on Ceph's blocklist, as said above", attestOff},
		v1alpha1.ReasonUnsettledAttempt: {"repair csi-addons or Ceph; the error is in: kubectl get networkfences -o yaml", attestOff},
		v1alpha1.ReasonNotObservable:    detached.byReason[v1alpha1.ReasonNotObservable],
		v1alpha1.ReasonLossNotConfirmed: detached.byReason[v1alpha1.ReasonLossNotConfirmed],
		v1alpha1.ReasonForeignFinalizer: {"find out who set the finalizers of the pods, and have them removed: Ceph refuses their node"},
		v1alpha1.ReasonSameBoot:         {rebootDetached},
		v1alpha1.ReasonAwaitingApproval: {"look at HOST. If Ceph may ban it, approve that: kubectl guard approve HOST"},
		v1alpha1.ReasonNoSuccessor:      detached.byReason[v1alpha1.ReasonNoSuccessor],
		v1alpha1.ReasonHostStaysOff:     {rebootDetached, removedForGood},
		v1alpha1.ReasonHostNeedsRepair:  {"repair HOST, and boot it", removedForGood},
	},
	steps: map[v1alpha1.IncidentStep]string{
		v1alpha1.StepConfirmed: "the node is to be put on Ceph's blocklist",
		v1alpha1.StepFencing:   "Holdfast waits for csi-addons to confirm the ban",
		v1alpha1.StepReleasing: "pods are deleted",
	},
}

// gone is for a machine that no longer exists, so that nobody can switch it on.
var gone = wording{
	lost:      "its machine no longer exists",
	byVerdict: map[string][]string{"Lost": {awaitPods, deleteGone}},
	byReason: map[string][]string{
		v1alpha1.ReasonForeignFinalizer: {"find out who set the finalizers of the pods, and have them removed: the machine is gone"},
		v1alpha1.ReasonNoSuccessor:      {"remove the obstacle that is named above", "if the pods can run only on HOST, give them another node or volume: its machine is gone"},
		v1alpha1.ReasonHostStaysOff:     {deleteGone},
	},
	steps: map[v1alpha1.IncidentStep]string{v1alpha1.StepResolved: "replacements serve; the machine is gone"},
}

// wordingOf goes by an incident's proof. Without one, it goes by the last attempt, or else by the method that would be used.
func wordingOf(s *cluster.State, h *v1alpha1.HostIncident) wording {
	st, first := &h.Status, s.FirstMethod(h.Spec.NodeName)
	last := v1alpha1.Attempt{Detach: first.ByStorage(), Blocklist: first.Blocklist != nil}
	if n := len(st.Attempts); n > 0 {
		last = st.Attempts[n-1]
	}
	switch {
	case st.Proof != nil:
		return wordingAfter(report.ProofKind(st.Proof))
	case last.Blocklist:
		return banned
	case last.Detach:
		return detached
	default:
		return wording{}
	}
}

// wordingAfter returns the wording for an incident with a proof of this kind.
func wordingAfter(proof evidence.ProofKind) wording {
	switch proof {
	case evidence.ProofDetached:
		return detached
	case evidence.ProofBlocklisted:
		return banned
	case evidence.ProofDeviceGone, evidence.ProofProviderGone, evidence.ProofMachineRemoved:
		return gone
	case evidence.ProofNone, evidence.ProofAttested, evidence.ProofSelfFenced, evidence.ProofPowerOff, evidence.ProofConfirmedOff:
	}
	return wording{}
}

// describeProof says in words what a proof shows, if its name does not.
func describeProof(p *v1alpha1.Proof) string {
	words := string(p.Strength) + " by " + p.Method
	switch kind := report.ProofKind(p); {
	case kind == evidence.ProofProviderGone:
		return words + " (the provider reports that the machine is gone, and the node is silent)"
	case kind.HostMayRun():
		return words + " (the node may still run)"
	default:
		return words
	}
}
