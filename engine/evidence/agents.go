// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import (
	"fmt"
	"strings"
	"time"
)

// AgentReports holds the agents' reports about the host (docs/contributing/witness-agent.md). The zero value is that of a cluster
// without agents.
//
// Agents send ages, not times. So every sign of life here lies between two instants of the observer's own clock.
type AgentReports struct {
	// Enabled is true when agents are configured. While it is false, the other fields do not count.
	Enabled bool
	// Expected is the number of peers that should answer: agents on other hosts that have answered this observer before
	// and whose host is not in trouble itself.
	Expected int
	// Peers holds one entry for each peer that this observer knows. A peer that no longer answers stays listed, with
	// its earlier reports.
	Peers []PeerView
	// OwnReport is the latest report of the host's own agent.
	OwnReport Report
}

// LifeSign is one sign of life, which happened between NotBefore and NotAfter. The zero value means that there was
// none.
type LifeSign struct {
	Heard               bool
	NotBefore, NotAfter Instant
}

// PeerView is the report of a peer, an agent on another host, about the host of the snapshot.
type PeerView struct {
	// Node is the Node that the agent runs on, and Zone the zone of that Node.
	Node, Zone string
	// Answered is true when the peer answered this observer in the latest round. At is when the answer arrived.
	Answered bool
	At       Instant
	// State is the state of the host's agent in gossip, and StateFor how long it has been so. It lags by seconds, so it
	// can raise or end a suspicion but is never a dated sign of life.
	State    Gossip
	StateFor time.Duration
	// Agent is when the host's agent last answered this peer directly, and AgentBoot the boot that it named then.
	Agent     LifeSign
	AgentBoot string
	// Port is the better of the latest answers of the host's kubelet port and agent port to this peer. PortAsked is the
	// instant before which they were not asked. PortHeard is the latest answer other than a refusal. It is kept when
	// later probes are not answered.
	Port      Answer
	PortAsked Instant
	PortHeard LifeSign
	// Heir names the node or pod that had the host's address at PortAsked.
	Heir string
	// Apps holds this peer's probes of the applications on the host.
	Apps []RemoteProbe
	// Backlog is how much longer than usual the peer may take to repeat a probe, because many hosts and pods are suspect.
	Backlog time.Duration
}

// Gossip is the state of a host's agent in gossip.
type Gossip uint8

const (
	// GossipUnread: the peer did not answer, or its gossip does not know the host.
	GossipUnread Gossip = iota
	// GossipAlive, GossipSuspect (does not answer; other agents are asked) and GossipDead (no agent has an answer).
	GossipAlive
	GossipSuspect
	GossipDead
)

// String returns the name used in status.
func (g Gossip) String() string { return [...]string{"unread", "Alive", "Suspect", "Dead"}[g] }

// RemoteAnswer is an application's answer to a peer.
type RemoteAnswer uint8

const (
	// RemoteUnread: not asked, or the request did not leave the peer.
	RemoteUnread RemoteAnswer = iota
	// RemoteSilent: no packet came back in time.
	RemoteSilent
	// RemoteRefused: the connection was refused.
	RemoteRefused
	// RemoteFailed: a kernel answered, but the application answered wrongly or not in time.
	RemoteFailed
	// RemoteAnswered: the application passed its probe.
	RemoteAnswered
)

// String returns the text used in status.
func (t RemoteAnswer) String() string {
	return [...]string{"unread", "silent", "refused", "failed", "answered"}[t]
}

// Rank returns the rank of the answer as a sign of life.
func (t RemoteAnswer) Rank() Rank {
	return [...]Rank{RankNone, RankNone, RankRefused, RankKernel, RankWriter}[t]
}

// RemoteProbe is a peer's probe of one guarded pod. It counts only while the observer's own entry for the pod
// (Snapshot.Apps) is exclusive.
type RemoteProbe struct {
	PodUID string
	// Answer is the latest answer. Asked is the instant before which the probe was not sent.
	Answer RemoteAnswer
	Asked  Instant
	// Answered is when the pod last passed its probe. Replied is when its address last gave any answer but a refusal.
	// Both are kept.
	Answered, Replied LifeSign
}

// Health says whether a component of the host answers the host's agent.
type Health uint8

// Values of Health.
const (
	HealthUnread Health = iota
	HealthAlive
	HealthDead
)

