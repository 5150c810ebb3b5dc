// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
)

// When and how often the host's own agent writes its Lease (agent/lease).
const (
	agentIsolatedAfter = 1250 * time.Millisecond
	agentInterval      = time.Second
	agentSlowAfter     = time.Minute
	agentSlowInterval  = 5 * time.Second
	// peerWriteInterval is how often a peer writes its own Lease while it gets no answer from another host.
	peerWriteInterval = 3 * time.Second
)

// How long gossip takes to suspect a host and to call it dead, and how long the observer expects answers from an agent
// that gave one.
const (
	gossipSuspectAfter = 500 * time.Millisecond
	gossipDeadAfter    = 1500 * time.Millisecond
	peerExpectedFor    = 2 * time.Minute
)

// Peer is the true state of an agent on another host.
type Peer struct {
	Name string
	// Cut: it does not reach the host. Silent: it does not answer the observer. Dead: it does not run.
	Cut, Silent, Dead bool
	// Unaware: its gossip does not know the host, and it does not probe the host's port.
	Unaware bool
	// Heard is when the host's agent last answered it, and Report is that agent's report.
	Heard  time.Duration
	Report evidence.Report
}

// leaseEntry is the latest entry of the host's own agent in its Lease. Count grows with each entry.
type leaseEntry struct {
	Boot         string
	At, Interval time.Duration
	Count        int
	// Heartbeat: the agent has a watchdog and hears other agents, so the entry does not mean that it is cut off.
	// ResetWithin is the time that it announces for the watchdog.
	Heartbeat   bool
	ResetWithin time.Duration
}

// ShutdownNotice is the latest announcement of a shutdown, or of its cancellation, in the Lease of the host's own
// agent.
type ShutdownNotice struct {
	Boot                 string
	At                   time.Duration
	ShuttingDown, Asleep bool
}

// peerMemory is what the observer remembers of a peer.
type peerMemory struct {
	evidence.PeerView
	answered time.Duration
	ports    memory.Ports
}

// AddPeers puts agents on n other hosts. They may reset connections, as is the default.
func (w *World) AddPeers(n int) {
	w.Policy.ResetConnections = n > 0
	w.resize(1 + max(len(w.Cluster.Others), min(n, 2))) // several agents cannot all be on the manager's host
	for range n {
		w.Peers = append(w.Peers, &Peer{Name: fmt.Sprintf("w%d", len(w.Peers)+1)})
	}
}

// restartPeers replaces the other agents by new ones, which have not heard the host.
func (w *World) restartPeers() {
	for _, x := range w.Peers {
		*x = Peer{Name: x.Name, Cut: x.Cut}
	}
}

// gossip lets the agents hear each other.
func (w *World) gossip() {
	h := &w.Host
	if !h.Powered || !h.Kernel || !h.Userspace || !h.Agent || !w.HasAddress() {
		return
	}
	for _, x := range w.Peers {
		if x.Cut || x.Dead || x.Unaware {
			continue
		}
		x.Heard, w.LastGossip = w.Now, w.Now
		x.Report = evidence.Report{BootID: h.Boot, Kubelet: healthOf(h.Kubelet && !h.kubeletFrozen), API: healthOf(h.reachesAPI && !w.Cluster.APISilent), RestartsRuntime: h.unitStartsRuntime}
		if !h.runtimeUnread {
			x.Report.Runtime = healthOf(!h.RuntimeDown)
		}
		if h.NoStorage {
			x.Report.Storage = evidence.HealthDead
		}
	}
}

// renewAgentLease lets the host's own agent write its Lease: once in each boot, while it hears no other agent, and
// always if it has a watchdog.
func (w *World) renewAgentLease() {
	h := &w.Host
	silence, every := w.Now-w.LastGossip, agentInterval
	if silence > agentIsolatedAfter+agentSlowAfter {
		every = agentSlowInterval
	}
	alone := w.LastGossip > 0 && silence > agentIsolatedAfter
	promised := min(every, cmp.Or(h.leaseEntry.Interval, every)) // the agent slows down only after it has announced that
	if h.leaseEntry.Boot != h.Boot || (alone && w.Now-h.leaseEntry.At >= promised) || w.renewalDue() {
		w.writeAgentLease(leaseEntry{Interval: every, Heartbeat: !alone && h.Watchdog.Exists()})
	}
}

