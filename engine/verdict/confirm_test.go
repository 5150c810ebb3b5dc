// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verdict_test

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// confirmed is a host whose device accepted an Off command and no longer answers. An attestation says that the
// machine is off. The apps ask for PowerOff.
func confirmed() (evidence.Snapshot, verdict.Policy) {
	s, p := provenOff()
	ago := func(d time.Duration) evidence.Instant { return s.At - evidence.Instant(d) }
	s.Power[0] = evidence.Power{Method: "ipmi", Level: 1, Strength: evidence.StrengthPowerOff, CoversHost: true, At: s.At, UnreadReason: "no answer", LastState: evidence.PowerOn, HasOn: true, LastOn: ago(50 * time.Second)}
	s.Journal.Attempts = []evidence.Attempt{{ID: "off-1", Method: "ipmi", State: evidence.AttemptAccepted, PowerBefore: evidence.PowerOn, StateSince: ago(49 * time.Second)}}
	s.Attestations = []evidence.Attestation{{Valid: true, Name: "off-seen", BootID: "b1", ConfirmsOff: "i/off-1", FirstSeen: ago(time.Second), At: s.At}}
	return s, p
}

// TestDecideConfirmedOff takes one part of that away at a time.
func TestDecideConfirmedOff(t *testing.T) {
	s, p := confirmed()
	if found := verdict.Decide(s, p); found.Rule() != "AttestedDead" || found.Proof.Strength != evidence.StrengthPowerOff || !found.Proof.IsConfirmedOff() {
		t.Fatalf("got %s by %s, %+v: %s", found.Class, found.Rule(), found.Proof, found.MissingForProof)
	}
	for name, take := range map[string]func(*evidence.Snapshot){
		"the attestation names no command":             func(s *evidence.Snapshot) { s.Attestations[0].ConfirmsOff = "" },
		"the command is of another incident":           func(s *evidence.Snapshot) { s.Attestations[0].ConfirmsOff = "j/off-1" },
		"the device refused the command":               func(s *evidence.Snapshot) { s.Journal.Attempts[0].State = evidence.AttemptFailed },
		"the device may not have accepted the command": func(s *evidence.Snapshot) { s.Journal.Attempts[0].State = evidence.AttemptUnclear },
		"the device had not read the power before":     func(s *evidence.Snapshot) { s.Journal.Attempts[0].PowerBefore = evidence.PowerUnread },
		"the attestation is older than the command":    func(s *evidence.Snapshot) { s.Journal.Attempts[0].StateSince = s.At },
		"the device gave a false reading":              func(s *evidence.Snapshot) { s.Journal.Distrusted = []string{"ipmi"} },
		"the device only cuts off volumes":             func(s *evidence.Snapshot) { s.Power[0].CoversHost = false },
		"the device has read On since":                 func(s *evidence.Snapshot) { s.Power[0].LastOn = s.At },
		"the host showed life since":                   func(s *evidence.Snapshot) { s.Port.HasAnswer, s.Port.LastAnswer = true, s.At-1 },
		"the attestation is of another boot":           func(s *evidence.Snapshot) { s.Attestations[0].BootID = "b0" },
		"the Node has no taint":                        func(s *evidence.Snapshot) { s.Node.FencedTaint = false },
	} {
		s, p := confirmed()
		take(&s)
		if found := verdict.Decide(s, p); found.Class == verdict.Lost || found.Proof.Fresh {
			t.Errorf("%s: got %s by %s", name, found.Class, found.Rule())
		}
	}
}

// TestDecideOverride takes one part of an attestation with an override away at a time.
func TestDecideOverride(t *testing.T) {
	for name, take := range map[string]func(*evidence.Snapshot){
		"":                                  func(*evidence.Snapshot) {},
		"it is for another incident":        func(s *evidence.Snapshot) { s.Attestations[0].Overrides = "j" },
		"admission may not have checked it": func(s *evidence.Snapshot) { s.Attestations[0].OverrideChecked = false },
		"the host has two profiles":         func(s *evidence.Snapshot) { s.NoMethodReason = "two FencingProfiles" },
		"it has expired":                    func(s *evidence.Snapshot) { s.Attestations[0].Valid = false },
		"the device has read On since":      func(s *evidence.Snapshot) { s.Power[0].LastOn = s.At },
		"the host showed life since":        func(s *evidence.Snapshot) { s.Port.HasAnswer, s.Port.LastAnswer = true, s.At-1 },
	} {
		s, p := confirmed()
		s.Attestations[0].ConfirmsOff, s.Attestations[0].Overrides, s.Attestations[0].OverrideChecked = "", "i", true
		take(&s)
		if found := verdict.Decide(s, p); (found.Proof.Fresh && found.Proof.Satisfies(p.Settings)) != (name == "") {
			t.Errorf("%s: got %s by %s: %s", name, found.Class, found.Rule(), found.MissingForProof)
		}
	}
}

// TestDecideStatusAfterFirstOff: readings half a minute apart begin a new run each, but a status counts from the first
// of them.
func TestDecideStatusAfterFirstOff(t *testing.T) {
	s, p := provenOff()
	ago := func(d time.Duration) evidence.Instant { return s.At - evidence.Instant(d) }
	s.Node.StatusSeen, s.Node.StatusNotBefore = true, ago(10*time.Second)
	s.Power[0].OffSince, s.Power[0].FirstOff = ago(5*time.Second), ago(35*time.Second)
	if found := verdict.Decide(s, p); found.Class == verdict.Lost || len(found.Contradicted) != 1 {
		t.Errorf("got %s by %s, contradicted %v", found.Class, found.Rule(), found.Contradicted)
	}
	s.Power[0].FirstOff = ago(5 * time.Second)
	if found := verdict.Decide(s, p); found.Class != verdict.Lost {
		t.Errorf("with a status from before Off: got %s by %s: %s", found.Class, found.Rule(), found.MissingForProof)
	}
}