// String returns the text used in status.
func (p Health) String() string { return [...]string{"unread", "alive", "dead"}[p] }

// Report is what the host's own agent reported about its host, directly to a peer or to the observer.
type Report struct {
	LifeSign
	BootID                string
	Kubelet, Runtime, API Health
	// RestartsRuntime is true if a restart of the kubelet also starts the runtime. Agents before 0.5.0 never say so.
	RestartsRuntime bool
	// Storage says whether the devices under the pods' volumes complete requests. Memory and IO say whether processes
	// make progress. No rule depends on them: they help the reader of a verdict to find the cause.
	Storage, Memory, IO Health
	// Logind says whether systemd-logind reports shutdowns to the agent. It is HealthDead if the host has no logind.
	Logind Health
}

// String returns the report as used in status. Storage, memory and IO appear only if they are dead.
func (r Report) String() string {
	words := []string{fmt.Sprintf("kubelet %s, runtime %s, API %s", r.Kubelet, r.Runtime, r.API)}
	return strings.Join(append(words, r.problems()...), ", ")
}

// Problems names the reasons in the report why an application on the host may fail. It is empty if none is known.
func (r Report) Problems() string { return strings.Join(r.problems(), ", ") }

func (r Report) problems() (words []string) {
	for _, c := range []struct {
		of   Health
		says string
	}{
		{r.Storage, "a volume's device completes nothing"},
		{r.Memory, "its processes wait for memory"},
		{r.IO, "its processes wait for storage"},
	} {
		if c.of == HealthDead {
			words = append(words, c.says)
		}
	}
	return words
}

// AgentLease is the Lease that the host's own agent writes while no other agent answers it, read live. The zero value
// is that of a host whose agent writes none. See docs/adr/0009-an-isolated-agent-speaks-through-the-api.md.
type AgentLease struct {
	// Read is false when the Lease was not read. Missing is true when there is none.
	Read    bool
	Missing bool
	// At is the time of the snapshot. Asked is the instant before which the Lease was not read.
	At, Asked Instant
	// BootID is the boot that the Lease names.
	BootID string
	// RenewedAt is the time of the latest update, by the host's clock.
	RenewedAt time.Time
	// Interval is the longest time until the agent's next update while it is isolated, as the agent announced.
	Interval time.Duration
	// Age is how long this observer has seen the same update. The update is at least that old.
	Age time.Duration
	// Moved is true when this observer has seen an update of this boot after another one. NotBefore is then the last
	// instant at which the latest update had not yet been made.
	Moved     bool
	NotBefore Instant

	// Heartbeat is true for an update that only shows that the agent reached the API. It does not mean that the agent
	// is isolated.
	Heartbeat bool
	// ResetWithin is the longest time until the watchdog resets the host if no update follows. It is zero if there is
	// no watchdog to rely on.
	ResetWithin time.Duration
	// NotAfter is when this observer had read the update. The update was made before.
	NotAfter Instant
	// WatchdogFailed is true when this observer has seen an update of this boot later than the watchdog should have
	// reset the host.
	WatchdogFailed bool
	// ShuttingDown is true when the Lease says that its boot shuts down, unless the kubelet has continued to report
	// normally since. ShutdownCanceled is true when the Lease says that the shutdown was canceled.
	ShuttingDown, ShutdownCanceled bool
	// Asleep is ShuttingDown for a host that is suspended or hibernates.
	Asleep bool
}

// MinResetWithin is less than any agent announces: ten seconds of contact, and twice a timeout of four seconds. A
// shorter ResetWithin is ignored.
const MinResetWithin = 18 * time.Second

// ResetCertainAfter is how old the latest update must be before the host has certainly been reset. It is ResetWithin
// and a tenth of it, at least five seconds, for clock errors and for the reset itself. It is zero if no reset is
// announced.
func (l AgentLease) ResetCertainAfter() time.Duration {
	if l.ResetWithin < MinResetWithin {
		return 0
	}
	return l.ResetWithin + max(l.ResetWithin/10, 5*time.Second)
}

// UnchangedFor is how long the Lease is known to have had no new update: from when this observer had the latest one
// until the last live read began.
func (l AgentLease) UnchangedFor() time.Duration { return l.Asked.Sub(l.NotAfter) }

