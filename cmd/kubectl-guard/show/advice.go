// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/report"
)

// meanings says what each verdict means, in fewer words than docs/reference/names.md.
var meanings = map[string]string{
	"Healthy":     "its kubelet reports",
	"KubeletDown": "its kubelet does not report, but processes or applications on it answer",
	"Hung":        "its kernel answers, its kubelet does not, and no application is known to serve",
	"RuntimeDown": "its container runtime is down",
	"AppDown":     "the node is well, and an application on it fails its probes",
	"Isolated":    "it lives, but the manager or the API cannot reach it",
	"Silent":      "it shows no sign of life, and nothing proves yet that it is off",
	"Lost":        "it is proven that it cannot write any more",
	"Blind":       "the manager's own view is bad: the node may be well",
	"Unknown":     "a source cannot be read, or sources contradict each other",
}

const (
	switchOff = "switch HOST off, by hand or through its BMC: Holdfast verifies that, and moves its pods"
	awaitPods = "wait while the pods start elsewhere; the lines above say if anything keeps them"
	fenceHung = "or have Holdfast do that: set spec.onKubeletFailure.whenNotServing: Fence in all apps on HOST"
)

// ifMayServe takes the place of the advice for a host that hangs, if a wrong or blocked probe may be the reason for that verdict.
var ifMayServe = []string{"leave HOST on until you have checked the pod named above: the application may be serving", "restart the kubelet on HOST",
	"if the application is down and HOST cannot be repaired, " + switchOff}

// ifOnlyVolumes takes the place of the advice for a living host whose guarded pods have ended.
var ifOnlyVolumes = []string{"restart the kubelet on HOST, and read its log if it does not start", "if it cannot be repaired, " + switchOff}

// ifCutOff takes the place of the advice for a kubelet that is down, if it answers on its port.
var ifCutOff = []string{"repair the network from HOST to the API server, and look at the kubelet's log for an expired certificate", "if both are well, restart the kubelet on HOST"}

// ifWatchdogDue takes the place of the advice for a silent host whose watchdog will give the proof.
var ifWatchdogDue = []string{"wait until the time above: the pods then move by themselves",
	"to move them sooner, repair the fence device of HOST, or make sure that HOST is off and say so: ATTEST"}

// ifInMaintenance takes the place of all advice by verdict, because somebody may be working on the host.
var ifInMaintenance = []string{"leave HOST alone: it is in maintenance. Its pods, or their replacements on other nodes, wait until it is back",
	"if it will not come back, end the maintenance: kubectl annotate node HOST " + v1alpha1.AnnotationMaintenance + "-"}

// byVerdict says how a person can help while Holdfast goes on by itself; docs/runbooks/held.md explains it.
var byVerdict = map[string][]string{
	"Healthy":     {"nothing: the incident ends by itself"},
	"KubeletDown": {"restart the kubelet on HOST (systemctl restart kubelet): containers run on, and the hold ends by itself"},
	"RuntimeDown": {"restart the container runtime on HOST"},
	"Hung":        {"look at the console of HOST, and restart its kubelet if you can", "if it cannot be repaired, " + switchOff, fenceHung},
	"AppDown":     {"look at the logs of the application"},
	"Isolated":    {"repair the network of HOST", "if it cannot be repaired, " + switchOff},
	"Silent":      {"wait: Holdfast is about to switch HOST off, or says above why not", "if that takes too long, " + switchOff},
	"Lost":        {awaitPods, "if HOST does not come back by itself, repair it and switch it on"},
	"Blind":       {"repair the API servers, or the manager's network"},
	"Unknown":     {"look at the evidence below for a source that does not answer, and repair it"},
}

