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

// provenOff is a snapshot with full proof: the right machine in the right boot was commanded Off, tainted, then read
// Off, and has been silent since.
func provenOff() (evidence.Snapshot, verdict.Policy) {
	s := snapshotOf("late", "Unknown", "none", "fails", "Off")
	s.Node.FencedTaint = true
	s.Writers[0].Volumes = []evidence.Volume{{Claim: "data-db-0", Driver: "csi.example.org"}}
	s.Journal = evidence.Journal{Name: "i", Step: evidence.StepFencing,
		Attempts: []evidence.Attempt{{ID: "off-1", Method: "ipmi", State: evidence.AttemptSettled}}}
	return s, verdict.Policy{BlindPercent: 50, BlindAPISilent: 5 * time.Second,
		Settings: verdict.Settings{ConfirmAfter: 15 * time.Second, MinimumProof: evidence.StrengthPowerOff}}
}

// TestHostIsLostOnlyByWholeProof removes one part of a full proof at a time. The host is then not lost, and
// MissingForProof names the part.
func TestHostIsLostOnlyByWholeProof(t *testing.T) {
	s, p := provenOff()
	if found := verdict.Decide(s, p); found.Class != verdict.Lost || !found.Proof.Fresh || !slices.Equal(found.Proof.Parts, []verdict.Part{{Method: "ipmi", Attempt: "off-1", Strength: evidence.StrengthPowerOff}}) {
		t.Fatalf("with full proof: got %s, %+v", found.Class, found.Proof)
	}
	for missing, take := range map[string]func(*evidence.Snapshot, *verdict.Policy){
		"the Node or its Lease cannot be read": func(s *evidence.Snapshot, _ *verdict.Policy) { s.Lease.Read = false },
		"cannot be listed":                     func(s *evidence.Snapshot, _ *verdict.Policy) { s.Listed = false },
		"another boot ID":                      func(s *evidence.Snapshot, _ *verdict.Policy) { s.Node.BootID = "b2" },
		"names another machine":                func(s *evidence.Snapshot, _ *verdict.Policy) { s.Node.SystemUUID = "other" },
		"was not commanded": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.Journal.Attempts[0].State = evidence.AttemptSuperseded
		},
		"fenced taint":              func(s *evidence.Snapshot, _ *verdict.Policy) { s.Node.FencedTaint = false },
		"before the taint was seen": func(s *evidence.Snapshot, _ *verdict.Policy) { s.Node.FencedTaintSince = s.Power[0].At + 1 },
		"known to have taken the Off command": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.Journal.Attempts[0].StateSince = s.Power[0].At + 1
		},
		"has written its Lease a moment ago": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.AgentReports.Enabled = true
			s.AgentLease = evidence.AgentLease{Read: true, BootID: s.Host.BootID, Heartbeat: true, Moved: true, NotAfter: s.At, Age: time.Second}
		},
		"was read too long ago": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.Power[0].At, s.Power[0].Took = s.At-evidence.Instant(15*time.Second+1), 10*time.Second
		},
		"minimumProof is":                       func(_ *evidence.Snapshot, p *verdict.Policy) { p.MinimumProof = evidence.StrengthPowerOff + 1 },
		"do not cut off claim shop/data-db-0":   func(s *evidence.Snapshot, _ *verdict.Policy) { s.Power[0].CoversHost = false },
		"gave a false reading in this incident": func(s *evidence.Snapshot, _ *verdict.Policy) { s.Journal.Distrusted = []string{"ipmi"} },
		"showed life since": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.Apps[0].LastAnswer = s.At - evidence.Instant(5*time.Second)
		},
		"showed life a moment ago": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.Power[0].OffSince, s.Port.HasAnswer, s.Port.LastAnswer = s.At, true, s.At-evidence.Instant(2*time.Second)
		},
		"but pdu reads On": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.Power = append(s.Power, evidence.Power{Method: "pdu", State: evidence.PowerOn, Identity: evidence.IdentityMatches})
		},
		"could still be renewed":   func(s *evidence.Snapshot, _ *verdict.Policy) { reportedAgo(s, 11250*time.Millisecond) },
		"not failed to answer yet": func(s *evidence.Snapshot, _ *verdict.Policy) { reportedAgo(s, 13*time.Second); s.Port.Asked = 0 },
		"w1 hears it": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.AgentReports = evidence.AgentReports{Enabled: true, Peers: []evidence.PeerView{{Node: "w1", Answered: true, At: s.At, State: evidence.GossipSuspect}}}
		},
		"showed life since (agent)": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.AgentReports = evidence.AgentReports{Enabled: true, OwnReport: evidence.Report{BootID: "b1", LifeSign: evidence.LifeSign{Heard: true, NotBefore: s.At - evidence.Instant(5*time.Second)}}}
		},
		"no device reads Off": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.Power[0].State, s.Power[0].LastState = evidence.PowerOn, evidence.PowerOn
		},
		"cannot be read now": func(s *evidence.Snapshot, _ *verdict.Policy) { s.Power[0].Identity = evidence.IdentityDiffers },
	} {
		t.Run(missing, func(t *testing.T) {
			s, p := provenOff()
			take(&s, &p)
			found := verdict.Decide(s, p)
			if found.Class == verdict.Lost || found.Proof.Fresh {
				t.Errorf("got %s by %s", found.Class, found.Rule())
			}
			if missing, _, _ := strings.Cut(missing, " ("); found.MissingForProof == "" || !strings.Contains(found.MissingForProof, missing) {
				t.Errorf("missing for proof: %q", found.MissingForProof)
			}
		})
	}
}