const (
	// agentLeaseMargin is how late an update of such an agent may come.
	agentLeaseMargin = time.Second
	// PeerAnswerMaxAge is how old a peer's answer may be to count as current.
	PeerAnswerMaxAge = 5 * time.Second
	// AgentAnswerMaxAge is how long an answer of the host's agent shows that the host's userspace lives, unless gossip
	// has declared the host dead since.
	AgentAnswerMaxAge = 10 * time.Second
	// maxAgentLeaseInterval is the longest interval between two updates of an isolated agent, reached with 12,000
	// hosts. An agent that announces a longer one is not waited for.
	maxAgentLeaseInterval = time.Minute
)

// isCurrent reports whether a probe that the peer began at that instant still counts. It does until the next one is overdue.
func (s *Snapshot) isCurrent(v *PeerView, asked Instant) bool {
	return s.At.Sub(asked) <= PeerAnswerMaxAge+v.Backlog
}

// sawBoot reports whether the agent that answered the peer was of the given boot.
func (v PeerView) sawBoot(boot string) bool { return v.AgentBoot != "" && v.AgentBoot == boot }

// answeringPeers returns the peers that answered in this round, each once. The host's own agent is not among them.
func (s *Snapshot) answeringPeers() []PeerView {
	if !s.AgentReports.Enabled {
		return nil
	}
	peers := s.AgentReports.Peers
	answers := func(v *PeerView) bool { return v.Answered && s.At.Sub(v.At) <= PeerAnswerMaxAge }
	return keep(peers, func(i int) bool {
		for j := range i {
			if peers[j].Node == peers[i].Node && answers(&peers[j]) {
				return false
			}
		}
		return answers(&peers[i]) && peers[i].Node != s.Host.Node
	})
}

// keep returns the elements whose index passes the test. Mostly all do, and then nothing is copied.
func keep[T any](all []T, passes func(int) bool) []T {
	n := 0
	for n < len(all) && passes(n) {
		n++
	}
	out := all[:n:n]
	for i := n + 1; i < len(all); i++ {
		if passes(i) {
			out = append(out, all[i])
		}
	}
	return out
}

// ExpectsPeers reports whether at least one peer should answer. If not, the rules are those of a cluster without
// agents.
func (s *Snapshot) ExpectsPeers() bool { return s.AgentReports.Enabled && s.AgentReports.Expected > 0 }

// PeersAnswering is the number of peers that answered in this round.
func (s *Snapshot) PeersAnswering() int { return len(s.answeringPeers()) }

// isMajority reports whether n is more than half of the expected peers.
func (s *Snapshot) isMajority(n int) bool { return s.ExpectsPeers() && 2*n > s.AgentReports.Expected }

// HeardByPeer names a peer that has any current sign of life of the host, on any network path and in any boot, and
// describes the sign. One peer is enough: it may be the only one with a working path.
func (s *Snapshot) HeardByPeer() (words string, hears bool) {
	for _, v := range s.answeringPeers() {
		if words := s.heardBy(v); words != "" {
			return v.Node + " hears it (" + words + ")", true
		}
	}
	return "", false
}

func (s *Snapshot) heardBy(v PeerView) string {
	switch {
	case v.State == GossipAlive || v.State == GossipSuspect:
		return "gossip: " + v.State.String()
	case s.agentAnsweredRecently(v):
		return "its agent answers"
	case s.rankOf(v.Port) != RankNone && s.isCurrent(&v, v.PortAsked):
		return "port 10250: " + v.Port.String()
	}
	for _, a := range s.exclusiveProbes(v) {
		if s.remoteRank(a.PodUID, a.Answer) != RankNone && s.isCurrent(&v, a.Asked) {
			return "application: " + a.Answer.String()
		}
	}
	return ""
}

// agentAnsweredRecently reports whether the host's agent, in any boot, answered this peer within AgentAnswerMaxAge, and
// after the peer's gossip last declared it dead.
func (s *Snapshot) agentAnsweredRecently(v PeerView) bool {
	recent := v.Agent.Heard && s.At.Sub(v.Agent.NotBefore) <= AgentAnswerMaxAge
	declaredDeadSince := v.State == GossipDead && v.Agent.NotBefore < v.At-Instant(v.StateFor)
	return recent && !declaredDeadSince
}

// exclusiveProbes returns the peer's probes of applications that share their address with no other pod.
func (s *Snapshot) exclusiveProbes(v PeerView) []RemoteProbe {
	return keep(v.Apps, func(i int) bool { return s.exclusive(v.Apps[i].PodUID) })
}