// renewPeerLeases lets the peers write their own Leases while they probe the host without an answer.
func (w *World) renewPeerLeases() {
	asked := slices.ContainsFunc(w.Peers, func(x *Peer) bool { return !x.Silent && !x.Dead })
	if !asked || w.LastGossip == 0 || w.Now-w.LastGossip < gossipSuspectAfter || w.Cluster.othersSilent || w.Cluster.APISilent ||
		w.Now-w.lastPeerWrite < peerWriteInterval {
		return
	}
	w.lastPeerWrite = w.Now
}

// writeAgentLease writes an entry of the host's own agent into its Lease, and reports whether the API accepted it.
func (w *World) writeAgentLease(x leaseEntry) bool {
	h := &w.Host
	if !w.agentWrites() {
		return false
	}
	x.Boot, x.At, x.Count = h.Boot, w.Now, h.leaseEntry.Count+1
	if x.Interval > 0 {
		x.ResetWithin = h.Watchdog.resetWithin(w.Now)
	}
	h.leaseEntry = x
	if h.Watchdog.Exists() {
		h.Watchdog.apiAnswered(w.Now)
	}
	return true
}

// agentWrites reports whether the API accepts writes of the host's own agent.
func (w *World) agentWrites() bool {
	h := w.Host
	return len(w.Peers) > 0 && h.Powered && h.Kernel && h.Userspace && h.Agent && h.reachesAPI && !w.Cluster.APISilent
}

// announceShutdown lets the host's own agent announce a shutdown, or cancel it.
func (w *World) announceShutdown(down bool) {
	if w.agentWrites() {
		w.Host.Notice = ShutdownNotice{Boot: w.Host.Boot, At: w.Now, ShuttingDown: down, Asleep: w.Host.asleep != awake}
		w.Host.leaseEntry.Count++
	}
}

// AgentWrite returns the Lease of the host's own agent, if it has written one.
func (w *World) AgentWrite() (memory.AgentWrite, bool) {
	entry, notice := w.Host.leaseEntry, w.Host.Notice
	write := memory.AgentWrite{Version: strconv.Itoa(entry.Count), Interval: entry.Interval,
		Entry: memory.AgentEntry{Renewed: Epoch.Add(entry.At), BootID: entry.Boot, Heartbeat: entry.Heartbeat, ResetWithin: entry.ResetWithin}}
	if notice.Boot != "" {
		write.Shutdown = memory.ShutdownNotice{Announced: notice.ShuttingDown, Asleep: notice.Asleep, CalledOff: !notice.ShuttingDown && !notice.Asleep,
			BootID: notice.Boot, At: Epoch.Add(notice.At).Truncate(time.Second)}
	}
	return write, entry.Boot != ""
}

// PeerWrite returns the Lease that stands for those of all peers, and the host of its agent.
func (w *World) PeerWrite() (host string, write memory.AgentWrite) {
	if others := w.Cluster.Others; len(others) > 0 {
		host = others[min(1, len(others)-1)].Name
	}
	return host, memory.AgentWrite{Version: strconv.Itoa(int(w.lastPeerWrite)),
		Entry: memory.AgentEntry{Renewed: Epoch.Add(w.lastPeerWrite), BootID: "b1"}}
}

func healthOf(alive bool) evidence.Health {
	if alive {
		return evidence.HealthAlive
	}
	return evidence.HealthDead
}

// gossipState returns the state of the host in gossip. It is the same for all agents, because they share it.
func (w *World) gossipState() (state evidence.Gossip, since time.Duration) {
	switch silent := w.Now - w.LastGossip; {
	case w.LastGossip == 0:
		return evidence.GossipUnread, 0
	case silent >= gossipDeadAfter:
		return evidence.GossipDead, silent - gossipDeadAfter
	case silent >= gossipSuspectAfter:
		return evidence.GossipSuspect, silent - gossipSuspectAfter
	default:
		return evidence.GossipAlive, silent
	}
}

