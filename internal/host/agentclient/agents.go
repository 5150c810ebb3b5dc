// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package agentclient asks the witness agents on other hosts about a host, and makes them reset connections
// (docs/contributing/witness-agent.md).
package agentclient

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/go-logr/logr"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// Agent is a client of the agent on one Node, and of no other agent: a call.Client.
type Agent interface {
	// View returns the agent's present view. Await returns it once its index differs from the given one.
	View(ctx context.Context, address string) (wire.View, error)
	Await(ctx context.Context, address string, index uint64) (wire.View, error)
	// Probe makes the agent try the questions. It returns one answer to each, in the same order.
	Probe(ctx context.Context, address string, questions []wire.Question) (wire.ProbeAnswer, error)
	// Restart makes the agent restart the kubelet of its host. wire.ErrNothingDone means that it did not; after any
	// other error it may have.
	Restart(ctx context.Context, address string, request wire.RestartRequest) (wire.RestartAnswer, error)
	// PowerOff makes the agent shut its host down. Its errors mean the same as those of Restart.
	PowerOff(ctx context.Context, address string, request wire.PowerOffRequest) error
	// Reset makes the agent reset connections to lost addresses, or stop doing so. Its errors mean the same as those of
	// Restart.
	Reset(ctx context.Context, address string, request wire.ResetRequest) (wire.ResetAnswer, error)
	// Recycle makes the agent find connections to live pods, or end some of those it found. Its errors mean the same as
	// those of Restart.
	Recycle(ctx context.Context, address string, request wire.RecycleRequest) (wire.RecycleAnswer, error)
	Close()
}

// Host is a host that may have an agent.
type Host struct {
	Node    string
	Address string
	Zone    string
	// Ready is false while the API says that its kubelet does not report or is not ready.
	Ready bool
	// NoAgent is true on a host that cannot run an agent, such as one without Linux. No agent is asked there.
	NoAgent bool
	// KubeletPort is the port of its kubelet; 0 for observation.DefaultKubeletPort.
	KubeletPort int32
}

func (h Host) portOrDefault() int32 {
	if h.KubeletPort == 0 {
		return observation.DefaultKubeletPort
	}
	return h.KubeletPort
}

// HostList is the list of hosts, and the port of their agents.
type HostList struct {
	// On is false if no agents are configured. Then none is asked.
	On    bool
	Port  int32
	Hosts []Host
}

// Agents asks some agents all the time for their view of the other hosts, and makes them probe suspect hosts. It keeps
// their answers as the evidence that docs/contributing/witness-agent.md describes. It runs only on the leader.
type Agents struct {
	// NewClient returns a client of the agent on a Node. ListHosts returns the hosts, and Targets the guarded pods on a
	// host. OwnHost is the Node that this process runs on. None of them may change after Start.
	NewClient func(node string) Agent
	ListHosts func(context.Context) (HostList, error)
	Targets   func(host string) []observation.Target
	OwnHost   string
	Log       logr.Logger
	// Owners tells whose answers the agents get. If it is nil, all count as the host's, and no healthy host is probed.
	Owners Owners

	clock *monotonic.Clock
	// onChange is called with the name of a host whenever a peer's view of it changes.
	onChange func(host string)

	mu sync.Mutex
	// listed is true once on is known.
	listed, on bool
	port       int32
	// hosts are the listed hosts, and suspects those that the peers probe.
	hosts, suspects map[string]Host
	peers           map[string]*peer
	// silentSince has the Ready hosts whose agents are not heard.
	silentSince map[string]evidence.Instant
	// updated is closed and replaced whenever a request for a view has ended.
	updated    chan struct{}
	counts     map[ErrorKind]uint64
	lastLogged map[ErrorKind]evidence.Instant
}

