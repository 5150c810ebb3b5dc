// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package report

import (
	"testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// TestMeaningOfStoredProofs spells out what releases have stored, independently of the table of proofs.
func TestMeaningOfStoredProofs(t *testing.T) {
	type meaning struct {
		reason                             string
		mayRun, refutable, byMachine, gone bool
	}
	met := map[evidence.ProofKind]bool{}
	for _, c := range []struct {
		strength v1alpha1.ProofStrength
		method   string
		want     meaning
	}{
		{"Detached", "volumes", meaning{reason: v1alpha1.ReasonVolumesDetached, mayRun: true}},
		{"Detached", "ban", meaning{reason: v1alpha1.ReasonBlocklisted, mayRun: true}},
		{"Attested", "attestation", meaning{reason: v1alpha1.ReasonAttested, refutable: true}},
		{"SelfFenced", "self-fence", meaning{reason: v1alpha1.ReasonSelfFenced, refutable: true, byMachine: true}},
		{"PowerOff", "bmc, pdu", meaning{reason: v1alpha1.ReasonVerifiedOff, refutable: true, byMachine: true}},
		{"PowerOff", "attestation", meaning{reason: v1alpha1.ReasonVerifiedOff, refutable: true, byMachine: true}}, // a device of that name
		{"PowerOff", "device+attestation", meaning{reason: v1alpha1.ReasonAttested, refutable: true}},
		{"Gone", "ec2", meaning{reason: v1alpha1.ReasonVerifiedGone, refutable: true, byMachine: true, gone: true}},
		{"Gone", "provider+silence", meaning{reason: v1alpha1.ReasonVerifiedGone, refutable: true, gone: true}},
		{"Gone", "removal+attestation", meaning{reason: v1alpha1.ReasonAttested, refutable: true}},
	} {
		kind := ProofKind(&v1alpha1.Proof{Strength: c.strength, Method: c.method, Blocklist: c.method == "ban"})
		met[kind] = true
		got := meaning{kind.Reason(), kind.HostMayRun(), kind.RefutedByLife(), kind.ByMachine(), kind.MachineGone()}
		if got != c.want || kind.Strength().String() != string(c.strength) {
			t.Errorf("%s by %s has the strength %s and means %+v, want %+v", c.strength, c.method, kind.Strength(), got, c.want)
		}
	}
	for _, kind := range evidence.ProofKinds() {
		if !met[kind] {
			t.Errorf("add a stored proof of kind %d (%s) to this test", kind, kind.Reason())
		}
	}
}