// TestDecideAwaitsLeaseRenewal: the kubelet renews by its lease's duration, whatever leaseStaleSeconds says. See
// docs/adr/0005-what-a-lying-device-is-given.md.
func TestDecideAwaitsLeaseRenewal(t *testing.T) {
	for _, duration := range []time.Duration{8 * time.Second, 40 * time.Second, 2 * time.Minute} {
		atMost := duration/4 + duration/100 // a quarter, and a jitter of four hundredths of it
		s, p := provenOff()
		p.StaleAfter = duration / 8
		s.Lease.Duration, s.Lease.Age = duration, atMost+duration/50
		if found := verdict.Decide(s, p); found.Class == verdict.Lost {
			t.Errorf("lease of %s: a kubelet may renew after %s, but is only awaited for %s", duration, atMost, s.Lease.Age)
		}
		s.Lease.Age = duration*9/32 + 1
		if found := verdict.Decide(s, p); found.Class != verdict.Lost {
			t.Errorf("lease of %s: still awaited after %s: %s", duration, s.Lease.Age, found.MissingForProof)
		}
	}
}

// TestSilenceConfirmed: see docs/adr/0004-contrast-before-confirming.md.
func TestSilenceConfirmed(t *testing.T) {
	s, p := provenOff()
	if !p.SilenceConfirmed(s) {
		t.Fatal("a minute of silence is not confirmed although another host was heard two seconds ago")
	}
	for missing, take := range map[string]func(*evidence.Snapshot, *verdict.Policy){
		"silence for long enough": func(s *evidence.Snapshot, _ *verdict.Policy) { s.Port.HasAnswer, s.Port.LastAnswer = true, s.At },
		"a late lease":            func(s *evidence.Snapshot, p *verdict.Policy) { p.StaleAfter = 10 * time.Minute },
		"another host":            func(s *evidence.Snapshot, _ *verdict.Policy) { s.Cluster.OtherHostSeen = false },
		"another host, heard well after": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.Cluster.OtherHostNotBefore = s.LastLife() + evidence.Instant(12*time.Second)
		},
		"a majority of the peers": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.AgentReports = evidence.AgentReports{Enabled: true, Expected: 1}
		},
		"no peer with a sign of life": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.AgentReports = evidence.AgentReports{Enabled: true, Peers: []evidence.PeerView{{Node: "w1", Answered: true, At: s.At, State: evidence.GossipAlive}}}
		},
		"an observer that has watched for long enough": func(s *evidence.Snapshot, _ *verdict.Policy) { s.Cluster.ObservedFor = 10 * time.Second },
	} {
		t.Run(missing, func(t *testing.T) {
			s, p := provenOff()
			take(&s, &p)
			if p.SilenceConfirmed(s) {
				t.Errorf("confirmed without %s", missing)
			}
		})
	}
}

