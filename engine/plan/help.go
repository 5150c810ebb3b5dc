// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// This file has the words by which a refusal tells a human how to lift it.

var blockedByHold = block{BlockActionHold, "onHostLoss.action is Hold, so pods stay on the node: bring the node back, or set FenceAndMigrate"}

// helpWithUnknown has the remedy for the rule that has left the verdict open, if there is one.
func helpWithUnknown(f *facts) block {
	switch f.found.Rule() {
	case verdict.RuleNodeMissing:
		return block{BlockNodeMissing, "the Node object is gone while the incident is open: let the machine register again, or create a Node of that name by hand" + removalHint(f)}
	case verdict.RuleNotObservable:
		return helpWithUnobservable(f)
	case verdict.RuleOtherMachine:
		return block{BlockOtherMachine, "another machine has taken the Node's name, and the first one may still write: power it off by hand" + removalHint(f)}
	case verdict.RuleDeviceContradicted:
		return block{BlockDeviceContradicted, "the fence device reads Off while the node shows life: repair the device, or power the node off by hand"}
	default:
		return block{}
	}
}

func helpWithUnobservable(f *facts) block {
	cause := "For the next time, open port 10250 or a probe's port to the manager, or enable agents (spec.witness.enabled of the GuardConfig)"
	switch {
	case f.seen.Cluster.ObserverCameLate:
		cause = "The manager has started on its node only after this one stopped reporting"
	case f.seen.Heir() != "":
		cause = "For the next time, give the node an InternalIP that never moves, or let the manager probe a pod that has an address of its own"
	}
	ifDead := switchOffAdvice(f)
	if f.devices.readingOn() == "" && removalWouldCount(f) {
		ifDead += ", or make sure that this node is off and attest its loss"
	}
	return block{BlockNotObservable, "the node does not report, and nobody can tell whether it lives: if it runs, restart its kubelet or reboot it; if it is dead, " +
		ifDead + ". " + cause + removalHint(f) + reportHint(f)}
}

// helpWithFinalizer asks for help once the owner of a finalizer has had time to remove it, as the Job controller does.
func helpWithFinalizer(j evidence.Journal) block {
	if j.StepFor < evidence.FailingAfter {
		return block{}
	}
	return block{BlockForeignFinalizer, "pods of the lost node are deleted but kept by finalizers that are not Holdfast's: " +
		"find out who set them, and have them removed"}
}

// helpWithMethods says why the candidates, if there are any, do not fence the host. A device that is being read may change that.
func helpWithMethods(f *facts, candidates []evidence.Power) block {
	if len(f.seen.Power) == 0 {
		why := cmp.Or(f.seen.NoMethodReason, "add one that selects it, or narrow those that overlap")
		return block{BlockNoMethod, "no FencingProfile can be used for this node: " + why + removalHint(f) + providerHint(f)}
	}
	if slices.ContainsFunc(f.seen.Power, func(device evidence.Power) bool { return device.BeingRead }) {
		return block{}
	}
	why := ""
	if unusable := f.methods(func(m methodFacts) bool { return !m.isCandidate() }); len(unusable) > 0 {
		why = f.ofMethod(unusable[len(unusable)-1]).whyUnusable()
	}
	if len(candidates) > 0 {
		why = strings.TrimPrefix(why+"; no usable method cuts volume "+evidence.UncutVolume(f.seen.Unreleased(), candidates), "; ")
	}
	return block{BlockNoMethod, "no fencing method can be used (" + why + "): " + remedyForMethods(f) + providerHint(f)}
}

// remedyForMethods says what a human can do if the host has fencing methods and none can be used.
func remedyForMethods(f *facts) string {
	if f.found.ProofRefuted {
		return rebootRefuted
	}
	if f.anyMethod(methodFacts.onlyErases) {
		return remedyForErasure
	}
	if on := f.devices.readingOn(); on != "" && !f.seen.OtherMachine() {
		return fmt.Sprintf("correct that, or switch the node off by hand. If the machine is dead and %s goes on reading On, as the API of a failed hypervisor may, "+
			"take the node out of its FencingProfile and then attest its loss: no attestation counts while a device reads On", on)
	}
	return "correct that, or switch the node off by hand and attest it" + attestationHint(f)
}

// helpWithAttempt tells a human what to do about an attempt that no reading will settle.
func helpWithAttempt(f *facts) block {
	a, yes := f.attempts.firstUnsettled()
	if !yes || f.devices.state(a.Method) != evidence.PowerUnread || f.devices.beingRead(a.Method) {
		return block{}
	}
	unanswered := a.State != evidence.AttemptAccepted && a.CallEnded
	if !a.EffectOverdue && !unanswered || a.Blocklist && f.awaitsCSIAddons() {
		return block{}
	}
	return block{BlockUnsettledAttempt, fmt.Sprintf("the effect of Off command %s by %s is not known, and %s%s", a.ID, a.Method, whyUnread(f, a.Method), attestationHint(f))}
}

