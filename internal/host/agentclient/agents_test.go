// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package agentclient

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	"github.com/go-logr/logr/funcr"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// fakeCluster is a cluster whose agents watch host "h", which has one guarded pod. All times are by the test's clock.
type fakeCluster struct {
	clock *monotonic.Clock

	mu sync.Mutex
	// powered, agent, kubelet and serves say what works on the host. toAPI is true while its agent reaches the API.
	powered, agent, kubelet, serves, toAPI bool
	boot                                   string
	// cut are the agents that do not reach the host. mute are those that do not answer the manager.
	cut, mute map[string]bool
	heard     map[string]evidence.Instant
	gossiped  evidence.Instant
	state     wire.State
	since     evidence.Instant
	index     uint64
	moved     chan struct{}
	// lies change the views of an agent before it sends them.
	lies map[string]func(*wire.View)
	// asked are the probe questions sent to each agent. views counts the requests for a view.
	asked map[string][]wire.Question
	views map[string]int
	// hold delays all views until it is closed; nil for no delay.
	hold chan struct{}
	// restarts are the requests to restart a kubelet, each with its Node and address.
	restarts []string
	lost     resetState
	// connections is the state of connections to live pods.
	connections connectionState
}

func newFakeCluster(clock *monotonic.Clock) *fakeCluster {
	return &fakeCluster{clock: clock, powered: true, agent: true, kubelet: true, serves: true, toAPI: true, boot: "b1", cut: map[string]bool{}, mute: map[string]bool{},
		heard: map[string]evidence.Instant{}, state: wire.StateAlive, moved: make(chan struct{}), lies: map[string]func(*wire.View){},
		asked: map[string][]wire.Question{}, views: map[string]int{}}
}

