// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import (
	"testing"
	"time"
)

// signAt is a sign of life that is dated to within two seconds.
func signAt(d time.Duration) LifeSign {
	return LifeSign{Heard: true, NotBefore: ago(d), NotAfter: ago(d - 2*time.Second)}
}

// deadHost is a host that three peers report dead, after each has probed its port and its application without an
// answer.
func deadHost() Snapshot {
	s := Snapshot{At: now, Host: Host{Node: "n0", BootID: "b1"}, Apps: []App{{Pod: "db-0", PodUID: "u", PodFacts: PodFacts{Exclusive: true}}}, Cluster: Cluster{ObservedFor: 20 * time.Second}}
	s.AgentReports = AgentReports{Enabled: true, Expected: 3}
	for _, name := range []string{"n1", "n2", "n3"} {
		s.AgentReports.Peers = append(s.AgentReports.Peers, PeerView{Node: name, Answered: true, At: now, State: GossipDead, StateFor: 15 * time.Second,
			Port: AnswerNone, PortAsked: ago(time.Second), Apps: []RemoteProbe{{PodUID: "u", Answer: RemoteSilent, Asked: ago(time.Second)}}})
	}
	return s
}

func TestHeardByPeerOneIsEnough(t *testing.T) {
	dead := deadHost()
	if _, heard := dead.HeardByPeer(); heard || !dead.PeersReportDead() || !dead.PeerQuorum() || !dead.AppFailsForPeers("u") {
		t.Fatal("a host that all peers report dead counts as heard")
	}
	for name, c := range map[string]struct {
		say  func(*Snapshot, *PeerView)
		want bool
	}{
		"gossip says Alive":                               {func(_ *Snapshot, v *PeerView) { v.State = GossipAlive }, true},
		"gossip says Suspect":                             {func(_ *Snapshot, v *PeerView) { v.State = GossipSuspect }, true},
		"gossip does not know it, and it does not answer": {func(_ *Snapshot, v *PeerView) { v.State = GossipUnread }, false},
		"its agent answers after gossip declared it dead": {func(_ *Snapshot, v *PeerView) { v.Agent = signAt(3 * time.Second) }, true},
		"its agent answered before gossip declared it dead": {func(_ *Snapshot, v *PeerView) {
			v.Agent, v.StateFor = signAt(4*time.Second), 3*time.Second
		}, false},
		"its agent of another boot answers":                  {func(_ *Snapshot, v *PeerView) { v.Agent, v.AgentBoot = signAt(3*time.Second), "b2" }, true},
		"its port refuses":                                   {func(_ *Snapshot, v *PeerView) { v.Port = AnswerReset }, true},
		"its port refused in an earlier round":               {func(_ *Snapshot, v *PeerView) { v.Port, v.PortAsked = AnswerReset, ago(6*time.Second) }, false},
		"its application answers":                            {func(_ *Snapshot, v *PeerView) { v.Apps[0].Answer = RemoteAnswered }, true},
		"its kernel refuses the application's port":          {func(_ *Snapshot, v *PeerView) { v.Apps[0].Answer = RemoteRefused }, true},
		"another pod with the application's address answers": {func(s *Snapshot, v *PeerView) { v.Apps[0].Answer, s.Apps[0].Exclusive = RemoteAnswered, false }, false},
		"the peer does not answer":                           {func(_ *Snapshot, v *PeerView) { v.State, v.Answered = GossipAlive, false }, false},
		"the peer answered in an earlier round":              {func(_ *Snapshot, v *PeerView) { v.State, v.At = GossipAlive, ago(6*time.Second) }, false},
		"the peer is the host's own agent":                   {func(_ *Snapshot, v *PeerView) { v.State, v.Node = GossipAlive, "n0" }, false},
		"no agents are configured":                           {func(s *Snapshot, v *PeerView) { v.State, s.AgentReports.Enabled = GossipAlive, false }, false},
		"no peer is expected, and one answers":               {func(s *Snapshot, v *PeerView) { v.State, s.AgentReports.Expected = GossipAlive, 0 }, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := deadHost()
			c.say(&s, &s.AgentReports.Peers[2])
			words, heard := s.HeardByPeer()
			if heard != c.want {
				t.Errorf("heard %v (%s)", heard, words)
			}
			if heard && s.PeersReportDead() {
				t.Error("heard, but reported dead")
			}
		})
	}
}

