// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package agentclient

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// connectionState is the connections of each agent's host, and the requests about them.
type connectionState struct {
	open   map[string]int
	looked map[string]string // the round that the agent has searched for, by Node
	asked  []recycleCall
	begun  map[string]int
	// lost is the Node whose agent forgets its search. mute is the Node whose agent ends connections without answering.
	lost, mute string
}

type recycleCall struct {
	node            string
	at              evidence.Instant
	most, perSecond int
}

// Recycle answers when all of it is done, as a real agent does.
func (a fakeAgent) Recycle(ctx context.Context, _ string, request wire.RecycleRequest) (wire.RecycleAnswer, error) {
	answer, err := a.recycle(request)
	if err != nil || answer.Begun == 0 {
		return answer, err
	}
	busy := a.clock.NewTimer(time.Duration(answer.Begun-1) * time.Second / time.Duration(request.PerSecond))
	defer busy.Stop()
	select {
	case <-busy.C():
		return answer, nil
	case <-ctx.Done():
		return wire.RecycleAnswer{}, ctx.Err()
	}
}

func (a fakeAgent) recycle(request wire.RecycleRequest) (wire.RecycleAnswer, error) {
	s := a.fakeCluster
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &s.connections
	answer := wire.RecycleAnswer{Node: a.node, BootID: "boot of " + a.node}
	switch {
	case s.mute[a.node]:
		return wire.RecycleAnswer{}, fmt.Errorf("%w: %w", wire.ErrNothingDone, errNoAnswer)
	case len(request.Servers) > 0:
		if c.looked == nil {
			c.looked, c.begun = map[string]string{}, map[string]int{}
		}
		c.looked[a.node], answer.Found = request.Round, c.open[a.node]
		return answer, nil
	case c.looked[a.node] != request.Round || c.lost == a.node:
		return wire.RecycleAnswer{}, fmt.Errorf("%w: %w", wire.ErrNothingDone, wire.ErrFailedPrecondition)
	}
	c.asked = append(c.asked, recycleCall{a.node, s.clock.Instant(), request.Most, request.PerSecond})
	answer.Begun = min(request.Most, c.open[a.node])
	c.open[a.node] -= answer.Begun
	c.begun[a.node] += answer.Begun
	answer.Left = c.open[a.node]
	if c.mute == a.node {
		return wire.RecycleAnswer{}, context.DeadlineExceeded
	}
	return answer, nil
}

// recyclerFixture is an agentsFixture with a running Recycler.
type recyclerFixture struct {
	*agentsFixture
	*Recycler
}

const shop = "shop/db"

func newRecyclerFixture(t *testing.T, open map[string]int) *recyclerFixture {
	t.Helper()
	r := &recyclerFixture{agentsFixture: newAgentsFixture(t, "a", "b", "c")}
	r.cluster.set(func() { r.cluster.connections.open = open })
	r.Recycler = NewRecycler(r.Agents)
	ctx, stop := context.WithCancel(context.Background())
	over := make(chan error, 1)
	go func() { over <- r.Recycler.Start(ctx) }()
	r.Cleanup(func() {
		stop()
		if err := <-over; err != nil {
			r.Error(err)
		}
	})
	return r
}

func (r *recyclerFixture) over() bool {
	now, _ := r.Recycler.Progress(shop, "1")
	return now.EndReason != ""
}

func (r *recyclerFixture) asked() (out []recycleCall) {
	r.cluster.set(func() { out = slices.Clone(r.cluster.connections.asked) })
	return out
}

// checkPace returns an error if connections were ended faster than perSecond. With a stepped clock, a request may
// arrive some steps after it was sent.
func checkPace(asked []recycleCall, perSecond int) error {
	all := 0
	for _, a := range asked {
		all += a.most
		if since := a.at.Sub(asked[0].at); all > perSecond*int((since+recycleTurn+time.Second)/time.Second) {
			return fmt.Errorf("%s after the start, agents had been asked to end %d connections; the limit is %d per second", since, all, perSecond)
		}
	}
	var ended []evidence.Instant
	for _, a := range asked {
		if a.perSecond > wire.MaxRecyclePerSecond || a.most > a.perSecond*wire.MaxRecycleSeconds {
			return fmt.Errorf("request %+v exceeds the limits of an agent", a)
		}
		for n := range a.most {
			ended = append(ended, a.at+evidence.Instant(time.Duration(n)*time.Second/time.Duration(a.perSecond)))
		}
	}
	slices.Sort(ended)
	most := perSecond * int((recycleTurn+time.Second)/time.Second)
	for i := range ended[:max(0, len(ended)-most)] {
		if within := ended[i+most].Sub(ended[i]); within < recycleTurn {
			return fmt.Errorf("agents ended %d connections within %s; the limit is %d per second", most+1, within, perSecond)
		}
	}
	return nil
}

func TestRecyclerPacesAllAgentsTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRecyclerFixture(t, map[string]int{"a": 100, "b": 20, "c": 3})
		r.Recycler.Begin(shop, RecycleRound{ID: "1", Servers: []string{"198.51.100.1:5432"}, PerSecond: 4, Percent: 50})
		r.until("the round to end", r.over)
		now, known := r.Recycler.Progress(shop, "1")
		if !known || now.Found != 123 || now.Limit != 61 || now.Begun != 61 || now.Hosts != 4 {
			t.Errorf("%+v", now)
		}
		r.cluster.set(func() {
			if want := map[string]int{"a": 50, "b": 10, "c": 1}; !maps.Equal(r.cluster.connections.begun, want) {
				t.Errorf("ended %v, want %v", r.cluster.connections.begun, want)
			}
		})
		if err := checkPace(r.asked(), 4); err != nil {
			t.Error(err)
		}
		if asked := r.asked(); asked[len(asked)-1].at.Sub(asked[0].at) < 10*time.Second {
			t.Error("61 connections at 4 per second took less than three turns")
		}
	})
}

func TestRecyclerWithRateBelowNumberOfAgents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRecyclerFixture(t, map[string]int{"a": 8, "b": 8, "c": 8})
		r.Recycler.Begin(shop, RecycleRound{ID: "1", Servers: []string{"198.51.100.1:5432"}, PerSecond: 1, Percent: 100})
		r.until("the round to end", r.over)
		if now, _ := r.Recycler.Progress(shop, "1"); now.Begun != 24 {
			t.Errorf("%+v", now)
		}
		if err := checkPace(r.asked(), 1); err != nil {
			t.Error(err)
		}
	})
}

func TestRecyclerLeavesOutFailedAgents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRecyclerFixture(t, map[string]int{"a": 40, "b": 40, "c": 40})
		r.cluster.set(func() { r.cluster.mute["c"], r.cluster.connections.lost, r.cluster.connections.mute = true, "a", "b" })
		r.Recycler.Begin(shop, RecycleRound{ID: "1", Servers: []string{"198.51.100.1:5432"}, PerSecond: 6, Percent: 50})
		r.until("the round to end", r.over)
		// Agent b ended what it was first asked for without answering. That counts as ended, and b is not asked again.
		if now, _ := r.Recycler.Progress(shop, "1"); now.Found != 80 || now.Limit != 40 || now.Begun != 15 {
			t.Errorf("%+v", now)
		}
		if asked := r.asked(); len(asked) != 1 {
			t.Errorf("requests %+v, want one", asked)
		}
	})
}

func TestRecyclerStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRecyclerFixture(t, map[string]int{"a": 1000})
		r.Recycler.Begin(shop, RecycleRound{ID: "1", Servers: []string{"198.51.100.1:5432"}, PerSecond: 4, Percent: 100})
		r.until("two turns", func() bool { return len(r.asked()) == 2 })
		r.Recycler.Stop(shop, "incident h-1 is open")
		before := len(r.asked())
		r.pass(time.Minute)
		if now, _ := r.Recycler.Progress(shop, "1"); now.EndReason != "incident h-1 is open" || len(r.asked()) > before {
			t.Errorf("%+v, and %d requests after the stop", now, len(r.asked())-before)
		}
	})
}

func TestRecyclerRunsOneRoundAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRecyclerFixture(t, map[string]int{"a": 40, "b": 40})
		for _, id := range []string{"1", "2", "3"} {
			r.Recycler.Begin("shop/db-"+id, RecycleRound{ID: id, Servers: []string{"198.51.100.1:5432"}, PerSecond: 2, Percent: 25})
		}
		r.Recycler.Stop("shop/db-2", "the app is being deleted")
		over := func(id string) RecycleProgress {
			now, _ := r.Recycler.Progress("shop/db-"+id, id)
			return now
		}
		r.until("the first round to search for connections", func() bool { return over("1").Hosts > 0 })
		if now := over("3"); now.Hosts > 0 {
			t.Errorf("two rounds run at the same time: %+v", now)
		}
		r.until("the last round to end", func() bool { return over("3").EndReason != "" })
		if first, second, third := over("1"), over("2"), over("3"); first.EndReason == "" || first.Begun != 20 || second.Hosts > 0 || third.Begun != 15 { // a quarter of 80, and a quarter of the remaining 60
			t.Errorf("%+v, %+v, %+v", first, second, third)
		}
		if err := checkPace(r.asked(), 2); err != nil {
			t.Error(err)
		}
	})
}

func TestRecyclerRoundTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRecyclerFixture(t, map[string]int{"a": 100000})
		r.stride = time.Second
		begin := r.agentsFixture.clock.Instant()
		r.Recycler.Begin(shop, RecycleRound{ID: "1", Servers: []string{"198.51.100.1:5432"}, PerSecond: 1, Percent: 100})
		r.until("the round to end", r.over)
		if now, _ := r.Recycler.Progress(shop, "1"); !strings.Contains(now.EndReason, "time") || r.agentsFixture.clock.Instant().Sub(begin) > roundTimeout+20*time.Second {
			t.Errorf("%+v after %s", now, r.agentsFixture.clock.Instant().Sub(begin))
		}
	})
}

func TestRecyclerWithoutConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRecyclerFixture(t, nil)
		r.Recycler.Begin(shop, RecycleRound{ID: "1", Servers: []string{"198.51.100.1:5432"}, PerSecond: 1, Percent: 100})
		r.until("the round to end", r.over)
		if now, _ := r.Recycler.Progress(shop, "1"); now.Begun+now.Found != 0 {
			t.Errorf("%+v", now)
		}
		if _, known := r.Recycler.Progress(shop, "0"); known {
			t.Error("a round that was never started is known")
		}
	})
}