func (s *fakeCluster) set(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

// gossipOnce runs one round of gossip among the given agents.
func (s *fakeCluster) gossipOnce(agents []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.clock.Instant()
	for _, name := range agents {
		if s.powered && s.agent && !s.cut[name] {
			s.heard[name], s.gossiped = now, now
		}
	}
	state := wire.StateAlive
	if silent := now.Sub(s.gossiped); silent >= 3*time.Second {
		state = wire.StateDead
	} else if silent >= time.Second {
		state = wire.StateSuspect
	}
	if state != s.state {
		s.state, s.since = state, now
		s.publishView()
	}
}

// publishView answers all awaited views. The caller holds mu.
func (s *fakeCluster) publishView() {
	s.index++
	close(s.moved)
	s.moved = make(chan struct{})
}

// fakeAgent is the agent of one Node in a fakeCluster.
type fakeAgent struct {
	*fakeCluster
	node string
}

var errNoAnswer = &net.OpError{Op: "dial", Err: errors.New("no answer")}

func (a fakeAgent) View(context.Context, string) (wire.View, error) {
	a.mu.Lock()
	a.views[a.node]++
	hold := a.hold
	a.mu.Unlock()
	if hold != nil {
		<-hold
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.now()
}

// now returns the present view. The caller holds mu.
func (a fakeAgent) now() (wire.View, error) {
	if a.mute[a.node] {
		return wire.View{}, errNoAnswer
	}
	now := a.clock.Instant()
	host := wire.Host{Facts: wire.Facts{Node: "h", BootID: a.boot, Kubelet: pulse(a.kubelet), Runtime: wire.Alive, API: pulse(a.toAPI)}, State: a.state,
		StateAge: wire.Millis(now.Sub(a.since))}
	if heard, ever := a.heard[a.node]; ever {
		ms := wire.Millis(now.Sub(heard))
		host.HeardAge = &ms
	}
	view := wire.View{Node: a.node, BootID: "boot of " + a.node, Index: a.index, Hosts: []wire.Host{host}}
	if lie := a.lies[a.node]; lie != nil {
		lie(&view)
	}
	return view, nil
}

func pulse(alive bool) wire.Health {
	if alive {
		return wire.Alive
	}
	return wire.Dead
}

func (a fakeAgent) Await(ctx context.Context, _ string, index uint64) (wire.View, error) {
	for {
		a.mu.Lock()
		view, err := a.now()
		moved := a.moved
		a.mu.Unlock()
		if err != nil || view.Index != index {
			return view, err
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return wire.View{}, ctx.Err()
		}
	}
}

func (a fakeAgent) Probe(_ context.Context, _ string, questions []wire.Question) (wire.ProbeAnswer, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.mute[a.node] {
		return wire.ProbeAnswer{}, errNoAnswer
	}
	a.asked[a.node] = append(a.asked[a.node], questions...)
	out := wire.ProbeAnswer{Node: a.node, BootID: "boot of " + a.node}
	for _, q := range questions {
		answer := wire.Answer{Name: q.Name, Outcome: wire.Silent}
		reached := a.powered && !a.cut[a.node]
		switch {
		case q.Agent != "" && reached && a.agent:
			answer.Outcome, answer.BootID = wire.Answered, a.boot
		case q.Agent != "" || !reached:
		case q.Port == observation.DefaultKubeletPort && a.kubelet, q.Port != observation.DefaultKubeletPort && a.serves:
			answer.Outcome = wire.Answered
		default:
			answer.Outcome = wire.Refused
		}
		out.Answers = append(out.Answers, answer)
	}
	return out, nil
}

func (a fakeAgent) Restart(_ context.Context, address string, request wire.RestartRequest) (wire.RestartAnswer, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.restarts = append(a.restarts, a.node+" at "+address+" in "+request.BootID)
	return wire.RestartAnswer{Node: a.node, BootID: request.BootID, State: wire.RestartDone, By: "a test"}, nil
}

func (a fakeAgent) PowerOff(_ context.Context, address string, request wire.PowerOffRequest) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.restarts = append(a.restarts, a.node+" at "+address+" off in "+request.BootID)
	return nil
}

func (a fakeAgent) Reset(_ context.Context, _ string, request wire.ResetRequest) (wire.ResetAnswer, error) {
	return a.reset(a.node, request)
}

func (fakeAgent) Close() {}

// agentsFixture is an Agents that polls the agents of a fakeCluster. It needs a synctest bubble.
type agentsFixture struct {
	*Agents
	*testing.T
	source   *clocktesting.FakeClock
	cluster  *fakeCluster
	names    []string
	changes  chan string
	hostList HostList
	pod      string
	// stride is how far the clock moves in one step.
	stride time.Duration
}

// newAgentsFixture runs the given agents and one on host "h", and waits until all have answered.
func newAgentsFixture(t *testing.T, names ...string) *agentsFixture {
	t.Helper()
	return newAgentsFixtureWithPod(t, podUID, names...)
}

// newAgentsFixtureWithPod is newAgentsFixture with another UID for the pod on the host.
func newAgentsFixtureWithPod(t *testing.T, pod string, names ...string) *agentsFixture {
	t.Helper()
	c := prepareAgentsFixture(t, names...)
	c.pod = pod
	c.begin()
	c.until("all to answer", func() bool { return c.Reports("h").Expected == min(len(names), maxPeers) })
	return c
}

func startAgentsFixture(t *testing.T, names ...string) *agentsFixture {
	t.Helper()
	c := prepareAgentsFixture(t, names...)
	c.begin()
	return c
}

func prepareAgentsFixture(t *testing.T, names ...string) *agentsFixture {
	t.Helper()
	source, clock := newFakeClock()
	source.Step(time.Minute) // so that no sign of life is dated before the clock's start
	c := &agentsFixture{T: t, source: source, cluster: newFakeCluster(clock), names: names, changes: make(chan string, 10000), pod: podUID, stride: 100 * time.Millisecond}
	c.cluster.gossipOnce(names)
	c.hostList = HostList{On: true, Port: wire.Port}
	for i, name := range append([]string{"h"}, names...) {
		c.hostList.Hosts = append(c.hostList.Hosts, Host{Node: name, Address: fmt.Sprintf("192.0.2.%d", i+1), Zone: fmt.Sprintf("z%d", i%3), Ready: true})
	}
	c.Agents = NewAgents(clock, func(host string) {
		select {
		case c.changes <- host:
		default: // as in the manager: the next reconcile comes anyway
		}
	})
	c.NewClient = func(node string) Agent { return fakeAgent{c.cluster, node} }
	c.Agents.ListHosts = func(context.Context) (HostList, error) {
		c.cluster.mu.Lock()
		defer c.cluster.mu.Unlock()
		list := c.hostList
		list.Hosts = slices.Clone(list.Hosts)
		return list, nil
	}
	c.Agents.Targets = func(host string) []observation.Target {
		if host != "h" {
			return nil
		}
		return []observation.Target{{App: "shop/db", Pod: "shop/db-0", UID: c.pod, Host: "h", IP: "198.51.100.1", Health: v1alpha1.Health{Probes: []v1alpha1.Probe{sql(1, 1)}}}}
	}
	return c
}

func (c *agentsFixture) begin() {
	ctx, stop := context.WithCancel(context.Background())
	over := make(chan error, 1)
	go func() { over <- c.Start(ctx) }()
	c.Cleanup(func() {
		stop()
		if err := <-over; err != nil {
			c.Error(err)
		}
	})
}

// set runs change with the lock of Agents held.
func (c *agentsFixture) set(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

// logTo returns a logger that passes each line to say.
func logTo(say func(string)) logr.Logger {
	return funcr.New(func(_, args string) { say(args) }, funcr.Options{})
}

// step moves the clock by one stride. It waits for all goroutines before and after, so that the clock cannot outrun them.
func (c *agentsFixture) step() {
	synctest.Wait()
	c.source.Step(c.stride)
	c.cluster.gossipOnce(c.names)
	synctest.Wait()
}

// until moves the clock until the condition is true.
func (c *agentsFixture) until(what string, is func() bool) {
	c.Helper()
	waitUntil(c.T, what, func() bool {
		if is() {
			return true
		}
		c.step()
		return false
	})
}

// pass moves the clock by the given time, in strides.
func (c *agentsFixture) pass(d time.Duration) {
	c.Helper()
	end := c.clock.Instant() + evidence.Instant(d)
	c.until(d.String()+" to pass", func() bool { return c.clock.Instant() >= end })
}

// suspect calls Suspect while the clock moves.
func (c *agentsFixture) suspect() {
	c.Helper()
	over := make(chan struct{})
	go func() {
		defer close(over)
		c.Suspect(context.Background(), "h")
	}()
	c.until("Suspect to return", func() bool {
		select {
		case <-over:
			return true
		default:
			return false
		}
	})
}

// snapshot returns a snapshot of the host that contains only the agents' reports.
func (c *agentsFixture) snapshot() evidence.Snapshot {
	s := evidence.Snapshot{Host: evidence.Host{Node: "h", BootID: "b1"}, Apps: []evidence.App{{Pod: "db-0", PodUID: podUID, PodFacts: evidence.PodFacts{Exclusive: true}}}}
	s.AgentReports = c.Reports("h")
	s.At = c.clock.Instant()
	s.Cluster.ObservedFor = time.Duration(s.At)
	return s
}

func peerViewOf(s evidence.Snapshot, name string) evidence.PeerView {
	for _, v := range s.AgentReports.Peers {
		if v.Node == name {
			return v
		}
	}
	return evidence.PeerView{}
}

// changeReported reports whether a change of the host was reported since the last call.
func (c *agentsFixture) changeReported(host string) bool {
	found := false
	for len(c.changes) > 0 {
		found = <-c.changes == host || found
	}
	return found
}

func TestAgentsReportDeadHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAgentsFixture(t, "a", "b", "c")
		c.changeReported("h")
		c.cluster.set(func() { c.cluster.powered = false })
		c.until("gossip to suspect the host", func() bool { return c.SuspectedByGossip("h") })
		waitUntil(t, "the change to be reported", func() bool { return c.changeReported("h") }) // without moving the clock
		c.suspect()
		c.until("all agents to report the host dead and probe it in vain", func() bool { s := c.snapshot(); return s.PeersReportDead() && s.PeerProbesUnanswered() == 3 })
		for range 20 { // the result stays the same while the host is suspect
			c.pass(500 * time.Millisecond)
			if s := c.snapshot(); !s.PeersReportDead() || !s.PeerQuorum() || s.AgentReports.Expected != 3 || !s.AppFailsForPeers(podUID) {
				t.Fatalf("the result changed while the host was suspect: %+v", s.AgentReports)
			}
		}
		c.Unsuspect("h")
		c.pass(evidence.PeerAnswerMaxAge + time.Second)
		if s := c.snapshot(); s.PeerQuorum() || s.PeersReportDead() {
			t.Errorf("old answers still count: %+v", s.AgentReports)
		}
	})
}