// remoteRank returns the rank of an application's answer to a peer as a sign of life.
func (s *Snapshot) remoteRank(podUID string, says RemoteAnswer) Rank {
	rank := s.discountRefusal(says.Rank())
	for i := range s.Apps { // by index, because a full host asks this for each pair of pod and peer
		switch a := &s.Apps[i]; {
		case a.PodUID != podUID:
		case says == RemoteRefused && s.refusedByHeir(*a):
			return RankNone
		case a.TCPOnly:
			return min(RankKernel, rank)
		}
	}
	return rank
}

func (s *Snapshot) exclusive(podUID string) bool {
	for i := range s.Apps {
		if a := &s.Apps[i]; a.PodUID == podUID {
			return a.Exclusive
		}
	}
	return false
}

// PeersReportDead reports whether gossip at more than half of the expected peers has declared the host dead and no peer
// has a sign of life of it.
func (s *Snapshot) PeersReportDead() bool {
	dead := 0
	for _, v := range s.answeringPeers() {
		if v.State == GossipDead {
			dead++
		}
	}
	_, heard := s.HeardByPeer()
	return !heard && s.isMajority(dead)
}

// ReportedDeadSince is when the last of the peers that report the host dead did so, at the earliest. known is false if
// none reports it dead.
func (s *Snapshot) ReportedDeadSince() (since Instant, known bool) {
	for _, v := range s.answeringPeers() {
		if v.State == GossipDead {
			since = max(since, v.At-Instant(v.StateFor))
			known = true
		}
	}
	return since, known
}

// NextDueIn is how much longer an isolated agent may take for its next update, by the interval that it has announced. It is zero
// once that update is overdue.
func (l AgentLease) NextDueIn(writeLag time.Duration) time.Duration {
	return max(0, l.Interval+agentLeaseMargin+writeLag-l.Age+1)
}

// peersReachedByAgent is the number of answering peers that the agent of this boot has answered.
func (s *Snapshot) peersReachedByAgent() int {
	n := 0
	for _, v := range s.answeringPeers() {
		if v.Agent.Heard && v.sawBoot(s.Host.BootID) {
			n++
		}
	}
	return n
}

// AgentReportsIsolation reports whether the agent of this boot said recently, through its Lease, that no other agent
// answers it. In a large cluster, where updates are less frequent, an update counts until the next one is overdue.
func (s *Snapshot) AgentReportsIsolation() bool {
	sign, called := s.lastAgentLeaseSign()
	return called && !s.AgentLease.Heartbeat && s.At.Sub(sign.NotAfter) <= max(AgentAnswerMaxAge, min(s.AgentLease.Interval, maxAgentLeaseInterval)+PeerAnswerMaxAge)
}

// lastAgentLeaseSign is the latest update that the agent of this boot made to its Lease. It is false if this observer
// has not seen the Lease change.
func (s *Snapshot) lastAgentLeaseSign() (LifeSign, bool) {
	l := s.AgentLease
	seen := s.AgentReports.Enabled && l.Moved && s.IsThisBoot(l.BootID)
	return LifeSign{Heard: true, NotBefore: l.NotBefore, NotAfter: l.At - Instant(l.Age)}, seen
}

// PeerProbesUnanswered is the number of peers whose latest probe of the host's port was not answered. The probe must be
// recent and later than the host's last sign of life.
func (s *Snapshot) PeerProbesUnanswered() int {
	n := 0
	for _, v := range s.answeringPeers() {
		if v.Port.Silent() && s.isCurrent(&v, v.PortAsked) && v.PortAsked >= s.LastLife() {
			n++
		}
	}
	return n
}

// PeerQuorum reports whether more than half of the expected peers have probed the host without an answer. It is true if
// no peer is expected.
func (s *Snapshot) PeerQuorum() bool {
	return !s.ExpectsPeers() || s.isMajority(s.PeerProbesUnanswered())
}

