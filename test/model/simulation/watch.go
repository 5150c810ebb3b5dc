// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
)

// viewObserver records all changes in the views of all agents.
type viewObserver struct {
	mu sync.Mutex
	// lost has the time of each host's loss. calledDead has the time at which each agent considered a lost host dead.
	lost       map[string]time.Time
	calledDead map[string]map[string]time.Time // by lost host and agent
	// suspicions and deaths count live hosts, over all agents. views counts the changes of all views.
	suspicions, deaths, views int
	news                      chan struct{}

	end   context.CancelFunc
	tasks sync.WaitGroup
}

func (c *cluster) observeViews() *viewObserver {
	w := &viewObserver{lost: map[string]time.Time{}, calledDead: map[string]map[string]time.Time{}, news: make(chan struct{}, 1)}
	ctx, end := context.WithCancel(context.Background())
	w.end = end
	for _, a := range c.agents {
		w.tasks.Go(func() { w.follow(ctx, a) })
	}
	return w
}

func (w *viewObserver) close() {
	w.end()
	w.tasks.Wait()
}

func (w *viewObserver) follow(ctx context.Context, a *agent) {
	view := a.View()
	states := map[string]wire.State{}
	for {
		now := time.Now()
		for _, h := range view.Hosts {
			if was := states[h.Node]; was != h.State {
				states[h.Node] = h.State
				w.recordState(a.node, h.Node, h.State, now)
			}
		}
		index := view.Index
		if view = a.Await(ctx, index); ctx.Err() != nil || a.link.isDown() {
			return
		}
		w.mu.Lock()
		w.views++
		w.mu.Unlock()
	}
}

// recordState records that an agent's view has another state of a host.
func (w *viewObserver) recordState(by, host string, state wire.State, at time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, isLost := w.lost[host]
	_, blind := w.lost[by]
	switch {
	case blind: // the agent's own host is lost
	case isLost && state == wire.StateDead:
		if _, again := w.calledDead[host][by]; !again {
			w.calledDead[host][by] = at
		}
		select {
		case w.news <- struct{}{}:
		default:
		}
	case !isLost && state == wire.StateDead:
		w.deaths++
	case !isLost && state == wire.StateSuspect:
		w.suspicions++
	}
}

// markLost records that hosts are lost now.
func (w *viewObserver) markLost(lost []*agent) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range lost {
		w.lost[a.node], w.calledDead[a.node] = time.Now(), map[string]time.Time{}
	}
}

// noticeDelays returns how long each agent took to consider the host dead. Agents that have not are left out.
func (w *viewObserver) noticeDelays(host string, agents []*agent) (after []time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range agents {
		if at, ok := w.calledDead[host][a.node]; ok {
			after = append(after, at.Sub(w.lost[host]))
		}
	}
	return after
}