// TestAgentsProbeHostWhoseNodeWasMadeByHand: that Node has no address, so the agents use the one from before.
func TestAgentsProbeHostWhoseNodeWasMadeByHand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAgentsFixture(t, "a", "b", "c")
		c.cluster.set(func() { c.cluster.powered = false })
		c.suspect()
		c.cluster.set(func() { c.hostList.Hosts[0] = Host{Node: "h"} })
		c.pass(2 * listHostsEvery)
		c.suspect()
		c.pass(2 * evidence.PeerAnswerMaxAge)
		c.until("all agents to probe the host in vain", func() bool { return new(c.snapshot()).PeerProbesUnanswered() == 3 })
	})
}

// TestProbeQueuePrefersHosts: with 5 requests about hosts and 50 about pods, an agent that answers 4 requests in a
// round still probes every host in every third round.
func TestProbeQueuePrefersHosts(t *testing.T) {
	var hosts, pods [][]probeTask
	for i := range 5 {
		hosts = append(hosts, []probeTask{{host: fmt.Sprint("hosts ", i)}})
	}
	for i := range 50 {
		pods = append(pods, []probeTask{{pod: fmt.Sprint("pods ", i)}})
	}
	var e probeQueue
	last := map[string]int{}
	worst := map[bool]int{}
	for round := range 100 {
		e.startRound(hosts, pods)
		for range 4 {
			asked := e.next()[0]
			ofHosts, key := asked.pod == "", asked.host+asked.pod
			if before, ever := last[key]; ever {
				worst[ofHosts] = max(worst[ofHosts], round-before)
			}
			last[key] = round
		}
	}
	if len(last) != 55 || worst[true] > 3 || worst[false] > 40 {
		t.Errorf("%d of 55 requests were sent, each about hosts again within %d rounds and about pods within %d; want 55, 3 and 40", len(last), worst[true], worst[false])
	}
	if e.restart(hosts[:1], nil); e.next()[0].host != "hosts 0" || !e.empty() {
		t.Error("a new suspect waits for the requests left over")
	}
	if e.startRound(nil, nil) || !e.empty() {
		t.Error("requests are left although no host is suspect")
	}
}