const (
	// maxPeers is how many agents are asked.
	maxPeers = 5
	// fewPeers is the largest number of other agents with which the agent on this process' own host is asked too. That
	// agent sees no more than this process does.
	fewPeers = 2
	// listHostsEvery is how often hosts and settings are read.
	listHostsEvery = 5 * time.Second
	// expectAnswerFor is how long an agent that has stopped answering is still expected to answer.
	expectAnswerFor = 2 * time.Minute
	// forgetPeerAfter is how long the answers of an agent that is not asked any more are kept.
	forgetPeerAfter = time.Hour
	// freshFor is the greatest age of an answer with which Suspect returns at once. suspectTimeout is how long Suspect
	// waits for a newer one.
	freshFor       = 2 * time.Second
	suspectTimeout = time.Second
)

// NewAgents returns Agents that ask nothing until Start.
func NewAgents(c *monotonic.Clock, changed func(host string)) *Agents {
	return &Agents{clock: c, onChange: changed, hosts: map[string]Host{}, suspects: map[string]Host{}, peers: map[string]*peer{}, updated: make(chan struct{}),
		counts: map[ErrorKind]uint64{}, lastLogged: map[ErrorKind]evidence.Instant{}}
}

// NeedLeaderElection is true: standbys do not ask agents.
func (w *Agents) NeedLeaderElection() bool { return true }

// Start asks agents until the context ends. It implements manager.Runnable.
func (w *Agents) Start(ctx context.Context) error {
	var asking sync.WaitGroup
	defer asking.Wait()
	tick := w.clock.NewTicker(listHostsEvery)
	defer tick.Stop()
	for {
		list, err := w.ListHosts(ctx)
		if err == nil {
			w.updatePeers(ctx, list, &asking)
		} else if ctx.Err() == nil {
			w.logError(HostsUnreadable, "", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C():
		}
	}
}

// updatePeers starts to ask the chosen peers, and stops asking the others.
func (w *Agents) updatePeers(ctx context.Context, list HostList, asking *sync.WaitGroup) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.listed, w.on, w.port = true, list.On, list.Port
	w.hosts = make(map[string]Host, len(list.Hosts))
	for _, h := range list.Hosts {
		w.hosts[h.Node] = h
	}
	w.forget()
	w.noteSilence()
	var chosen []Host
	if w.on {
		chosen = w.choosePeers()
	}
	for _, v := range w.peers {
		if v.stop != nil && !slices.ContainsFunc(chosen, func(h Host) bool { return h.Node == v.host.Node && v.listensAt(h, w.port) }) {
			v.stop()
			v.stop = nil
		}
	}
	for _, h := range chosen {
		v := w.peers[h.Node]
		if v == nil {
			v = &peer{views: map[string]*hostView{}}
			w.peers[h.Node] = v
		}
		v.host.Zone = h.Zone
		if v.stop != nil {
			continue
		}
		v.host, v.port, v.poke, v.agent, v.fails = h, w.port, make(chan struct{}, 1), w.NewClient(h.Node), false
		var life context.Context
		life, v.stop = context.WithCancel(ctx)
		one := &agentPoller{Agents: w, peer: v, node: h.Node, address: address(h, w.port), agent: v.agent, poke: v.poke}
		asking.Go(func() { one.run(life) })
	}
}

// forget drops the answers that are not needed any more. The caller holds w.mu.
func (w *Agents) forget() {
	now := w.clock.Instant()
	for node, v := range w.peers {
		if v.stop == nil && len(w.suspects) == 0 && now.Sub(v.lastAnswer) > forgetPeerAfter {
			delete(w.peers, node)
			continue
		}
		for host := range v.views {
			_, listed := w.hosts[host]
			if _, suspect := w.suspects[host]; !listed && !suspect {
				delete(v.views, host)
			}
		}
	}
}

// Suspect makes the peers probe a host until Unsuspect. It returns when a peer has sent its present view, or after
// suspectTimeout: a peer's silence counts only after it was asked.
func (w *Agents) Suspect(ctx context.Context, host string) {
	if w == nil {
		return
	}
	w.mu.Lock()
	before, known := w.suspects[host]
	now := before
	if h, listed := w.hosts[host]; listed && h.Address != "" { // a Node that was made by hand has none
		now = h
	}
	now.Node = host
	w.suspects[host] = now
	on := w.on
	if !known {
		for _, v := range w.peers {
			v.wake()
		}
	}
	w.mu.Unlock()
	if !known && on {
		w.awaitAnswer(ctx)
	}
}