// TestDecideAgentRefutesProof: an answer of the host's agent, to whomever, refutes the proof if it came after the
// device first read Off. For an observer that has read no device, it must have come after the observer first saw the
// proof.
func TestDecideAgentRefutesProof(t *testing.T) {
	for name, c := range map[string]struct {
		heard   time.Duration // not before so long ago
		boot    string
		read    bool
		refuted bool
	}{
		"after the first reading of Off":                     {20 * time.Second, "b1", true, true},
		"at the first reading of Off":                        {time.Minute, "b1", true, false},
		"before the first reading of Off":                    {2 * time.Minute, "b1", true, false},
		"after the first reading of Off, in the next boot":   {20 * time.Second, "b2", true, false},
		"after a proof by another observer":                  {20 * time.Second, "b1", false, true},
		"before a proof by another observer":                 {40 * time.Second, "b1", false, false},
		"after a proof by another observer, in another boot": {20 * time.Second, "b2", false, false},
	} {
		s, p := provenOff()
		ago := func(d time.Duration) evidence.Instant { return s.At - evidence.Instant(d) }
		s.Journal.ProofRecorded, s.Journal.Proof, s.Journal.ProvenSince = true, evidence.ProofPowerOff, ago(30*time.Second)
		s.Apps = nil
		pw := &s.Power[0]
		pw.State, pw.Identity, pw.LastState = evidence.PowerUnread, evidence.IdentityUnchecked, evidence.PowerUnread
		if c.read {
			pw.LastState, pw.HasOff, pw.OffSince, pw.LastOff = evidence.PowerOff, true, ago(time.Minute), ago(25*time.Second)
		} else {
			pw.HasOff = false
		}
		s.AgentReports = evidence.AgentReports{Enabled: true, Peers: []evidence.PeerView{{Node: "w1", AgentBoot: c.boot, Agent: evidence.LifeSign{Heard: true, NotBefore: ago(c.heard), NotAfter: ago(c.heard)}}}}
		if found := verdict.Decide(s, p); found.ProofRefuted != c.refuted {
			t.Errorf("agent heard %s: refuted %v by %s, want %v", name, found.ProofRefuted, found.Rule(), c.refuted)
		}
	}
}

// TestDecideStatusRefutesProof: each reconcile reads the Node before the device. So a status that is new in the next
// reconcile cannot be dated after the last reading of Off. It counts from the first reading of Off, because a boot that
// was off does not come back.
func TestDecideStatusRefutesProof(t *testing.T) {
	for _, c := range []struct {
		name    string
		posted  time.Duration // not before so long ago
		refuted bool
	}{
		{"between the last two reconciles", 20*time.Second + time.Millisecond, true},
		{"at the first reading of Off", time.Minute, false},
		{"before the host died", 2 * time.Minute, false},
	} {
		s, p := provenOff()
		ago := func(d time.Duration) evidence.Instant { return s.At - evidence.Instant(d) }
		s.Journal.ProofRecorded, s.Journal.Proof = true, evidence.ProofPowerOff
		s.Node.Ready, s.Node.StatusSeen, s.Node.StatusNotBefore = evidence.ReadyTrue, true, ago(c.posted)
		pw := &s.Power[0]
		pw.State, pw.LastState, pw.HasOn, pw.LastOn = evidence.PowerOn, evidence.PowerOn, true, s.At
		pw.HasOff, pw.OffSince, pw.LastOff = true, ago(time.Minute), ago(20*time.Second)
		if found := verdict.Decide(s, p); found.ProofRefuted != c.refuted {
			t.Errorf("status posted %s: refuted %v by %s, want %v", c.name, found.ProofRefuted, found.Rule(), c.refuted)
		}
	}
}

// TestDecideOldStatusKeepsProof: a new leader that has watched the Nodes all along has not read the device yet.
func TestDecideOldStatusKeepsProof(t *testing.T) {
	for posted, refuted := range map[time.Duration]bool{2 * time.Minute: false, 31 * time.Second: false, 10 * time.Second: true} {
		s, p := provenOff()
		ago := func(d time.Duration) evidence.Instant { return s.At - evidence.Instant(d) }
		s.Journal.ProofRecorded, s.Journal.Proof, s.Journal.ProvenSince = true, evidence.ProofPowerOff, ago(30*time.Second)
		s.Node.StatusSeen, s.Node.StatusNotBefore = true, ago(posted)
		pw := &s.Power[0]
		pw.State, pw.Identity, pw.LastState, pw.HasOff = evidence.PowerUnread, evidence.IdentityUnchecked, evidence.PowerUnread, false
		if found := verdict.Decide(s, p); found.ProofRefuted != refuted {
			t.Errorf("status posted %s ago, proof seen %s ago: refuted %v by %s, want %v", posted, 30*time.Second, found.ProofRefuted, found.Rule(), refuted)
		}
	}
}

// reportedAgo sets the kubelet's last report to d ago, and lets its port answer until then.
func reportedAgo(s *evidence.Snapshot, d time.Duration) {
	s.Lease.Age, s.Lease.NotBefore = d, s.At-evidence.Instant(d+time.Second)
	s.Port.ProbeHistory = silentSince(s.At - evidence.Instant(d))
}

