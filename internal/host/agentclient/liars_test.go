// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package agentclient

import (
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

func ms(d time.Duration) *int64 {
	n := d.Milliseconds()
	return &n
}

// lies are false or malformed views that an agent with a valid certificate may send.
var lies = map[string]func(*wire.View){
	"host dead": func(v *wire.View) { v.Hosts[0].State, v.Hosts[0].HeardAge = wire.StateDead, ms(time.Hour) },
	"host dead for the greatest possible age": func(v *wire.View) {
		v.Hosts[0].State, v.Hosts[0].StateAge, v.Hosts[0].HeardAge = wire.StateDead, math.MaxInt64, nil
	},
	"greatest possible age of the last answer": func(v *wire.View) { v.Hosts[0].HeardAge = ms(math.MaxInt64) },
	"age that overflows":                       func(v *wire.View) { n := math.MaxInt64/int64(time.Millisecond) + 1; v.Hosts[0].HeardAge = &n },
	"another boot ID":                          func(v *wire.View) { v.Hosts[0].BootID = "b2" },
	"boot ID of 1 MiB":                         func(v *wire.View) { v.Hosts[0].BootID = strings.Repeat("b", 1<<20) },
	"unknown state":                            func(v *wire.View) { v.Hosts[0].State = "Undead" },
	"no hosts":                                 func(v *wire.View) { v.Hosts = nil },
	"host both alive and dead":                 func(v *wire.View) { dead := v.Hosts[0]; dead.State = wire.StateDead; v.Hosts = append(v.Hosts, dead) },
	"API, kubelet and runtime dead": func(v *wire.View) {
		v.Hosts[0].API, v.Hosts[0].Kubelet, v.Hosts[0].Runtime = wire.Dead, wire.Dead, wire.Dead
	},
	"10000 unknown hosts": func(v *wire.View) {
		for i := range 10000 {
			v.Hosts = append(v.Hosts, wire.Host{Facts: wire.Facts{Node: fmt.Sprint("nobody-", i), BootID: "x"}, State: wire.StateDead, HeardAge: ms(0)})
		}
	},
}

// TestFalseAnswersOfOneAgentReleaseNothing: one of three agents lies. The plan then contains no drastic action that it
// does not contain with honest agents, whether the host lives or is dead.
func TestFalseAnswersOfOneAgentReleaseNothing(t *testing.T) {
	for truth, c := range map[string]struct {
		sentences []string
		change    func(*fakeCluster)
	}{
		"the host is healthy":                             {nil, func(*fakeCluster) {}},
		"the host is cut from the manager and the API":    {[]string{"host cannot be reached", "host loses the API"}, func(s *fakeCluster) { s.toAPI = false }},
		"the host has no power":                           {[]string{"host loses power"}, func(s *fakeCluster) { s.powered = false }},
		"the host has no power and its device reports On": {[]string{"device ipmi says On", "host loses power"}, func(s *fakeCluster) { s.powered = false }},
	} {
		honest := map[plan.Kind]bool{}
		for _, step := range planAfter(t, c.sentences, c.change, nil).Actions {
			honest[step.Kind] = true
		}
		for what, lie := range lies {
			t.Run(truth+"; one agent reports "+what, func(t *testing.T) {
				for _, step := range planAfter(t, c.sentences, c.change, lie).Actions {
					if drastic := step.Kind == plan.SwitchOff || step.Kind == plan.DeletePod || step.Kind == plan.TaintOutOfService; drastic && !honest[step.Kind] {
						t.Errorf("the plan contains %s only because of the lie", step.Kind)
					}
				}
			})
		}
	}
}

// planAfter returns the plan 25 s after an event, while one agent lies.
func planAfter(t *testing.T, sentences []string, change func(*fakeCluster), lie func(*wire.View)) (made plan.Plan) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		th := newSimulation(t)
		th.apply(sentences, change)
		th.cluster.set(func() {
			if lie != nil {
				th.cluster.lies["w1"] = lie
				th.cluster.publishView()
			}
		})
		th.suspect()
		th.pass(25 * time.Second)
		_, s := th.snapshots()
		checkNoRelease(t, s, th.world.Policy)
		made = plan.Make(verdict.Decide(s, th.world.Policy), s, plan.Budget{Max: 2})
	})
	return made
}