// awaitAnswer waits until a peer has answered lately, or all have failed to answer.
func (w *Agents) awaitAnswer(ctx context.Context) {
	begun := w.clock.Instant()
	enough := w.clock.NewTimer(suspectTimeout)
	defer enough.Stop()
	for {
		w.mu.Lock()
		news, open := w.updated, 0
		for _, v := range w.peers {
			if v.answered && v.lastView >= begun-evidence.Instant(freshFor) {
				w.mu.Unlock()
				return
			}
			if v.stop != nil && v.answeredOnce && v.lastTry < begun {
				open++
			}
		}
		w.mu.Unlock()
		if open == 0 {
			return
		}
		select {
		case <-news:
		case <-enough.C():
			return
		case <-ctx.Done():
			return
		}
	}
}

// Unsuspect ends Suspect. The signs of life of the host are kept.
func (w *Agents) Unsuspect(host string) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, known := w.suspects[host]; !known {
		return
	}
	delete(w.suspects, host)
	present := map[string]bool{}
	for _, t := range w.Targets(host) {
		present[t.UID] = true
	}
	for _, v := range w.peers {
		if s := v.views[host]; s != nil {
			s.Apps = slices.DeleteFunc(s.Apps, func(a evidence.RemoteProbe) bool { return !present[a.PodUID] })
		}
	}
}

// SuspectedByGossip reports whether the gossip of any peer suspects the host or has declared it dead. The host is then
// checked and probed.
func (w *Agents) SuspectedByGossip(host string) bool {
	if w == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for node, v := range w.peers {
		if s := v.views[host]; s != nil && node != host && v.stop != nil && v.answered && (s.State == evidence.GossipSuspect || s.State == evidence.GossipDead) {
			return true
		}
	}
	return false
}

// Starting reports whether it is not known yet if agents are configured.
func (w *Agents) Starting() bool {
	if w == nil || w.ListHosts == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.listed
}

// On reports whether agents are configured.
func (w *Agents) On() bool {
	if w == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.on
}