// lost is a host that is proven lost although its lease is young, because its agent's Lease update is overdue.
func lost() (evidence.Snapshot, verdict.Policy) {
	s, p := provenOff()
	ago := func(d time.Duration) evidence.Instant { return s.At - evidence.Instant(d) }
	reportedAgo(&s, 6*time.Second)
	s.Apps[0].FailingFor, s.Apps[0].LastAnswer = 5*time.Second, ago(5*time.Second)
	s.Power[0].OffSince = ago(4 * time.Second)
	s.AgentReports = evidence.AgentReports{Enabled: true, Expected: 1, Peers: []evidence.PeerView{{Node: "w1", Answered: true, At: s.At, State: evidence.GossipDead,
		StateFor: 2500 * time.Millisecond, AgentBoot: "b1", Agent: evidence.LifeSign{Heard: true, NotBefore: ago(5 * time.Second), NotAfter: ago(5 * time.Second)}}}}
	s.AgentReports.OwnReport = evidence.Report{LifeSign: s.AgentReports.Peers[0].Agent, BootID: "b1", API: evidence.HealthAlive}
	s.AgentLease = evidence.AgentLease{Read: true, At: s.At, Asked: s.At, BootID: "b1", Interval: time.Second, Age: time.Minute}
	s.Lease.Age = 12 * time.Second
	return s, p
}

// TestDecideProofWithAgents: the silence of the agent replaces no part of the proof.
func TestDecideProofWithAgents(t *testing.T) {
	s, p := lost()
	if found := verdict.Decide(s, p); found.Class != verdict.Lost || !found.Proof.Fresh {
		t.Fatalf("got %s by %s: %s", found.Class, found.Rule(), found.MissingForProof)
	}
	for missing, take := range map[string]func(*evidence.Snapshot, *verdict.Policy){
		"could still be renewed":               func(s *evidence.Snapshot, _ *verdict.Policy) { s.Lease.Age = 6 * time.Second },
		"the Node or its Lease cannot be read": func(s *evidence.Snapshot, _ *verdict.Policy) { s.Lease.Read = false },
		"not failed to answer yet":             func(s *evidence.Snapshot, _ *verdict.Policy) { s.Port.Asked = 0 },
		"showed life a moment ago (quiet)": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.AgentReports.Peers[0].Agent.NotBefore, s.Power[0].OffSince = s.At-evidence.Instant(2900*time.Millisecond), s.At-evidence.Instant(2*time.Second)
		},
		"was not commanded": func(s *evidence.Snapshot, _ *verdict.Policy) { s.Journal.Attempts = nil },
		"Agent by its Lease showed life since": func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.AgentLease.Moved, s.AgentLease.NotBefore = true, s.At-evidence.Instant(time.Second)
		},
	} {
		s, p := lost()
		take(&s, &p)
		found := verdict.Decide(s, p)
		if words, _, _ := strings.Cut(missing, " ("); found.Class == verdict.Lost || !strings.Contains(found.MissingForProof, words) {
			t.Errorf("%s: got %s by %s, missing for proof: %q", missing, found.Class, found.Rule(), found.MissingForProof)
		}
	}
}

// TestDecideProvableIn: a decision just after ProvableIn finds the proof.
func TestDecideProvableIn(t *testing.T) {
	for name, c := range map[string]struct {
		take func(*evidence.Snapshot, *verdict.Policy)
		want time.Duration
	}{
		"the proof is complete":                 {func(*evidence.Snapshot, *verdict.Policy) {}, 0},
		"the kubelet may still renew its lease": {func(s *evidence.Snapshot, _ *verdict.Policy) { s.Lease.Age = 6 * time.Second }, 5250 * time.Millisecond},
		"it showed life a moment ago": {func(s *evidence.Snapshot, _ *verdict.Policy) {
			s.AgentReports.Peers[0].Agent.NotBefore, s.Power[0].OffSince = s.At-evidence.Instant(2900*time.Millisecond), s.At-evidence.Instant(2*time.Second)
		}, 100 * time.Millisecond},
		"time alone changes nothing": {func(s *evidence.Snapshot, _ *verdict.Policy) { s.Journal.Attempts = nil }, 0},
	} {
		s, p := lost()
		c.take(&s, &p)
		if got := verdict.Decide(s, p).ProvableIn; got.Round(time.Millisecond) != c.want || got < c.want {
			t.Errorf("%s: in %v, want just after %v", name, got, c.want)
		}
	}
}