func TestPeerQuorum(t *testing.T) {
	for name, c := range map[string]struct {
		say  func(*Snapshot)
		want bool
	}{
		"two of three":                 {func(s *Snapshot) { s.AgentReports.Peers[0].Answered = false }, true},
		"one of three":                 {func(s *Snapshot) { s.AgentReports.Peers = s.AgentReports.Peers[:1] }, false},
		"two of four":                  {func(s *Snapshot) { s.AgentReports.Expected, s.AgentReports.Peers = 4, s.AgentReports.Peers[:2] }, false},
		"one of one":                   {func(s *Snapshot) { s.AgentReports.Expected, s.AgentReports.Peers = 1, s.AgentReports.Peers[:1] }, true},
		"the same peer three times":    {func(s *Snapshot) { s.AgentReports.Peers[1].Node, s.AgentReports.Peers[2].Node = "n1", "n1" }, false},
		"no peer is expected":          {func(s *Snapshot) { s.AgentReports.Expected, s.AgentReports.Peers = 0, nil }, true},
		"without agents":               {func(s *Snapshot) { s.AgentReports.Enabled, s.AgentReports.Peers = false, nil }, true},
		"two of three have not probed": {func(s *Snapshot) { s.AgentReports.Peers[0].Port, s.AgentReports.Peers[1].Port = 0, 0 }, false},
		"two probed in an earlier round": {func(s *Snapshot) {
			s.AgentReports.Peers[0].PortAsked, s.AgentReports.Peers[1].PortAsked = ago(6*time.Second), ago(6*time.Second)
		}, false},
		"probed before the host last answered": {func(s *Snapshot) { s.Port = Port{ProbeHistory: ProbeHistory{HasAnswer: true, LastAnswer: now}} }, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := deadHost()
			c.say(&s)
			if got := s.PeerQuorum(); got != c.want {
				t.Errorf("quorum %v", got)
			}
		})
	}
}

func TestLifeSinceFromPeers(t *testing.T) {
	for name, c := range map[string]struct {
		say   func(*Snapshot, *PeerView)
		since time.Duration
		rank  Rank
	}{
		"its agent answered, in this boot":                    {func(_ *Snapshot, v *PeerView) { v.Agent, v.AgentBoot = signAt(9*time.Second), "b1" }, 10 * time.Second, RankUserspace},
		"its agent answered, and the peer is silent since":    {func(_ *Snapshot, v *PeerView) { v.Agent, v.AgentBoot, v.Answered = signAt(9*time.Second), "b1", false }, 10 * time.Second, RankUserspace},
		"its agent may have answered before":                  {func(_ *Snapshot, v *PeerView) { v.Agent, v.AgentBoot = signAt(9*time.Second), "b1" }, 8 * time.Second, RankNone},
		"its agent answered in another boot":                  {func(_ *Snapshot, v *PeerView) { v.Agent, v.AgentBoot = signAt(9*time.Second), "b2" }, time.Minute, RankNone},
		"its agent answered, and the boot is not known":       {func(s *Snapshot, v *PeerView) { v.Agent, s.Host.BootID = signAt(9*time.Second), "" }, time.Minute, RankNone},
		"only gossip reports it Alive":                        {func(_ *Snapshot, v *PeerView) { v.State = GossipAlive }, time.Minute, RankNone},
		"its port refused":                                    {func(_ *Snapshot, v *PeerView) { v.Port = AnswerReset }, time.Second, RankRefused},
		"its port spoke":                                      {func(_ *Snapshot, v *PeerView) { v.Port = AnswerSpoke }, time.Second, RankUserspace},
		"its port answered before, and does not now":          {func(_ *Snapshot, v *PeerView) { v.PortHeard = signAt(9 * time.Second) }, 10 * time.Second, RankKernel},
		"its application answered before, and does not now":   {func(_ *Snapshot, v *PeerView) { v.Apps[0].Answered = signAt(9 * time.Second) }, 10 * time.Second, RankWriter},
		"its address gave an unexpected answer before":        {func(_ *Snapshot, v *PeerView) { v.Apps[0].Replied = signAt(9 * time.Second) }, 10 * time.Second, RankKernel},
		"another pod with the application's address answered": {func(s *Snapshot, v *PeerView) { v.Apps[0].Answered, s.Apps[0].Exclusive = signAt(time.Second), false }, time.Minute, RankNone},
		"its agent reported to us, in this boot": {func(s *Snapshot, _ *PeerView) {
			s.AgentReports.OwnReport = Report{LifeSign: signAt(9 * time.Second), BootID: "b1"}
		}, 10 * time.Second, RankUserspace},
		"its agent reported to us, in another boot": {func(s *Snapshot, _ *PeerView) {
			s.AgentReports.OwnReport = Report{LifeSign: signAt(9 * time.Second), BootID: "b2"}
		}, time.Minute, RankNone},
		"no agents are configured": {func(s *Snapshot, v *PeerView) { v.Port, s.AgentReports.Enabled = AnswerSpoke, false }, time.Minute, RankNone},
	} {
		t.Run(name, func(t *testing.T) {
			s := deadHost()
			c.say(&s, &s.AgentReports.Peers[0])
			if rank, who := s.LifeSince(ago(c.since)); rank != c.rank {
				t.Errorf("got rank %s by %q", rank, who)
			}
			if silent := s.SilentFor() >= 20*time.Second; silent == (c.rank != RankNone) && c.since < 20*time.Second && c.rank != RankNone {
				t.Errorf("the host counts as silent for %s", s.SilentFor())
			}
		})
	}
}