func TestAgentsOnlyAwaitViewsWithoutSuspects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAgentsFixture(t, "a", "b", "c")
		c.pass(20 * time.Second)
		c.cluster.mu.Lock()
		defer c.cluster.mu.Unlock()
		if len(c.cluster.asked) > 0 {
			t.Errorf("agents %v were asked to probe without a suspect host", slices.Collect(maps.Keys(c.cluster.asked)))
		}
		for name, n := range c.cluster.views {
			if n > 1 {
				t.Errorf("agent %s was asked for %d views instead of awaiting them", name, n)
			}
		}
	})
}

func TestAgentsKeepSignsOfSilentHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAgentsFixture(t, "a", "b", "c")
		c.suspect()
		c.until("signs of life from port, agent and application", func() bool {
			v := peerViewOf(c.snapshot(), "a")
			return v.PortHeard.Heard && v.Agent.Heard && len(v.Apps) == 1 && v.Apps[0].Answered.Heard && v.Apps[0].Replied.Heard
		})
		c.cluster.set(func() { c.cluster.powered = false })
		died := c.clock.Instant()
		c.until("silence", func() bool {
			v := peerViewOf(c.snapshot(), "a")
			return v.Port.Silent() && v.Apps[0].Answer == evidence.RemoteSilent
		})
		heard := peerViewOf(c.snapshot(), "a")
		c.cluster.set(func() { c.cluster.mute["a"] = true })
		c.until("a to stop answering", func() bool { return !peerViewOf(c.snapshot(), "a").Answered })
		v := peerViewOf(c.snapshot(), "a")
		for what, sign := range map[string]evidence.LifeSign{"port": v.PortHeard, "agent": v.Agent, "application": v.Apps[0].Answered, "kernel": v.Apps[0].Replied} {
			if !sign.Heard || sign.NotBefore > died || sign.NotAfter > died+evidence.Instant(2*time.Second) {
				t.Errorf("last sign of the %s is %+v; the host died at %v", what, sign, died)
			}
		}
		if v.AgentBoot != "b1" || v.PortHeard != heard.PortHeard {
			t.Errorf("%+v", v)
		}
		s := c.snapshot()
		if rank, _ := s.LifeSince(died - evidence.Instant(5*time.Second)); rank != evidence.RankWriter {
			t.Errorf("the signs before the host died have rank %s, want RankWriter", rank)
		}
		if to, spoke := s.AgentHeardSince(died - evidence.Instant(5*time.Second)); !spoke || to == "" {
			t.Error("the answers of the host's agent were lost")
		}
	})
}

func TestAgentsExpectSilentPeerForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAgentsFixture(t, "a", "b", "c")
		c.suspect()
		c.cluster.set(func() { c.cluster.powered, c.cluster.mute["a"], c.cluster.mute["b"] = false, true, true })
		c.until("two agents to stop answering", func() bool { s := c.snapshot(); return s.PeersAnswering() == 1 && s.PeerProbesUnanswered() == 1 })
		s := c.snapshot()
		if s.AgentReports.Expected != 3 || len(s.AgentReports.Peers) != 3 || s.PeerQuorum() {
			t.Errorf("agents that stopped answering are not expected any more, or count as answering: %+v", s.AgentReports)
		}
		c.until("the silent agents not to be expected any more", func() bool { return c.Reports("h").Expected == 1 })
		if late := c.clock.Instant() - s.At; late < evidence.Instant(expectAnswerFor-10*time.Second) {
			t.Errorf("they were expected for %s only", time.Duration(late))
		}
		if n := len(c.Reports("h").Peers); n != 3 {
			t.Errorf("%d peers in the report, want 3", n)
		}
	})
}

func TestAgentsDoNotExpectPeerOnUnreadyHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAgentsFixture(t, "a", "b", "c")
		c.suspect()
		c.cluster.set(func() {
			for i := range c.hostList.Hosts {
				c.hostList.Hosts[i].Ready = c.hostList.Hosts[i].Node != "a"
			}
		})
		c.pass(2 * listHostsEvery)
		if n := c.Reports("h").Expected; n != 3 {
			t.Errorf("%d peers expected, want 3: one that answers counts, although its host is not ready", n)
		}
		c.cluster.set(func() { c.cluster.mute["a"] = true })
		c.until("the silent agent not to be expected any more", func() bool { return c.Reports("h").Expected == 2 })
	})
}

func TestAgentsExcludeHostAsItsOwnPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAgentsFixture(t, "a", "b")
		c.suspect()
		c.until("the host's own agent to report", func() bool { r := c.Reports("h").OwnReport; return r.Heard && r.BootID == "b1" })
		if w := c.Reports("h"); len(w.Peers) != 2 || w.Expected != 2 || peerViewOf(c.snapshot(), "h").Node != "" {
			t.Errorf("%+v", w)
		}
		if w := c.Reports("a"); len(w.Peers) != 2 || peerViewOf(evidence.Snapshot{AgentReports: w}, "a").Node != "" {
			t.Errorf("reports on a: %+v", w)
		}
		c.cluster.mu.Lock()
		defer c.cluster.mu.Unlock()
		if n := len(c.cluster.asked["h"]); n > 0 {
			t.Errorf("the host's own agent was asked %d questions about the host", n)
		}
	})
}

func TestAgentsChoosePeersAcrossZones(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var names []string
		for i := range 30 {
			names = append(names, fmt.Sprintf("n%02d", i))
		}
		c := startAgentsFixture(t, names...)
		c.cluster.set(func() {
			for i := range 20 {
				c.cluster.mute[names[i]] = true // most hosts have no agent
			}
		})
		c.until("five agents to answer, one of them on the host", func() bool { return c.Reports("h").Expected == maxPeers-1 })
		zones := map[string]int{}
		for _, v := range c.Reports("h").Peers {
			zones[v.Zone]++
		}
		if len(zones) != 3 {
			t.Errorf("peers by zone: %v, want 3 zones", zones)
		}
	})
}

func TestAgentsSkipHostWithoutAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := prepareAgentsFixture(t, "a", "b", "c")
		for i := range c.hostList.Hosts {
			c.hostList.Hosts[i].NoAgent = c.hostList.Hosts[i].Node == "a"
		}
		reach := c.NewClient
		c.NewClient = func(node string) Agent {
			if node == "a" {
				t.Error("the host without an agent was asked")
			}
			return reach(node)
		}
		c.begin()
		c.until("the other agents to answer", func() bool { return c.Reports("h").Expected == 2 })
		c.pass(2 * listHostsEvery)
	})
}

// TestAgentsReuseConnectionForReset: a new handshake with every agent would delay the clients of a lost pod.
func TestAgentsReuseConnectionForReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := prepareAgentsFixture(t, "a", "b")
		var mu sync.Mutex
		reached := map[string]int{}
		reach := c.NewClient
		c.NewClient = func(node string) Agent {
			mu.Lock()
			defer mu.Unlock()
			reached[node]++
			return reach(node)
		}
		c.begin()
		c.until("both to answer", func() bool { return c.Reports("h").Expected == 2 })
		for range 2 {
			if _, err := c.Reset(t.Context(), "a", wire.ResetRequest{Lost: []string{lostAddress}, ForMillis: 1000}); err != nil {
				t.Error(err)
			}
		}
		mu.Lock()
		defer mu.Unlock()
		if reached["a"] != 1 {
			t.Errorf("%d more clients were made for the agent, want 0", reached["a"]-1)
		}
	})
}

func TestAgentsSkipOwnHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, test := range []struct {
			agents []string // besides the one on "h"
			asked  bool
		}{{[]string{"own", "b"}, true}, {[]string{"own", "b", "c"}, false}} {
			c := prepareAgentsFixture(t, test.agents...)
			c.OwnHost = "own"
			c.begin()
			want := 2
			c.until("the chosen agents to answer", func() bool { return c.Reports("h").Expected == want })
			c.pass(2 * listHostsEvery)
			if asked := peerViewOf(c.snapshot(), "own").Node != ""; asked != test.asked || c.Reports("h").Expected != want {
				t.Errorf("agents %v: the one on the manager's host is asked: %v", test.agents, asked)
			}
		}
	})
}

func TestOwnHostReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := prepareAgentsFixture(t, "a", "b", "c")
		c.OwnHost = "h"
		if out := c.OwnHostReport(); out != (OwnHostReport{}) {
			t.Errorf("before Start: %+v", out)
		}
		c.begin()
		c.until("all to answer", func() bool {
			return c.OwnHostReport() == OwnHostReport{On: true, AnsweredLately: 3, Expected: 3, Answering: 3}
		})
		c.suspect()
		c.cluster.set(func() { c.cluster.powered = false })
		c.until("all agents to suspect the host", func() bool {
			return c.OwnHostReport() == OwnHostReport{On: true, AnsweredLately: 3, Expected: 3, Answering: 3, Suspecting: 3}
		})
		c.cluster.set(func() { c.cluster.mute["a"], c.cluster.mute["b"] = true, true })
		c.until("one agent to be left", func() bool {
			return c.OwnHostReport() == OwnHostReport{On: true, AnsweredLately: 3, Expected: 3, Answering: 1, Suspecting: 1}
		})
		c.cluster.set(func() { c.cluster.mute["c"] = true })
		c.until("no agent to be left", func() bool { return c.OwnHostReport() == OwnHostReport{On: true, AnsweredLately: 3, Expected: 3} })
		c.until("the agents not to be expected any more", func() bool { return c.OwnHostReport() == OwnHostReport{On: true} })
	})
}

