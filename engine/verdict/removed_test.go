// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verdict_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// removed is a silent host whose device does not answer. An attestation says that its machine is out of service for
// good. The apps ask for PowerOff.
func removed() (evidence.Snapshot, verdict.Policy) {
	s, p := confirmed()
	s.Journal.Attempts = nil
	s.Attestations[0].ConfirmsOff, s.Attestations[0].MachineRemoved = "", "M"
	return s, p
}

// replaced is that host after another machine has taken its Node's name.
func replaced() (evidence.Snapshot, verdict.Policy) {
	s, p := removed()
	s.Node.SystemUUID, s.Node.BootID, s.Node.MachineSince, s.Node.FencedTaint, s.Node.Ready = "m2", "b2", s.At-evidence.Instant(time.Minute), false, evidence.ReadyTrue
	return s, p
}

// TestDecideMachineRemoved lists the evidence that keeps such an attestation from counting.
func TestDecideMachineRemoved(t *testing.T) {
	s, p := removed()
	found := verdict.Decide(s, p)
	if found.Rule() != "AttestedDead" || found.Proof.Strength != evidence.StrengthGone || !found.Proof.IsStrongAttestation() || found.Statement != evidence.ProofMachineRemoved {
		t.Fatalf("got %s by %s, %+v: %s", found.Class, found.Rule(), found.Proof, found.MissingForProof)
	}
	for missing, take := range map[string]func(*evidence.Snapshot){
		"machine m9 is removed":      func(s *evidence.Snapshot) { s.Attestations[0].MachineRemoved = "m9" },
		"devices of the node are":    func(s *evidence.Snapshot) { s.NoMethodReason = "two profiles select it" },
		"minimumProof is":            func(s *evidence.Snapshot) { s.Attestations[0].MachineRemoved = "" },
		"ipmi is being read":         func(s *evidence.Snapshot) { s.Power[0].BeingRead = true },
		"read, and may read On":      func(s *evidence.Snapshot) { s.Power[0].BeingRead, s.Power[0].LastState = true, evidence.PowerOff },
		"its Secret cannot be read":  func(s *evidence.Snapshot) { s.Power[0].NotAsked = true },
		"ipmi reads On":              func(s *evidence.Snapshot) { s.Power[0].LastOn = s.At },
		"showed life since":          func(s *evidence.Snapshot) { s.Node.StatusSeen, s.Node.StatusNotBefore = true, s.At },
		"was refuted":                func(s *evidence.Snapshot) { s.Journal.Distrusted = []string{evidence.MethodMachineRemoved} },
		"has expired":                func(s *evidence.Snapshot) { s.Attestations[0].Valid = false },
		"does not carry the fenced":  func(s *evidence.Snapshot) { s.Node.FencedTaint = false },
		"the Node, its Lease or its": func(s *evidence.Snapshot) { s.Node = evidence.Node{Read: true, Missing: true, At: s.At} },
	} {
		s, p := removed()
		take(&s)
		if found := verdict.Decide(s, p); found.Class == verdict.Lost || found.Proof.Fresh || !strings.Contains(found.MissingForProof, missing) {
			t.Errorf("%s: got %s by %s: %s", missing, found.Class, found.Rule(), found.MissingForProof)
		}
	}
}

func TestOnAgainstAStatementOutlastsALookWithoutDevices(t *testing.T) {
	s, p := removed()
	s.Journal.Reports = []evidence.LossReport{{Source: s.Attestations[0].Source(), OnDevices: []string{"ipmi"}}}
	s.Power = nil
	if got := verdict.Decide(s, p).Reports; len(got) == 0 || !slices.Equal(got[0].OnDevices, []string{"ipmi"}) {
		t.Errorf("the journal would get %+v", got)
	}
}

// TestDecideMachineReplaced: the first machine may still write until the Node has been unchanged for long enough, or
// while it shows a sign of life.
func TestDecideMachineReplaced(t *testing.T) {
	s, p := replaced()
	if found := verdict.Decide(s, p); found.Rule() != "NewBoot" || found.Proof.Fresh {
		t.Fatalf("got %s by %s, %+v: %s", found.Class, found.Rule(), found.Proof, found.MissingForProof)
	}
	for missing, take := range map[string]func(*evidence.Snapshot, *verdict.Policy){
		"":                      func(s *evidence.Snapshot, _ *verdict.Policy) { s.Attestations = nil },
		"machine m9 is removed": func(s *evidence.Snapshot, _ *verdict.Policy) { s.Attestations[0].MachineRemoved = "m9" },
		"minimumProof is":       func(s *evidence.Snapshot, _ *verdict.Policy) { s.Attestations[0].MachineRemoved = "" },
		"of boot b2":            func(s *evidence.Snapshot, _ *verdict.Policy) { s.Attestations[0].BootID = "b2" },
		"it was there before":   func(s *evidence.Snapshot, _ *verdict.Policy) { s.Node.MachineSince = s.Attestations[0].FirstSeen + 1 },
		"for 40s": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.Node.MachineSince, s.Attestations[0].FirstSeen = s.At-1, s.At
		},
		"for 1m30s":        func(_ *evidence.Snapshot, p *verdict.Policy) { p.ConfirmAfter = 90 * time.Second },
		"ipmi reads On":    func(s *evidence.Snapshot, _ *verdict.Policy) { s.Power[0].LastOn = s.At },
		"cannot be listed": func(s *evidence.Snapshot, _ *verdict.Policy) { s.Listed = false },
		"agent of the first machi": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.AgentReports = evidence.AgentReports{Enabled: true, OwnReport: evidence.Report{BootID: "b1", LifeSign: evidence.LifeSign{Heard: true, NotBefore: s.At}}}
		},
	} {
		s, p := replaced()
		take(&s, &p)
		if found := verdict.Decide(s, p); found.Rule() != "OtherMachine" || !strings.Contains(found.MissingForProof, missing) {
			t.Errorf("%s: got %s by %s: %s", missing, found.Class, found.Rule(), found.MissingForProof)
		}
	}
}

// TestDecideRecreatedNode: a recreated Node names the same machine by system UUID and boot ID. Without a boot ID its
// UID must be the same.
func TestDecideRecreatedNode(t *testing.T) {
	for _, boot := range []string{"b1", ""} {
		s, p := provenOff()
		s.Node.UID, s.Node.BootID, s.Host.BootID = "other", boot, boot
		if found := verdict.Decide(s, p); (found.Class == verdict.Lost) != (boot != "") {
			t.Errorf("boot %q: got %s by %s: %s", boot, found.Class, found.Rule(), found.MissingForProof)
		}
	}
}
