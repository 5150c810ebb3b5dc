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

// provenReset is a snapshot with full proof by the host's own watchdog. No device can be read. The agent's last Lease
// update announced a reset within 40 s, and is a little older than that and the margin of 5 s.
func provenReset() (evidence.Snapshot, verdict.Policy) {
	s, p := provenOff()
	s.Journal.Attempts = nil
	pw := &s.Power[0]
	*pw = evidence.Power{Method: pw.Method, Level: pw.Level, Strength: pw.Strength, CoversHost: true, State: evidence.PowerUnread, At: pw.At, HasOn: true, LastOn: s.At - evidence.Instant(50*time.Second)}
	s.AgentReports = evidence.AgentReports{Enabled: true}
	s.AgentLease = evidence.AgentLease{Read: true, At: s.At, Asked: s.At, BootID: "b1", Interval: time.Second, Heartbeat: true, ResetWithin: 40 * time.Second, NotAfter: s.At - evidence.Instant(45*time.Second)}
	p.MinimumProof = evidence.StrengthSelfFenced
	return s, p
}

// TestDecideIncompleteWatchdogProof takes one part of a full proof away at a time.
func TestDecideIncompleteWatchdogProof(t *testing.T) {
	s, p := provenReset()
	found := verdict.Decide(s, p)
	part := verdict.Part{Method: evidence.MethodSelfFence, Attempt: evidence.MethodSelfFence, Strength: evidence.StrengthSelfFenced}
	if found.Class != verdict.Lost || found.Rule() != "SelfFenced" || found.Proof.Strength != evidence.StrengthSelfFenced || !slices.Equal(found.Proof.Parts, []verdict.Part{part}) {
		t.Fatalf("with full proof: got %s by %s, %+v: %s", found.Class, found.Rule(), found.Proof, found.MissingForProof)
	}
	if p.MinimumProof = evidence.StrengthAttested; verdict.Decide(s, p).Rule() != "SelfFenced" {
		t.Error("a watchdog is not enough where an attestation would be")
	}
	for missing, take := range map[string]func(*evidence.Snapshot, *verdict.Policy){
		"minimumProof is PowerOff": func(_ *evidence.Snapshot, p *verdict.Policy) { p.MinimumProof = evidence.StrengthPowerOff },
		"has not changed for 45s; the watchdog has certainly reset the node after 45s": func(s *evidence.Snapshot, _ *verdict.Policy) { s.AgentLease.NotAfter++ },
		"has not changed for 1m40s": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.AgentLease.ResetWithin, s.AgentLease.NotAfter = 100*time.Second, s.At-evidence.Instant(100*time.Second)
		},
		"no device reads Off":        func(s *evidence.Snapshot, _ *verdict.Policy) { s.AgentLease.ResetWithin = 0 },
		"no device reads Off (few)":  func(s *evidence.Snapshot, _ *verdict.Policy) { s.AgentLease.ResetWithin = 17 * time.Second },
		"no device reads Off (none)": func(s *evidence.Snapshot, _ *verdict.Policy) { s.AgentReports.Enabled = false },
		"agent cannot be read":       func(s *evidence.Snapshot, _ *verdict.Policy) { s.AgentLease.Read = false },
		"agent cannot be read (no)":  func(s *evidence.Snapshot, _ *verdict.Policy) { s.AgentLease.Missing = true },
		"is of boot b0":              func(s *evidence.Snapshot, _ *verdict.Policy) { s.AgentLease.BootID = "b0" },
		"is of boot , and": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.AgentLease.BootID, s.Host.BootID, s.Node.BootID = "", "", ""
		},
		"read before the Node": func(s *evidence.Snapshot, _ *verdict.Policy) { s.Node.At++ },
		"not changed for 44s": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.Node.At, s.AgentLease.Asked = 0, s.At-evidence.Instant(time.Second)
		},
		"has outlived its watchdog": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.Journal.Distrusted = []string{evidence.MethodSelfFence}
		},
		"has outlived it (seen)": func(s *evidence.Snapshot, _ *verdict.Policy) { s.AgentLease.WatchdogFailed = true },
		"has outlived its watchdog (agent)": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.AgentReports.OwnReport = evidence.Report{BootID: "b1", LifeSign: evidence.LifeSign{Heard: true, NotBefore: s.At}}
		},
		"has outlived its watchdog (kubelet)": func(s *evidence.Snapshot, _ *verdict.Policy) { s.Node.StatusSeen, s.Node.StatusNotBefore = true, s.At },
		"KubeletPort showed life since":       func(s *evidence.Snapshot, _ *verdict.Policy) { s.Port.HasAnswer, s.Port.LastAnswer = true, s.At },
		"no incident is open":                 func(s *evidence.Snapshot, _ *verdict.Policy) { s.Journal = evidence.Journal{} },
		"its Lease or its pods":               func(s *evidence.Snapshot, _ *verdict.Policy) { s.Listed = false },
		"another boot ID":                     func(s *evidence.Snapshot, _ *verdict.Policy) { s.Node.BootID = "b2" },
		"another machine":                     func(s *evidence.Snapshot, _ *verdict.Policy) { s.Node.SystemUUID = "other" },
		"the silence is not confirmed":        func(s *evidence.Snapshot, _ *verdict.Policy) { s.Cluster.OtherHostSeen = false },
		"probed without an answer":            func(s *evidence.Snapshot, _ *verdict.Policy) { s.Port.Answer = evidence.AnswerUnread },
		"fenced taint":                        func(s *evidence.Snapshot, _ *verdict.Policy) { s.Node.FencedTaint = false },
		"ipmi reads On": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.Power[0].State, s.Power[0].Identity = evidence.PowerOn, evidence.IdentityMatches
		},
		"ipmi reads On, or has since": func(s *evidence.Snapshot, _ *verdict.Policy) { s.Power[0].LastOn = s.At },
	} {
		t.Run(missing, func(t *testing.T) {
			s, p := provenReset()
			take(&s, &p)
			found := verdict.Decide(s, p)
			if found.Class == verdict.Lost || found.Proof.Fresh {
				t.Errorf("got %s by %s", found.Class, found.Rule())
			}
			if missing, _, _ := strings.Cut(missing, " ("); missing != "has outlived it" && !strings.Contains(found.MissingForProof, missing) {
				t.Errorf("missing for proof: %q", found.MissingForProof)
			}
		})
	}
}

