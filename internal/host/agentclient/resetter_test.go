// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package agentclient

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

const lostAddress = "198.51.100.1"

// resetState is until when each agent resets connections, by Node and address.
type resetState struct {
	until map[string]map[string]evidence.Instant
	// lives is the Node whose agent says that every address is in use there. spans are the requested times in ms.
	lives string
	spans []int64
}

func (s *fakeCluster) reset(node string, request wire.ResetRequest) (wire.ResetAnswer, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.mute[node]:
		return wire.ResetAnswer{}, errNoAnswer
	case s.lost.lives == node && len(request.Lost) > 0:
		return wire.ResetAnswer{}, fmt.Errorf("%w: %w", wire.ErrNothingDone, wire.ErrFailedPrecondition)
	}
	if s.lost.until == nil {
		s.lost.until = map[string]map[string]evidence.Instant{}
	}
	if s.lost.until[node] == nil {
		s.lost.until[node] = map[string]evidence.Instant{}
	}
	for _, a := range request.Lost {
		s.lost.until[node][a] = s.clock.Instant() + evidence.Instant(time.Duration(request.ForMillis)*time.Millisecond)
		s.lost.spans = append(s.lost.spans, request.ForMillis)
	}
	for _, a := range request.Back {
		delete(s.lost.until[node], a)
	}
	return wire.ResetAnswer{Node: node, BootID: "boot of " + node, Found: 2}, nil
}

// nodesResetting returns the Nodes whose agents reset connections to an address now.
func (s *fakeCluster) nodesResetting(address string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.lost.until)), func(node string) bool { return s.lost.until[node][address] <= s.clock.Instant() })
}

// resetterFixture is an agentsFixture with a running Resetter.
type resetterFixture struct {
	*agentsFixture
	*Resetter
	mu    sync.Mutex
	users map[string]string
	ended chan string
}

func newResetterFixture(t *testing.T) *resetterFixture {
	t.Helper()
	r := &resetterFixture{agentsFixture: newAgentsFixture(t, "a", "b", "c"), users: map[string]string{}, ended: make(chan string, 10)}
	r.Resetter = r.newResetter()
	return r
}

// newResetter starts another Resetter with the same agents, like that of another manager process.
func (r *resetterFixture) newResetter() *Resetter {
	out := NewResetter(r.Agents, func(host string) { r.ended <- host })
	out.AddressUser = func(_ context.Context, address string) (string, error) {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.users[address], nil
	}
	ctx, stop := context.WithCancel(context.Background())
	over := make(chan error, 1)
	go func() { over <- out.Start(ctx) }()
	r.Cleanup(func() {
		stop()
		if err := <-over; err != nil {
			r.Error(err)
		}
	})
	return out
}

func (r *resetterFixture) lostAt(want ...string) func() bool {
	return func() bool { return slices.Equal(r.cluster.nodesResetting(lostAddress), want) }
}

func TestResetterResetsOnAllOtherHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newResetterFixture(t)
		r.Begin("h", lostAddress, 2*time.Minute)
		begin := r.agentsFixture.clock.Instant()
		r.until("all agents but that of the lost host to reset connections", r.lostAt("a", "b", "c"))
		for r.agentsFixture.clock.Instant().Sub(begin) < 110*time.Second {
			r.pass(5 * time.Second)
			if !r.lostAt("a", "b", "c")() {
				t.Fatalf("after %s only %v reset connections", r.agentsFixture.clock.Instant().Sub(begin), r.cluster.nodesResetting(lostAddress))
			}
		}
		r.until("all agents to stop", r.lostAt())
		if took := r.agentsFixture.clock.Instant().Sub(begin); took > 2*time.Minute+5*time.Second {
			t.Errorf("the agents stopped after %s, want about 2m", took)
		}
		r.until("the Resetter to stop", func() bool { now, _ := r.Resetter.Progress(lostAddress); return now.EndReason != "" })
		now, known := r.Resetter.Progress(lostAddress)
		if !known || now.Hosts != 3 || now.Done != 3 || now.Connections < 6 {
			t.Errorf("%+v, %v", now, known)
		}
		r.cluster.set(func() {
			if longest := slices.Max(r.cluster.lost.spans); longest > resetRequestSpan.Milliseconds() {
				t.Errorf("an agent was asked to reset connections for %d ms, more than resetRequestSpan", longest)
			}
		})
	})
}

func TestResetterRetriesSilentAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newResetterFixture(t)
		r.cluster.set(func() { r.cluster.mute["b"] = true })
		r.Begin("h", lostAddress, 2*time.Minute)
		r.until("the other agents to reset connections", r.lostAt("a", "c"))
		waitUntil(t, "their answers to be counted", func() bool { now, _ := r.Resetter.Progress(lostAddress); return now.Done >= 2 })
		r.pass(5 * time.Second)
		if now, _ := r.Resetter.Progress(lostAddress); now.Done != 2 || now.Hosts != 3 {
			t.Errorf("%+v", now)
		}
		r.cluster.set(func() { delete(r.cluster.mute, "b") })
		r.until("all agents to reset connections", r.lostAt("a", "b", "c"))
	})
}

func TestResetterStopsForAddressInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newResetterFixture(t)
		r.Begin("h", lostAddress, 2*time.Minute)
		r.until("all agents to reset connections", r.lostAt("a", "b", "c"))
		r.cluster.set(func() { r.cluster.mute["c"] = true })
		r.mu.Lock()
		r.users[lostAddress] = "pod shop/web-7"
		r.mu.Unlock()
		r.until("the agents that answer to stop", r.lostAt("c"))
		r.cluster.set(func() { delete(r.cluster.mute, "c") })
		r.until("the last agent to stop", r.lostAt())
		if now, _ := r.Resetter.Progress(lostAddress); !strings.Contains(now.EndReason, "web-7") || <-r.ended != "h" {
			t.Errorf("%+v", now)
		}
	})
}

func TestResetterStopsForAddressOfLiveHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newResetterFixture(t)
		r.cluster.set(func() { r.cluster.mute["b"], r.cluster.lost.lives = true, "b" })
		r.Begin("h", lostAddress, 2*time.Minute)
		r.until("the other agents to reset connections", r.lostAt("a", "c"))
		r.cluster.set(func() { delete(r.cluster.mute, "b") })
		r.until("all agents to stop", r.lostAt())
		r.pass(20 * time.Second)
		if now, _ := r.Resetter.Progress(lostAddress); !r.lostAt()() || !strings.Contains(now.EndReason, "in use on b") {
			t.Errorf("%+v, still reset by %v", now, r.cluster.nodesResetting(lostAddress))
		}
	})
}

func TestResetterStopsResetOfFormerLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		next := newResetterFixture(t)
		next.cluster.set(func() {
			next.cluster.lost.until = map[string]map[string]evidence.Instant{"b": {lostAddress: next.agentsFixture.clock.Instant() + evidence.Instant(time.Hour)}}
		})
		next.Stop("h", lostAddress, "the host is back")
		next.until("the agent to stop", next.lostAt())
		if now, known := next.Resetter.Progress(lostAddress); !known || now.EndReason != "the host is back" {
			t.Errorf("%+v", now)
		}
	})
}

func TestResetterRevertsRequestInFlight(t *testing.T) {
	_, clock := newFakeClock()
	for name, err := range map[string]error{"request succeeded": nil, "request timed out": context.DeadlineExceeded} {
		r := NewResetter(NewAgents(clock, func(string) {}), func(string) {})
		r.Begin("h", lostAddress, 2*time.Minute)
		l, s := r.addresses[lostAddress], &agentReset{busy: true}
		l.byNode["a"], r.inFlight["a"] = s, 1
		r.Stop("h", lostAddress, "the host is back")
		r.handleAnswer(resetRequest{node: "a", address: lostAddress, request: wire.ResetRequest{Lost: []string{lostAddress}}, span: resetRequestSpan, agentReset: s}, wire.ResetAnswer{}, err)
		if o, wanted := r.nextRequest(lostAddress, l, s); !wanted || !slices.Equal(o.request.Back, []string{lostAddress}) {
			t.Errorf("%s: %v, %+v", name, wanted, o)
		}
	}
}
