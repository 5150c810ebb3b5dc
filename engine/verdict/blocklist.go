// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

func blocklisted(in *input) (string, bool) {
	if in.provingRule() != ruleBlocklisted {
		return "", false
	}
	return "csi-addons has confirmed that Ceph refuses the node's mounts (" + in.proof.Methods() + "), and the Node is tainted; the machine may still run", true
}

// bootEnded reports whether the incident's machine has booted again, was verified to be off, or is removed. That its Node is gone
// or names another machine says nothing about it. Nor does a watchdog or a plain attestation count: the ban costs nothing while
// they are right.
func (in *input) bootEnded(refuted bool) bool {
	rebooted := !in.SameBoot() && in.Node.SystemUUID == in.Host.SystemUUID
	doubted := refuted || len(in.Journal.Distrusted) > 0
	provenOff := max(in.proof.Strength, in.Journal.Proof.Strength()) >= evidence.StrengthPowerOff && !doubted
	replaced := in.OtherMachine() && in.replacedAtProvider()
	renamed := in.returnedAs.Node != "" && !doubted
	return rebooted || renamed || provenOff || replaced || slices.ContainsFunc(in.Attestations, in.removesMachineWithoutNode)
}

// removesMachineWithoutNode reports whether an attestation of the machine's removal counts, although no Node names that machine
// any more. With its Node, such an attestation is a proof. That a weaker one was refuted does not matter here, because
// nothing else could end the ban.
func (in *input) removesMachineWithoutNode(a evidence.Attestation) bool {
	kind, _ := in.attestationKind(a)
	if kind != evidence.ProofMachineRemoved || in.whyInvalid(a, kind.Strength()) != "" {
		return false
	}
	if in.OtherMachine() {
		return in.missingForReplacement(a.Source(), a.FirstSeen) == ""
	}
	_, life := in.LifeSince(a.FirstSeen)
	return in.Node.Missing && life == "" && in.ReportOf(a.Source()).OutlivedBy == "" && in.SilentFor() >= in.policy.ConfirmAfter
}