// TestSilentForUsesNotAfter: an answer that took half a minute is dated to within half a minute. As a sign of life it
// counts from the earliest of these moments, as the end of silence from the latest.
func TestSilentForUsesNotAfter(t *testing.T) {
	s := deadHost()
	v := &s.AgentReports.Peers[0]
	v.AgentBoot, v.Agent = "b1", LifeSign{Heard: true, NotBefore: ago(18 * time.Second), NotAfter: ago(2 * time.Second)}
	if got := s.SilentFor(); got != 2*time.Second {
		t.Errorf("silent for %s, want 2s", got)
	}
	if rank, _ := s.LifeSince(ago(17 * time.Second)); rank != RankNone {
		t.Error("a sign that may have been earlier counts as life since the instant")
	}
	v.Agent.NotAfter = now + Instant(time.Second)
	if got := s.SilentFor(); got != 0 {
		t.Errorf("silent for %s, want 0s", got)
	}
}

func TestAppFailsForPeersNeedsMajority(t *testing.T) {
	for name, c := range map[string]struct {
		say  func(*Snapshot)
		want bool
	}{
		"all":                         {func(*Snapshot) {}, true},
		"one has not probed":          {func(s *Snapshot) { s.AgentReports.Peers[0].Apps = nil }, true},
		"two have not probed":         {func(s *Snapshot) { s.AgentReports.Peers[0].Apps, s.AgentReports.Peers[1].Apps = nil, nil }, false},
		"one gets an answer":          {func(s *Snapshot) { s.AgentReports.Peers[0].Apps[0].Answer = RemoteAnswered }, false},
		"no peer is expected":         {func(s *Snapshot) { s.AgentReports = AgentReports{Enabled: true} }, true},
		"the probe is of another pod": {func(s *Snapshot) { s.Apps[0].PodUID = "other" }, false},
		"it answered in an earlier round": {func(s *Snapshot) {
			a := &s.AgentReports.Peers[0].Apps[0]
			a.Answer, a.Asked = RemoteAnswered, ago(6*time.Second)
		}, true},
		"two probed in an earlier round": {func(s *Snapshot) {
			for i := range 2 {
				s.AgentReports.Peers[i].Apps[0].Asked = ago(6 * time.Second)
			}
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := deadHost()
			c.say(&s)
			if got := s.AppFailsForPeers("u"); got != c.want {
				t.Errorf("fails for peers: %v", got)
			}
		})
	}
}

func TestCurrentReport(t *testing.T) {
	for name, c := range map[string]struct {
		report Report
		want   bool
	}{
		"of this boot":    {Report{LifeSign: signAt(9 * time.Second), BootID: "b1"}, true},
		"of another boot": {Report{LifeSign: signAt(9 * time.Second), BootID: "b2"}, false},
		"too old":         {Report{LifeSign: signAt(11 * time.Second), BootID: "b1"}, false},
		"never":           {Report{BootID: "b1"}, false},
	} {
		s := deadHost()
		s.AgentReports.OwnReport = c.report
		if _, ok := s.CurrentReport(); ok != c.want {
			t.Errorf("%s: current %v", name, ok)
		}
	}
}