// askPeer asks one peer for its view of the host, and has it probe the host's port and applications.
func (w *World) askPeer(x *Peer) {
	v, known := w.probes.peers[x.Name]
	if x.Silent || x.Dead {
		if known {
			w.Changed = w.Changed || v.Answered
			v.Answered = false
		}
		return
	}
	if !known {
		v = &peerMemory{PeerView: evidence.PeerView{Node: x.Name}}
		w.probes.peers[x.Name] = v
	}
	state, port := v.State, v.Port
	v.Answered, v.At, v.answered = true, evidence.Instant(w.Now), w.Now
	v.State, v.StateFor = w.gossipState()
	if x.Heard > 0 {
		v.Agent, v.AgentBoot = signAt(x.Heard), x.Report.BootID
	}
	v.ports.Observe(memory.Round{Asked: v.At, Replies: w.peerReplies(x, v.State), Lease: w.leaseSeen(), HeardBefore: v.Agent.Heard})
	v.Port, v.Heir, v.PortAsked = v.ports.Seen.Answer, v.ports.Seen.Heir, v.At
	if x.Unaware {
		v.Port, v.PortAsked, v.State, v.StateFor = evidence.AnswerUnread, 0, evidence.GossipUnread, 0
	}
	if v.Port.Rank() > evidence.RankRefused {
		v.PortHeard = signAt(w.Now)
	}
	w.Changed = w.Changed || state != v.State || port != v.Port
	for _, p := range w.Pods {
		w.probeAppFromPeer(v, x, p)
	}
}

// signAt returns a sign of life that is at most one tick older than at.
func signAt(at time.Duration) evidence.LifeSign {
	return evidence.LifeSign{Heard: true, NotBefore: evidence.Instant(at - Tick), NotAfter: evidence.Instant(at)}
}

func (w *World) probeAppFromPeer(v *peerMemory, x *Peer, p *Pod) {
	i := slices.IndexFunc(v.Apps, func(a evidence.RemoteProbe) bool { return a.PodUID == p.UID })
	if i < 0 {
		v.Apps, i = append(v.Apps, evidence.RemoteProbe{PodUID: p.UID}), len(v.Apps)
	}
	a := &v.Apps[i]
	if !p.Probed {
		a.Answer = evidence.RemoteUnread
		return
	}
	before := a.Answer
	a.Asked, a.Answer = evidence.Instant(w.Now), evidence.RemoteSilent
	if w.heirRefuses(p) {
		a.Answer = evidence.RemoteRefused
	}
	switch reply := w.replyOf(p); {
	case x.Cut:
	case reply == replyRefused:
		a.Answer = evidence.RemoteRefused
	case reply == replyMute, reply == replyDeclines:
		a.Answer, a.Replied = evidence.RemoteFailed, signAt(w.Now)
	case reply == replyPasses:
		a.Answer, a.Answered = evidence.RemoteAnswered, signAt(w.Now)
	}
	w.Changed = w.Changed || before != a.Answer
}

// AgentReports returns what the observer knows from the agents now.
func (w *World) AgentReports() evidence.AgentReports {
	out := evidence.AgentReports{Enabled: len(w.Peers) > 0}
	for _, x := range w.Peers {
		v, known := w.probes.peers[x.Name]
		if !known {
			continue
		}
		if w.Now-v.answered <= peerExpectedFor {
			out.Expected++
		}
		one := v.PeerView
		one.Apps = slices.Clone(v.Apps)
		out.Peers = append(out.Peers, one)
		if heard := signAt(x.Heard); v.Answered && x.Heard > 0 && (!out.OwnReport.Heard || heard.NotBefore > out.OwnReport.NotBefore) {
			out.OwnReport = x.Report
			out.OwnReport.LifeSign = heard
		}
	}
	return out
}

func onPeer(do func(*Peer)) func(*World, []string) error {
	return func(w *World, a []string) error {
		for _, x := range w.Peers {
			if x.Name == a[0] {
				do(x)
				return nil
			}
		}
		return fmt.Errorf("no witness %q", a[0])
	}
}

func allPeers(do func(*Peer)) func(*World, []string) error {
	return noArgs(func(w *World) {
		for _, x := range w.Peers {
			do(x)
		}
	})
}