func TestAgentsDisabled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAgentsFixture(t, "a", "b", "c")
		c.cluster.set(func() { c.hostList.On = false })
		c.until("the agents to be disabled", func() bool { return !c.Reports("h").Enabled })
		c.suspect()
		c.pass(10 * time.Second)
		if w := c.Reports("h"); w.Enabled || w.Expected != 0 || len(w.Peers) != 0 || c.SuspectedByGossip("h") {
			t.Errorf("%+v", w)
		}
		c.cluster.mu.Lock()
		defer c.cluster.mu.Unlock()
		if len(c.cluster.asked) > 0 {
			t.Error("an agent was asked to probe although agents are disabled")
		}
		var none *Agents
		none.Suspect(t.Context(), "h")
		none.Unsuspect("h")
		if w := none.Reports("h"); w.Enabled || none.SuspectedByGossip("h") {
			t.Errorf("%+v", w)
		}
	})
}

// TestSuspectWaitsForAnswer: an agent's silence counts only after it was asked.
func TestSuspectWaitsForAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAgentsFixture(t, "a", "b", "c")
		c.pass(20 * time.Second)
		if n := new(c.snapshot()).PeersAnswering(); n != 0 {
			t.Fatalf("%d agents have answered lately, want 0", n)
		}
		hold, over := make(chan struct{}), make(chan struct{})
		var before int
		c.cluster.set(func() { c.cluster.hold, before = hold, c.cluster.views["a"] })
		go func() {
			defer close(over)
			c.Suspect(context.Background(), "h")
		}()
		waitUntil(t, "a to be asked", func() bool { c.cluster.mu.Lock(); defer c.cluster.mu.Unlock(); return c.cluster.views["a"] > before })
		select {
		case <-over:
			t.Error("Suspect returned before any answer")
		default:
		}
		c.cluster.set(func() { c.cluster.hold = nil })
		close(hold)
		<-over
		if n := new(c.snapshot()).PeersAnswering(); n == 0 {
			t.Error("Suspect returned without an answer")
		}
		c.Unsuspect("h")
		c.pass(20 * time.Second)
		c.cluster.set(func() { c.cluster.mute = map[string]bool{"a": true, "b": true, "c": true, "h": true} })
		c.suspect() // returns after suspectTimeout
		if s := c.snapshot(); s.PeersAnswering() != 0 || s.AgentReports.Expected != 3 {
			t.Errorf("%+v", s.AgentReports)
		}
	})
}

func TestRestartAsksAgentOfSameHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAgentsFixture(t, "a", "b")
		request := wire.RestartRequest{BootID: "b1", Reason: "a test"}
		answer, err := c.Restart(t.Context(), "h", request)
		if want := "h at 192.0.2.1:7947 in b1"; err != nil || answer.Node != "h" || !slices.Equal(c.cluster.restarts, []string{want}) {
			t.Errorf("%+v, %v; restart requests: %q", answer, err, c.cluster.restarts)
		}
		var none *Agents
		for name, w := range map[string]*Agents{"unlisted host": c.Agents, "nil Agents": none, "agents not configured": NewAgents(c.clock, func(string) {})} {
			if answer, err := w.Restart(t.Context(), "x", request); !errors.Is(err, wire.ErrNothingDone) {
				t.Errorf("%s: %+v, %v", name, answer, err)
			}
		}
		if len(c.cluster.restarts) != 1 {
			t.Errorf("restart requests: %q, want one", c.cluster.restarts)
		}
	})
}

func TestSilentAgents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := prepareAgentsFixture(t, "a", "b", "c")
		c.OwnHost = "h" // its agent is not asked
		c.begin()
		after := func(d time.Duration, change func(), want ...string) {
			t.Helper()
			c.cluster.set(func() {
				change()
				close(c.cluster.moved) // as when the requests that wait for news run out
				c.cluster.moved = make(chan struct{})
			})
			if c.pass(d); !slices.Equal(c.Silent(), want) {
				t.Errorf("%v are silent, want %v", c.Silent(), want)
			}
		}
		after(110*time.Second, func() { c.cluster.mute["a"] = true })
		after(time.Minute, func() {}, "a")
		after(10*time.Second, func() { c.hostList.Hosts[1].Ready = false })
		after(3*time.Minute, func() { c.cluster.mute["b"], c.cluster.mute["c"] = true, true }, "b", "c", "h")
		after(time.Minute, func() { clear(c.cluster.mute) })
	})
}