// byReason says how a person can help if the incident is blocked; docs/runbooks/blocked.md explains it.
var byReason = map[string][]string{
	v1alpha1.ReasonNoMethod: {"repair the fence device of HOST, its Secret or its FencingProfile, as said above: Holdfast then switches HOST off, and moves its pods",
		"or look at HOST. If it is off, keep it off, and say so: ATTEST"},
	v1alpha1.ReasonUnsettledAttempt:   {"repair the fence device, so that it can be read", "or look at HOST. If it is off, confirm that, with the value that stands above after confirmsOff: kubectl guard attest HOST --confirms-off VALUE --reason TEXT"},
	v1alpha1.ReasonDeviceContradicted: {"switch HOST off by hand, and repair its fence device, which reads Off while the node lives"},
	v1alpha1.ReasonActionHold:         {"bring HOST back, or set onHostLoss.action of its apps to FenceAndMigrate"},
	v1alpha1.ReasonNotObservable:      {"look at HOST: nothing shows whether it lives", "if it is dead, " + switchOff, "if no fence device reads it, make sure that HOST is off, and say so: ATTEST"},
	v1alpha1.ReasonNodeMissing:        {"reboot HOST, so that it registers again", "if the machine is gone for good, say so: kubectl guard attest HOST --machine-removed --reason TEXT"},
	v1alpha1.ReasonOtherMachine:       {"reboot the machine that had the name HOST before, so that it registers again", "if it is gone for good, say so: kubectl guard attest HOST --machine-removed --reason TEXT"},
	v1alpha1.ReasonNodeRenamed: {"look at the machine of HOST. If it has rebooted under the name above, leave it on, and say so: ATTEST --returned-as NAME",
		"when its pods have moved: kubectl delete node HOST"},
	v1alpha1.ReasonForeignFinalizer: {"find out who set the finalizers of the pods, and have them removed: the node is off"},
	v1alpha1.ReasonSameBoot:         {"reboot HOST: the command to switch it off had no effect"},
	v1alpha1.ReasonAwaitingApproval: {"look at HOST. If it may be switched off, approve that: kubectl guard approve HOST"},
	v1alpha1.ReasonBudgetSpent:      {"find out why so many nodes failed", "then raise fenceBudget.count: kubectl edit guardconfig cluster"},
	v1alpha1.ReasonBlind: {"if the nodes run, repair the API servers or the network to them",
		"if they have failed, raise blindness.staleHostsPercent: kubectl edit guardconfig cluster", "or make sure that HOST is off, and say so: ATTEST"},
	v1alpha1.ReasonLossNotConfirmed: {"look at HOST. If it runs, repair its network or reboot it", "if it does not, " + switchOff},
	v1alpha1.ReasonModeNotEnforce:   {"set spec.mode of the apps on HOST to Enforce"},
	v1alpha1.ReasonEtcdQuorum:       {"repair the other nodes of the control plane, or repair HOST", "do not switch HOST off before that: the cluster would lose its API"},
	v1alpha1.ReasonStillAttached:    {"repair the CSI driver or its storage; its error is in: kubectl get volumeattachments -o yaml"},
	v1alpha1.ReasonNoSuccessor:      {"remove the obstacle that is named above", "if the pods can run only on HOST, switch it on"},
	v1alpha1.ReasonHostNeedsRepair:  {"repair HOST as said above"},
	v1alpha1.ReasonCleanUpFails:     {"repair what the message names, so that the driver can remove its order to keep HOST off"},
	v1alpha1.ReasonBanNotLifted:     {"kubectl get networkfences", "repair csi-addons or the CSI driver, so that the ban of HOST is lifted"},
	v1alpha1.ReasonBanMustStay:      {"boot the machine that HOST was", "or, if it will never run again, say so: kubectl guard attest HOST --machine-removed --reason TEXT"},
	v1alpha1.ReasonWriteRefused:     {"repair the webhook that is named above, or exempt Holdfast from it or from that policy"},
	v1alpha1.ReasonPermitRefused:    {"do by hand what the message above names", "report the defect, with the output of: kubectl guard support-bundle"},
	v1alpha1.ReasonHostStaysOff:     {"find out why HOST failed, and switch it on by hand", "if it is gone for good: kubectl delete node HOST"},
}

func lookUp(key string, first, second map[string][]string) []string {
	if advice := first[key]; advice != nil {
		return advice
	}
	return second[key]
}

// Advice says how a person can help with an incident.
func Advice(s *cluster.State, h *v1alpha1.HostIncident) []string {
	if !h.InForce() {
		return nil
	}
	words := wordingOf(s, h)
	advice := lookUp(h.Status.Verdict, words.byVerdict, byVerdict)
	if strings.Contains(h.Status.Next, evidence.MayServe) {
		advice = ifMayServe
	}
	if strings.Contains(h.Status.Next, plan.VolumesAwaitKubelet) {
		advice = ifOnlyVolumes
	}
	if strings.Contains(h.Status.Next, report.KubeletCutOff) {
		advice = ifCutOff
	}
	if strings.HasPrefix(h.Status.Next, report.WatchdogDue) {
		advice = ifWatchdogDue
	}
	if h.Status.Proof == nil && slices.ContainsFunc(h.Status.Evidence, func(e v1alpha1.EvidenceRecord) bool { return e.Source == report.SourceMaintenance }) {
		advice = ifInMaintenance
	}
	if c := meta.FindStatusCondition(h.Status.Conditions, v1alpha1.ConditionBlocked); c != nil && c.Status == metav1.ConditionTrue {
		switch known := lookUp(c.Reason, words.byReason, byReason); {
		case c.Reason == v1alpha1.ReasonHostNeedsRepair && h.Status.Step == v1alpha1.StepHolding: // the verdict says more
		case known != nil:
			advice = known
		default:
			advice = []string{"do what is said above"} // a newer manager has a reason that this plugin does not know
		}
	}
	attest := "kubectl guard attest " + h.Spec.NodeName
	if cluster.RefusesAttestations(h) != nil {
		attest += " --override"
	}
	fill := strings.NewReplacer("HOST", h.Spec.NodeName, "ATTEST", attest+" --reason TEXT")
	var out []string
	for _, line := range advice {
		out = append(out, fill.Replace(line))
	}
	for _, d := range h.Status.Settings {
		// The pods of a machine that is gone move in mode Shadow too.
		movesAnyway := d.Value == string(v1alpha1.ModeShadow) && h.Status.Proof != nil && h.Status.Proof.Strength == v1alpha1.ProofGone
		if d.Setting == "mode" && d.Value != string(v1alpha1.ModeEnforce) && !movesAnyway {
			out = append(out, strings.Join(d.By, ", ")+" has mode "+d.Value+", so its pods are not moved, and the node is not switched off while it has power: set Enforce to allow that")
		}
	}
	return out
}