// TestAgentsLogInvalidAnswerOnce: an invalid view is ignored, and logged once in a minute.
func TestAgentsLogInvalidAnswerOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAgentsFixture(t, "a", "b", "c")
		var said atomic.Int32
		c.set(func() { c.Log = logTo(func(string) { said.Add(1) }) })
		c.suspect()
		c.cluster.set(func() { c.cluster.lies["a"] = lies["host both alive and dead"]; c.cluster.publishView() })
		c.until("several views to be rejected", func() bool { return c.ErrorCounts()[InvalidAnswer] > 5 })
		if v := peerViewOf(c.snapshot(), "a"); v.Answered || v.State != evidence.GossipAlive {
			t.Errorf("the invalid view was used: %+v", v)
		}
		waitUntil(t, "the invalid view to be logged", func() bool { return said.Load() > 0 })
		if n := said.Load(); n != 1 {
			t.Errorf("logged %d times in a minute, want once", n)
		}
	})
}

func TestAgentsIgnoreUnknownHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAgentsFixture(t, "a", "b", "c")
		c.suspect()
		c.cluster.set(func() { c.cluster.lies["a"] = lies["10000 unknown hosts"]; c.cluster.publishView() })
		for range 20 { // the hosts are listed every 5 s, and unlisted ones are dropped then
			c.pass(250 * time.Millisecond)
			c.set(func() {
				for name, v := range c.peers {
					if len(v.views) > len(c.hosts) {
						t.Fatalf("views of %d hosts are kept for agent %s, more than are listed", len(v.views), name)
					}
				}
			})
		}
	})
}

// TestSignOfAge: an age counts back from the request at the earliest, and from the arrival of the view at the latest.
// An awaited view may arrive long after its request.
func TestSignOfAge(t *testing.T) {
	asked, arrived := at(100), at(130)
	for what, c := range map[string]struct {
		age           int64
		before, after evidence.Instant
	}{
		"ordinary age":             {20000, at(80), at(110) + evidence.Instant(maxTransit)},
		"zero":                     {0, at(100), at(130)}, // a sign cannot be later than the arrival of the view
		"before the clock's start": {200000, at(-100), at(-70) + evidence.Instant(maxTransit)},
		"age that overflows":       {math.MaxInt64, at(100) - evidence.Instant(maxAge), at(130) - evidence.Instant(maxAge-maxTransit)},
	} {
		if got := signOfAge(c.age, asked, arrived); got != (evidence.LifeSign{Heard: true, NotBefore: c.before, NotAfter: c.after}) {
			t.Errorf("%s: %+v", what, got)
		}
	}
}

func TestLatestSign(t *testing.T) {
	sign := func(before, after float64) evidence.LifeSign {
		return evidence.LifeSign{Heard: true, NotBefore: at(before), NotAfter: at(after)}
	}
	for what, c := range map[string][3]evidence.LifeSign{
		"one after the other":           {sign(1, 2), sign(3, 4), sign(3, 4)},
		"awaited view around the other": {sign(1, 30), sign(2, 3), sign(2, 30)},
		"no sign before":                {{}, sign(2, 3), sign(2, 3)},
	} {
		if got := latestSign(c[0], c[1]); got != c[2] {
			t.Errorf("%s: got %+v", what, got)
		}
		if got := latestSign(c[1], c[0]); got != c[2] {
			t.Errorf("%s, in reverse order: got %+v", what, got)
		}
	}
}

// TestPeerUpdateByAwaitedView: an awaited view was requested before another one, but arrived 24 s after it with a later
// sign of life.
func TestPeerUpdateByAwaitedView(t *testing.T) {
	all := func(string) bool { return true }
	of := func(boot string) wire.View {
		return wire.View{Hosts: []wire.Host{{Facts: wire.Facts{Node: "n", BootID: boot}, State: wire.StateAlive, HeardAge: ptr.To[int64](1000)}}}
	}
	v := &peer{host: Host{Node: "w"}, views: map[string]*hostView{}}
	v.update(of("b1"), at(10), at(11), all)
	v.update(of("b1"), at(5), at(35), all)
	want := evidence.LifeSign{Heard: true, NotBefore: at(9), NotAfter: at(34) + evidence.Instant(maxTransit)}
	if s := v.views["n"]; s.Agent != want || s.report.LifeSign != want || s.AgentBoot != "b1" {
		t.Errorf("agent heard %+v, report %+v", s.Agent, s.report)
	}
	v.update(of("b2"), at(6), at(36), all) // a view of another boot, which may be older, does not change the signs of this boot
	if s := v.views["n"]; s.Agent != want || s.AgentBoot != "b1" {
		t.Errorf("agent heard %+v in boot %s, want no change", s.Agent, s.AgentBoot)
	}
	v.update(of("b2"), at(40), at(41), all)
	if s := v.views["n"]; s.AgentBoot != "b2" || s.report.BootID != "b2" || s.Agent.NotBefore != at(39) || s.Agent.NotAfter != at(40)+evidence.Instant(maxTransit) {
		t.Errorf("agent heard %+v in boot %s, want b2", s.Agent, s.AgentBoot)
	}
}