// PeerLife is the strongest current sign of life of this boot that a peer has, with a description. The state in gossip
// does not count.
func (s *Snapshot) PeerLife() (best Rank, words string) {
	for _, v := range s.answeringPeers() {
		if s.agentAnsweredRecently(v) && v.sawBoot(s.Host.BootID) && best < RankUserspace {
			best, words = RankUserspace, "its agent answers "+v.Node
		}
		if rank := s.rankOf(v.Port); rank > best && s.isCurrent(&v, v.PortAsked) {
			best, words = rank, "port 10250 from "+v.Node+": "+v.Port.String()
		}
		for _, a := range s.exclusiveProbes(v) {
			if rank := s.remoteRank(a.PodUID, a.Answer); rank > best && s.isCurrent(&v, a.Asked) {
				best, words = rank, "application from "+v.Node+": "+a.Answer.String()
			}
		}
	}
	return best, words
}

// AppAnswersPeer names a peer whose latest probe the application passes.
func (s *Snapshot) AppAnswersPeer(podUID string) (peer string, ok bool) {
	for _, v := range s.answeringPeers() {
		for _, a := range s.exclusiveProbes(v) {
			if a.PodUID == podUID && a.Answer == RemoteAnswered && s.isCurrent(&v, a.Asked) {
				return v.Node, true
			}
		}
	}
	return "", false
}

// AppFailsForPeers reports whether the application passes the probe of no peer, and more than half of the expected
// peers have probed it recently. Without expected peers only the first condition counts.
func (s *Snapshot) AppFailsForPeers(podUID string) bool {
	if _, ok := s.AppAnswersPeer(podUID); ok {
		return false
	}
	failed := 0
	for _, v := range s.answeringPeers() {
		for _, a := range s.exclusiveProbes(v) {
			if a.PodUID == podUID && a.Answer != RemoteUnread && s.isCurrent(&v, a.Asked) {
				failed++
			}
		}
	}
	return !s.ExpectsPeers() || s.isMajority(failed)
}

// CurrentReport returns the report of the host's own agent, if it is recent and of this boot.
func (s *Snapshot) CurrentReport() (Report, bool) {
	r := s.AgentReports.OwnReport
	recent := r.Heard && s.At.Sub(r.NotBefore) <= AgentAnswerMaxAge
	return r, s.AgentReports.Enabled && recent && s.IsThisBoot(r.BootID)
}

// AgentHeardSince names a peer or server that the agent of this boot answered directly, not before the given instant.
// Like a kubelet's status, and unlike its lease, such an answer names its boot.
func (s *Snapshot) AgentHeardSince(since Instant) (to string, spoke bool) {
	if !s.AgentReports.Enabled || s.Host.BootID == "" {
		return "", false
	}
	if r := s.AgentReports.OwnReport; r.Heard && r.BootID == s.Host.BootID && r.NotBefore >= since {
		return "the manager or another agent", true
	}
	if sign, ok := s.lastAgentLeaseSign(); ok && sign.NotBefore >= since {
		return "the API server", true
	}
	for _, v := range s.AgentReports.Peers {
		if v.Agent.Heard && v.sawBoot(s.Host.BootID) && v.Agent.NotBefore >= since {
			return v.Node, true
		}
	}
	return "", false
}

// eachAgentSign calls see for every dated sign of life of this boot that the agents report. The states in gossip are
// not among them.
func (s *Snapshot) eachAgentSign(see func(Rank, LifeSign, string)) {
	w := s.AgentReports
	if !w.Enabled {
		return
	}
	if s.IsThisBoot(w.OwnReport.BootID) {
		see(RankUserspace, w.OwnReport.LifeSign, "Agent")
	}
	if sign, ok := s.lastAgentLeaseSign(); ok {
		see(RankUserspace, sign, byAgentLease)
	}
	for _, v := range w.Peers {
		if v.sawBoot(s.Host.BootID) {
			see(RankUserspace, v.Agent, "Agent heard by "+v.Node)
		}
		if r := s.rankOf(v.Port); r != RankNone {
			see(r, LifeSign{Heard: true, NotBefore: v.PortAsked, NotAfter: v.PortHeard.NotAfter}, "KubeletPort from "+v.Node)
		}
		see(RankKernel, v.PortHeard, "KubeletPort from "+v.Node)
		application := "Application from " + v.Node
		for _, a := range s.exclusiveProbes(v) {
			see(s.remoteRank(a.PodUID, RemoteAnswered), a.Answered, application)
			see(RankKernel, a.Replied, application)
			if a.Answer == RemoteRefused {
				see(s.remoteRank(a.PodUID, RemoteRefused), LifeSign{Heard: true, NotBefore: a.Asked, NotAfter: a.Asked}, application)
			}
		}
	}
}