// TestDecideDistrustsFailedWatchdog: a sign of life of this boot after the announced reset shows that the watchdog
// failed. One that names no boot may come from the next boot.
func TestDecideDistrustsFailedWatchdog(t *testing.T) {
	for name, c := range map[string]struct {
		say    func(*evidence.Snapshot)
		failed bool
	}{
		"no sign of life": {func(*evidence.Snapshot) {}, false},
		"its agent answered after the announced reset": {func(s *evidence.Snapshot) {
			s.AgentReports.OwnReport = evidence.Report{BootID: "b1", LifeSign: evidence.LifeSign{Heard: true, NotBefore: s.At}}
		}, true},
		"its agent answered before the announced reset": {func(s *evidence.Snapshot) {
			s.AgentReports.OwnReport = evidence.Report{BootID: "b1", LifeSign: evidence.LifeSign{Heard: true, NotBefore: s.At - evidence.Instant(time.Second)}}
		}, false},
		"the agent of the next boot answered": {func(s *evidence.Snapshot) {
			s.AgentReports.OwnReport = evidence.Report{BootID: "b2", LifeSign: evidence.LifeSign{Heard: true, NotBefore: s.At}}
		}, false},
		"a kernel answered": {func(s *evidence.Snapshot) { s.Port.HasAnswer, s.Port.LastAnswer = true, s.At }, false},
		"the Lease was updated after the announced reset": {func(s *evidence.Snapshot) { s.AgentLease.WatchdogFailed = true }, true},
		"the Lease is of another boot":                    {func(s *evidence.Snapshot) { s.AgentLease.WatchdogFailed, s.AgentLease.BootID = true, "b0" }, false},
		"no watchdog was announced": {func(s *evidence.Snapshot) {
			s.AgentLease.ResetWithin, s.Node.StatusSeen, s.Node.StatusNotBefore = 0, true, s.At
		}, false},
	} {
		s, p := provenReset()
		c.say(&s)
		if got := slices.Contains(verdict.Decide(s, p).Untrusted, evidence.MethodSelfFence); got != c.failed {
			t.Errorf("%s: distrusted %v, want %v", name, got, c.failed)
		}
	}
	s, p := provenReset()
	s.Journal.ProofRecorded, s.Journal.Proof, s.Journal.ProvenSince = true, evidence.ProofSelfFenced, s.At-evidence.Instant(10*time.Second)
	s.AgentLease.Moved, s.AgentLease.NotBefore, s.AgentLease.NotAfter = true, s.At, s.At
	if found := verdict.Decide(s, p); !found.ProofRefuted || !slices.Equal(found.Untrusted, []string{evidence.MethodSelfFence}) {
		t.Errorf("with a Lease update after the proof: got %s by %s, untrusted %v", found.Class, found.Rule(), found.Untrusted)
	}
}

func TestWatchdogResetCertainAfter(t *testing.T) {
	for bound, due := range map[time.Duration]time.Duration{0: 0, 17 * time.Second: 0, 18 * time.Second: 23 * time.Second, 50 * time.Second: 55 * time.Second, 140 * time.Second: 154 * time.Second} {
		if got := (evidence.AgentLease{ResetWithin: bound}).ResetCertainAfter(); got != due {
			t.Errorf("reset within %s: certain after %s, want %s", bound, got, due)
		}
	}
}

// TestWatchdogIsDueOnlyIfEveryWriterThenMoves: an incident that names a due time calls nobody.
func TestWatchdogIsDueOnlyIfEveryWriterThenMoves(t *testing.T) {
	s, p := provenReset()
	s.AgentLease.NotAfter += evidence.Instant(10 * time.Second)
	s.Writers = append(s.Writers, evidence.Writer{App: "shop/other", UID: "other"})
	for name, change := range map[string]func(*verdict.Settings){
		"is like the first": nil,
		"is in Shadow":      func(other *verdict.Settings) { other.Shadow = true },
		"wants PowerOff":    func(other *verdict.Settings) { other.MinimumProof = evidence.StrengthPowerOff },
	} {
		other := p.Settings
		if change != nil {
			change(&other)
		}
		p.Apps = map[string]verdict.Settings{s.Writers[0].App: p.Settings, "shop/other": other}
		if found := verdict.Decide(s, p); (found.WatchdogProofAt != 0) != (change == nil) {
			t.Errorf("the second app %s: the proof is due at %d; %s", name, found.WatchdogProofAt, found.MissingForProof)
		}
	}
}