func TestPeerLife(t *testing.T) {
	s := deadHost()
	if rank, words := s.PeerLife(); rank != RankNone {
		t.Errorf("got rank %s by %s", rank, words)
	}
	v := &s.AgentReports.Peers[0]
	v.State = GossipAlive
	if rank, _ := s.PeerLife(); rank != RankNone {
		t.Error("the state in gossip counts as life")
	}
	v.Agent, v.AgentBoot = signAt(3*time.Second), "b2"
	if rank, _ := s.PeerLife(); rank != RankNone {
		t.Error("the agent of another boot counts as life of this one")
	}
	v.AgentBoot = "b1"
	if rank, _ := s.PeerLife(); rank != RankUserspace {
		t.Errorf("got rank %s after its agent answered", rank)
	}
	v.Apps[0].Answer = RemoteAnswered
	if rank, _ := s.PeerLife(); rank != RankWriter {
		t.Errorf("got rank %s after its application answered", rank)
	}
	if by, ok := s.AppAnswersPeer("u"); !ok || by != "n1" {
		t.Errorf("the application answers %q, want n1", by)
	}
}

func TestLifeSinceFromAgentLease(t *testing.T) {
	for name, c := range map[string]struct {
		say            func(*Snapshot)
		isolated, life bool
	}{
		"it was updated":                                {func(*Snapshot) {}, true, true},
		"it was updated in another boot":                {func(s *Snapshot) { s.AgentLease.BootID = "b2" }, false, false},
		"it has not changed since the observer started": {func(s *Snapshot) { s.AgentLease.Moved = false }, false, false},
		"it was updated, and cannot be read now":        {func(s *Snapshot) { s.AgentLease.Read = false }, true, true},
		"it was updated long ago":                       {func(s *Snapshot) { s.AgentLease.Age, s.AgentLease.NotBefore = 11*time.Second, ago(12*time.Second) }, false, true},
		"it may have been updated before the instant":   {func(s *Snapshot) { s.AgentLease.NotBefore = ago(21 * time.Second) }, true, false},
		"the next update is due in half a minute": {func(s *Snapshot) {
			s.AgentLease.Interval, s.AgentLease.Age, s.AgentLease.NotBefore = 25*time.Second, 30*time.Second, ago(30*time.Second)
		}, true, false},
		"the next update is overdue": {func(s *Snapshot) {
			s.AgentLease.Interval, s.AgentLease.Age, s.AgentLease.NotBefore = 25*time.Second, 31*time.Second, ago(31*time.Second)
		}, false, false},
		"the next update is announced for tomorrow": {func(s *Snapshot) {
			s.AgentLease.Interval, s.AgentLease.Age, s.AgentLease.NotBefore = 24*time.Hour, 66*time.Second, ago(66*time.Second)
		}, false, false},
		"no agents are configured":          {func(s *Snapshot) { s.AgentReports.Enabled = false }, false, false},
		"the boot of the host is not known": {func(s *Snapshot) { s.Host.BootID, s.AgentLease.BootID = "", "" }, false, false},
	} {
		s := deadHost()
		s.AgentLease = AgentLease{Read: true, At: now, Asked: now, BootID: "b1", Interval: time.Second, Age: time.Second, Moved: true, NotBefore: ago(2 * time.Second)}
		c.say(&s)
		rank, who := s.LifeSince(ago(20 * time.Second))
		if s.AgentReportsIsolation() != c.isolated || (rank == RankUserspace) != c.life {
			t.Errorf("%s: reports isolation %v, and %s shows life of rank %s", name, s.AgentReportsIsolation(), who, rank)
		}
		if _, spoke := s.AgentHeardSince(ago(20 * time.Second)); spoke != c.life {
			t.Errorf("%s: heard %v", name, spoke)
		}
		if last := s.At - Instant(s.AgentLease.Age); c.isolated && s.LastLife() != max(last, ago(20*time.Second)) {
			t.Errorf("%s: last life is %s ago", name, s.At.Sub(s.LastLife()))
		}
	}
}

func TestReportString(t *testing.T) {
	for want, r := range map[string]Report{
		"kubelet unread, runtime unread, API unread": {},
		"kubelet dead, runtime alive, API alive":     {Kubelet: HealthDead, Runtime: HealthAlive, API: HealthAlive, Storage: HealthAlive, Memory: HealthAlive, IO: HealthAlive},
		"kubelet dead, runtime alive, API dead, a volume's device completes nothing, its processes wait for storage": {
			Kubelet: HealthDead, Runtime: HealthAlive, API: HealthDead, Storage: HealthDead, IO: HealthDead},
		"kubelet alive, runtime alive, API alive, its processes wait for memory": {
			Kubelet: HealthAlive, Runtime: HealthAlive, API: HealthAlive, Memory: HealthDead},
	} {
		if got := r.String(); got != want {
			t.Errorf("%+v: %q, want %q", r, got, want)
		}
	}
}