// whyUnread says why the device of a commanded method cannot be read, and what to do about it.
func whyUnread(f *facts, method string) string {
	seen := &f.seen
	for _, device := range seen.Power {
		switch {
		case device.Method != method:
		case device.Blocklists && slices.ContainsFunc(seen.FenceBans(), isPending):
			return device.UnreadReason + rebootBeforeBan(f) + storageRemedy(seen, "Repair csi-addons and the CSI driver")
		case device.Detaches && !device.Blocklists && slices.ContainsFunc(seen.Attachments, evidence.Attachment.BeingDetached):
			return device.UnreadReason + storageRemedy(seen, "Repair the CSI driver or its storage, so that the volumes are detached")
		case device.Detaches:
			return device.UnreadReason + ": reboot the node, or switch the node off by hand and attest it"
		case device.UnreadReason != "" && device.State == evidence.PowerUnread:
			return fmt.Sprintf("%s cannot be read (%s): repair the device", method, device.UnreadReason)
		default:
			return method + " cannot be read: repair the device"
		}
	}
	switch {
	case seen.NoMethodReason != "":
		return seen.NoMethodReason
	case len(seen.Power) == 0:
		return "no FencingProfile selects this node any more: put it back"
	default:
		return "the FencingProfile does not name that device any more: put it back"
	}
}

// switchOffAdvice says how a human gets the pods off a host. That takes a device which can tell that the host is off.
func switchOffAdvice(f *facts) string {
	const words = "switch it off by hand, which moves its pods"
	device := slices.IndexFunc(f.seen.Power, func(p evidence.Power) bool { return !p.Detaches })
	lives := f.found.Class == verdict.Hung || f.found.Class == verdict.Isolated // its silence would be news, and let the storage fence it
	switch {
	case f.anyMethod(func(m methodFacts) bool {
		return (lives || !m.device.Detaches) && (m.device.BeingRead || m.whyUnusable() == "")
	}):
		return words
	case device < 0:
		return words + " once a FencingProfile gives it a fence device"
	default:
		return words + " once you repair the device (" + f.ofMethod(f.seen.Power[device]).whyUnusable() + ")"
	}
}

// attestationHint says how a human replaces a missing reading: by confirming the Off command, or that the machine is
// gone.
func attestationHint(f *facts) string {
	if words := confirmHint(f); words != "" {
		return words
	}
	return removalHint(f)
}

// confirmHint says how a human confirms an Off command whose device cannot be read any more. A BMC on a shared network
// card is unreachable while its host is off.
func confirmHint(f *facts) string {
	taken := slices.IndexFunc(f.seen.Journal.Attempts, func(a evidence.Attempt) bool {
		return a.Accepted() && !a.Detach && f.devices.state(a.Method) == evidence.PowerUnread && !f.seen.Journal.Distrusts(a.Method)
	})
	if taken < 0 {
		return ""
	}
	return fmt.Sprintf(". Or look at the machine: if it is off and will stay off, create a HostAttestation with nodeName %s, bootID %s and confirmsOff %s/%s",
		f.seen.Host.Node, f.seen.Host.BootID, f.seen.Journal.Name, f.seen.Journal.Attempts[taken].ID)
}

// removalHint says how a human ends an incident whose machine will never answer again, with the values to write. If a
// human's statement exists already, it also says why that does not count.
func removalHint(f *facts) string {
	words, h := "", f.seen.Host
	switch on := f.devices.readingOn(); {
	case on != "" && f.seen.OtherMachine():
		words = fmt.Sprintf(". %s reads On for machine %s; if that device now belongs to the other machine, remove the node from the FencingProfile until the incident is over", on, h.SystemUUID)
	case on == "" && removalWouldCount(f):
		words = fmt.Sprintf(". If machine %s is out of service for good, create a HostAttestation with nodeName %s, bootID %s and machineRemoved %s", h.SystemUUID, h.Node, h.BootID, h.SystemUUID)
	}
	if strings.HasPrefix(f.found.MissingForProof, "attestation ") {
		words += "; " + f.found.MissingForProof
	}
	return words
}

// removalWouldCount reports whether a statement that the machine is removed would be accepted, as far as is known.
func removalWouldCount(f *facts) bool {
	inDoubt := f.found.Class == verdict.Unknown && !f.found.ProofRefuted
	silent := f.found.Class == verdict.Silent || inDoubt
	return silent && !f.seen.Journal.AttestationRefuted() && f.seen.NoMethodReason == "" && f.seen.Host.SystemUUID != "" && f.seen.Host.BootID != ""
}

// providerHint says what the machine's provider has to do with a host that cannot be fenced, as a sentence that follows
// another.
func providerHint(f *facts) string {
	switch {
	case f.found.ProofRefuted:
		return ""
	case reportHint(f) != "":
		return reportHint(f)
	case f.policy.Trusts(f.seen.Host) && !f.seen.Journal.Distrusts(evidence.MethodProvider):
		return ". Or terminate the instance: the pods move once " + f.seen.Host.Provider() + verdict.ReportsGone
	default:
		return ""
	}
}

// reportHint says why the provider's report does not count, as a sentence that follows another. It is empty without such a report.
func reportHint(f *facts) string {
	return reasonIf(strings.Contains(f.found.MissingForProof, verdict.ReportsGone), ". Also, "+f.found.MissingForProof)
}