func TestRemoteAnswer(t *testing.T) {
	for want, cases := range map[evidence.RemoteAnswer][][]wire.Outcome{
		evidence.RemoteAnswered: {{wire.Answered}, {wire.Answered, wire.Answered}},
		evidence.RemoteFailed:   {{wire.Failed}, {wire.Answered, wire.Failed}, {wire.Answered, wire.Silent}, {wire.Refused, wire.Failed}},
		evidence.RemoteRefused:  {{wire.Refused}, {wire.Refused, wire.Silent}, {wire.NotAsked, wire.Refused}},
		evidence.RemoteSilent:   {{wire.Silent}, {wire.Unreachable}, {wire.Silent, wire.NotAsked}},
		evidence.RemoteUnread:   {{wire.NotAsked}, {wire.Answered, wire.NotAsked}, {"Perhaps"}},
	} {
		for _, outcomes := range cases {
			if got := remoteAnswer(outcomes); got != want {
				t.Errorf("%v is %s, want %s", outcomes, got, want)
			}
		}
	}
}

// TestAgentsSkipUnsupportedProbe: an agent refuses a whole request because of one unsupported question, so that
// question is not sent.
func TestAgentsSkipUnsupportedProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAgentsFixture(t, "a", "b", "c")
		odd := c.Targets("h")[0]
		odd.IP = "127.0.0.1"
		c.set(func() { c.Targets = func(string) []observation.Target { return []observation.Target{odd} } })
		c.suspect()
		c.until("the kubelet port to be probed", func() bool { return peerViewOf(c.snapshot(), "a").Port == evidence.AnswerSpoke })
		if n := c.ErrorCounts()[UnsupportedProbe]; n == 0 {
			t.Error("the unsupported probe was not counted as an error")
		}
		c.cluster.mu.Lock()
		defer c.cluster.mu.Unlock()
		for _, q := range c.cluster.asked["a"] {
			if q.Address == odd.IP {
				t.Errorf("unsupported question %+v was sent", q)
			}
		}
	})
}

func TestPackRequestsRespectsLimit(t *testing.T) {
	var groups [][]probeTask
	for range 20 {
		groups = append(groups, make([]probeTask, 3))
	}
	total := 0
	for _, request := range packRequests(groups) {
		total += len(request)
		if len(request) > wire.MaxQuestions || len(request)%3 != 0 {
			t.Errorf("request with %d questions, want whole groups of 3 and at most the limit", len(request))
		}
	}
	if total != 60 {
		t.Errorf("%d questions in all requests, want 60", total)
	}
}

// TestAgentsIgnoreOlderView: of two requests in flight at a time, the awaited view contains the change.
func TestAgentsIgnoreOlderView(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAgentsFixture(t, "a", "b", "c")
		host := func(state wire.State) wire.View {
			return wire.View{Node: "a", BootID: "x", Hosts: []wire.Host{{Facts: wire.Facts{Node: "h", BootID: "b1"}, State: state}}}
		}
		one := &agentPoller{Agents: c.Agents, peer: c.peers["a"], node: "a"}
		asked := c.clock.Instant()
		c.source.Step(10 * time.Millisecond)
		one.handleView(host(wire.StateDead), nil, asked-at(5), true)
		one.handleView(host(wire.StateAlive), nil, asked, false)
		if v := peerViewOf(c.snapshot(), "a"); v.State != evidence.GossipDead || !v.Answered {
			t.Errorf("the older view replaced the awaited one: %+v", v)
		}
		c.source.Step(10 * time.Millisecond)
		one.handleView(host(wire.StateAlive), nil, c.clock.Instant(), false)
		if v := peerViewOf(c.snapshot(), "a"); v.State != evidence.GossipAlive {
			t.Errorf("a newer view was ignored: %+v", v)
		}
	})
}
