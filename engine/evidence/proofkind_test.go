// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import "testing"

func TestUnknownProofPermitsNothing(t *testing.T) {
	for _, kind := range []ProofKind{ProofNone, 200, ProofKindOf(StrengthNamed("Banned"), "ceph", true)} {
		j := Journal{ProofRecorded: true, Proof: kind}
		for what, so := range map[string]bool{
			"it has no strength":           kind.Strength() == StrengthNone,
			"the host may still run":       kind.HostMayRun(),
			"a sign of life refutes it":    kind.RefutedByLife(),
			"no machine gave it":           !j.ProvenByMachine(),
			"the machine still exists":     !j.MachineGone(),
			"it is nobody's word":          !kind.IsStatement(),
			"it names no method or reason": kind.Method()+kind.Reason() == "",
		} {
			if !so {
				t.Errorf("for kind %d this does not hold: %s", kind, what)
			}
		}
	}
}

// TestEveryProofIsReadBackAsItself fails for a new kind that an incident would store like another one.
func TestEveryProofIsReadBackAsItself(t *testing.T) {
	for _, kind := range ProofKinds() {
		if got := ProofKindOf(StrengthNamed(kind.Strength().String()), kind.Method(), kind.ByBan()); got != kind {
			t.Errorf("kind %d (%s) is read back as kind %d", kind, kind.Reason(), got)
		}
		if kind.Strength() == StrengthNone || kind.Reason() == "" || proofs[kind].giver == 0 {
			t.Errorf("the row of kind %d lacks its strength, its reason or who gives it", kind)
		}
		if kind.IsStatement() && kind.Method() == "" {
			t.Errorf("kind %d has no name by which it could be distrusted", kind)
		}
	}
}