// Reports returns the agents' reports on a host, for its snapshot. Without agents, and on nil, it returns the zero
// value.
func (w *Agents) Reports(host string) evidence.AgentReports {
	if w == nil {
		return evidence.AgentReports{}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.on {
		return evidence.AgentReports{}
	}
	out := evidence.AgentReports{Enabled: true}
	for _, node := range slices.Sorted(maps.Keys(w.peers)) {
		v := w.peers[node]
		if !v.answeredOnce {
			continue
		}
		s := v.views[host]
		if s != nil && s.report.Heard && (!out.OwnReport.Heard || s.report.NotBefore > out.OwnReport.NotBefore) {
			out.OwnReport = s.report
		}
		if node == host { // a host is not its own peer
			continue
		}
		if w.expected(v) {
			out.Expected++
		}
		out.Peers = append(out.Peers, v.peerView(s))
	}
	return out
}

// expected reports whether a peer should answer. A peer on a host that the API shows as not ready need not, unless it
// still answers. The caller holds w.mu.
func (w *Agents) expected(v *peer) bool {
	if v.answered && w.clock.Instant().Sub(v.lastView) <= evidence.PeerAnswerMaxAge {
		return true
	}
	return w.answeredLately(v) && w.hosts[v.host.Node].Ready
}

// answeredLately reports whether a peer has answered within expectAnswerFor.
func (w *Agents) answeredLately(v *peer) bool {
	return w.clock.Instant().Sub(v.lastAnswer) <= expectAnswerFor
}

// choosePeers returns the hosts whose agents are to be asked. Agents that answer, or that are alive according to
// gossip, come first; then agents in the zone with the fewest chosen. An agent that does not answer is replaced for
// skipFor. The caller holds w.mu.
func (w *Agents) choosePeers() []Host {
	candidates := slices.DeleteFunc(slices.SortedFunc(maps.Values(w.hosts), byName), func(h Host) bool { return h.Address == "" || h.NoAgent })
	others := slices.DeleteFunc(slices.Clone(candidates), func(h Host) bool { return h.Node == w.OwnHost })
	if len(others) > fewPeers {
		candidates = others
	}
	inZone := map[string]int{}
	var chosen []Host
	for len(chosen) < maxPeers && len(candidates) > 0 {
		best := 0
		for i := range candidates {
			if w.score(candidates[i], inZone) > w.score(candidates[best], inZone) {
				best = i
			}
		}
		inZone[candidates[best].Zone]++
		chosen = append(chosen, candidates[best])
		candidates = slices.Delete(candidates, best, best+1)
	}
	return chosen
}

// score orders candidates: the highest is chosen first.
func (w *Agents) score(h Host, inZone map[string]int) int {
	worth := -8 * inZone[h.Zone]
	v := w.peers[h.Node]
	if v != nil && v.stop != nil { // a peer is not replaced without a reason
		worth += 4
	}
	if v != nil && v.skipped(w.clock.Instant()) {
		worth -= 10000
	}
	if v != nil && v.stop == nil && !v.answeredOnce { // it failed before: agents that were never tried come first
		worth -= 100
	}
	for node, by := range w.peers {
		if s := by.views[h.Node]; s != nil && node != h.Node && by.answered && s.State == evidence.GossipAlive {
			return worth + 1000
		}
	}
	if v != nil && v.answered {
		worth += 1000
	}
	return worth
}

// PeerNames returns the Nodes whose agents are asked at present, sorted by name.
func (w *Agents) PeerNames() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var out []string
	for _, node := range slices.Sorted(maps.Keys(w.peers)) {
		if w.peers[node].stop != nil {
			out = append(out, node)
		}
	}
	return out
}

// Restart makes the agent of a host restart its kubelet, in the boot that the request names. wire.ErrNothingDone means
// that it did not.
func (w *Agents) Restart(ctx context.Context, host string, request wire.RestartRequest) (wire.RestartAnswer, error) {
	if w == nil {
		return wire.RestartAnswer{}, fmt.Errorf("%w: no agents are configured", wire.ErrNothingDone)
	}
	agent, where, err := w.agentOf(host)
	if err != nil {
		return wire.RestartAnswer{}, err
	}
	defer agent.Close()
	return agent.Restart(ctx, where, request)
}

// Knows reports whether a host has an agent.
func (w *Agents) Knows(host string) bool {
	if w == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.on && w.hosts[host].Address != "" && !w.hosts[host].NoAgent
}

// PowerOff makes the agent of a host shut it down, in the boot that the request names. wire.ErrNothingDone means that it
// did not.
func (w *Agents) PowerOff(ctx context.Context, host string, request wire.PowerOffRequest) error {
	if w == nil {
		return fmt.Errorf("%w: no agents are configured", wire.ErrNothingDone)
	}
	agent, where, err := w.agentOf(host)
	if err != nil {
		return err
	}
	defer agent.Close()
	return agent.PowerOff(ctx, where, request)
}

// agentOf returns a client of a host's agent, which the caller closes, and the address of that agent. If no agent is
// known, the error wraps wire.ErrNothingDone.
func (w *Agents) agentOf(host string) (agent Agent, where string, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	h, v := w.hosts[host], w.peers[host]
	switch {
	case !w.on || h.Address == "":
		return nil, "", fmt.Errorf("%w: no agent is known on %s", wire.ErrNothingDone, host)
	case v != nil && v.stop != nil && v.listensAt(h, w.port):
		return sharedAgent{v.agent}, address(h, w.port), nil
	default:
		return w.NewClient(host), address(h, w.port), nil
	}
}

// sharedAgent is the client that already polls a peer. Its connections are reused.
type sharedAgent struct{ Agent }

// Close implements Agent. It does nothing, because the peer is still polled.
func (sharedAgent) Close() {}
