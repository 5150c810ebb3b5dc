// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package agentclient

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

const (
	// roundTimeout limits a round, with its search for connections. Agents forget a search after 15 minutes.
	roundTimeout = 10 * time.Minute
	// recycleTimeout limits a request: the agent's own limit, and 1 s for the network.
	recycleTimeout = wire.RecycleTimeoutMillis*time.Millisecond + time.Second
	// maxRecycleRequests is how many agents search for connections at a time.
	maxRecycleRequests = 16
	// recycleTurn is how long a turn takes. Agents end connections for that long before they are asked again.
	recycleTurn = wire.MaxRecycleSeconds * time.Second
)

// RecycleRound ends some of the connections to some pods.
type RecycleRound struct {
	// ID identifies the round, also at the agents. It is never used again.
	ID string
	// Servers are the addresses with ports of live pods. Except are the addresses of clients whose connections are
	// kept.
	Servers, Except []string
	// PerSecond is how many connections all hosts together end in a second. Percent is the share of the found
	// connections that is ended.
	PerSecond, Percent int
}

// RecycleProgress is the progress of a round.
type RecycleProgress struct {
	// EndReason says why the round has ended; empty while it runs.
	EndReason string
	// Hosts is how many agents have searched, Found how many connections they found, and Limit how many of these may be
	// ended. Begun is an upper limit for the connections that agents have begun to end: an agent that did not answer
	// counts with all that it was asked to end.
	Hosts, Found, Limit, Begun int
}

// Recycler makes agents end some connections to live pods. One rate applies to all agents together. Rounds run one
// after the other, because an agent serves one request at a time. It runs only on the leader. After a loss of
// leadership, agents only finish their last request, which is at most one turn.
type Recycler struct {
	agents *Agents
	clock  *monotonic.Clock
	poke   chan struct{}

	mu         sync.Mutex
	lastNumber int                    // number of rounds so far
	rounds     map[string]*roundState // the last round, by app
}

// roundState is the state of one round. Recycler.mu guards it.
type roundState struct {
	RecycleRound
	RecycleProgress
	number  int // position among all rounds, in the order of Begin
	started bool
	stop    context.CancelFunc // nil until the round has started
}

// NewRecycler returns a Recycler that asks no agent until Start.
func NewRecycler(w *Agents) *Recycler {
	return &Recycler{agents: w, clock: w.clock, poke: make(chan struct{}, 1), rounds: map[string]*roundState{}}
}

// NeedLeaderElection is true: standbys do not end connections.
func (r *Recycler) NeedLeaderElection() bool { return true }

// Start runs rounds until the context ends. It implements manager.Runnable.
func (r *Recycler) Start(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.poke:
		}
		for round, own := r.next(ctx); round != nil && ctx.Err() == nil; round, own = r.next(ctx) {
			r.end(round, r.runRound(own, round))
		}
	}
}

// next returns the first round that has not started yet, or nil, and marks it as started. The context ends with the
// round.
func (r *Recycler) next(ctx context.Context) (first *roundState, own context.Context) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, round := range r.rounds {
		if !round.started && round.EndReason == "" && (first == nil || round.number < first.number) {
			first = round
		}
	}
	if first == nil {
		return nil, nil
	}
	own, first.stop = context.WithCancel(ctx)
	first.started = true
	return first, own
}

// Begin starts a round of an app. The caller must have recorded it before.
func (r *Recycler) Begin(app string, round RecycleRound) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if before := r.rounds[app]; before != nil {
		before.stopBecause("another round started")
	}
	r.lastNumber++
	r.rounds[app] = &roundState{RecycleRound: round, number: r.lastNumber}
	select {
	case r.poke <- struct{}{}:
	default:
	}
}

// Stop ends the round of an app, if there is one.
func (r *Recycler) Stop(app, why string) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if round := r.rounds[app]; round != nil {
		round.stopBecause(why)
	}
}

// Progress returns the progress of a round. known is false if this process did not start it.
func (r *Recycler) Progress(app, id string) (now RecycleProgress, known bool) {
	if r == nil {
		return RecycleProgress{}, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	round := r.rounds[app]
	if round == nil || round.ID != id {
		return RecycleProgress{}, false
	}
	return round.RecycleProgress, true
}

// stopBecause ends a round and its requests. The caller holds Recycler.mu.
func (r *roundState) stopBecause(why string) {
	if r.EndReason == "" {
		r.EndReason = why
	}
	if r.stop != nil {
		r.stop()
	}
}

func (r *Recycler) end(round *roundState, why string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	round.stopBecause(why)
}

// agentShare is the part of a round that one agent has.
type agentShare struct {
	node  string
	found int
	// remaining is how many connections the agent may still end.
	remaining int
}

// runRound runs one round, and returns why it has ended.
func (r *Recycler) runRound(ctx context.Context, round *roundState) string {
	deadline := r.clock.NewTimer(roundTimeout)
	defer deadline.Stop()
	parts := r.findConnections(ctx, round)
	if len(parts) == 0 {
		return "no agent found a connection"
	}
	for turn := 0; ; turn++ {
		orders := planTurn(parts, round.PerSecond, turn)
		if len(orders) == 0 {
			return "all that was asked for is done"
		}
		pace := r.clock.NewTimer(recycleTurn)
		r.endConnections(ctx, round, orders)
		select {
		case <-ctx.Done():
			pace.Stop()
			return "this process is no longer the leader"
		case <-deadline.C():
			pace.Stop()
			return "the time limit of a round is reached"
		case <-pace.C():
		}
	}
}

// findConnections makes all agents search for connections, and divides the limit among those that found any.
func (r *Recycler) findConnections(ctx context.Context, round *roundState) []*agentShare {
	hosts := r.agents.reachable("")
	parts := make([]*agentShare, len(hosts))
	slots := make(chan struct{}, maxRecycleRequests)
	var asking sync.WaitGroup
	for i, h := range hosts {
		slots <- struct{}{}
		asking.Go(func() {
			defer releaseSlot(slots)
			answer, err := r.sendRequest(ctx, h.Node, wire.RecycleRequest{Round: round.ID, Servers: round.Servers, Except: round.Except})
			if err == nil {
				parts[i] = &agentShare{node: h.Node, found: answer.Found}
			}
		})
	}
	asking.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []*agentShare
	for _, p := range parts {
		if p == nil {
			continue
		}
		round.Hosts++
		round.Found += p.found
		if p.found > 0 {
			out = append(out, p)
		}
	}
	round.Limit = round.Found * round.Percent / 100
	divideLimit(out, round.Limit, round.Percent)
	return out
}

// divideLimit gives each agent its percentage, rounded down, and then the rest of the limit one by one.
func divideLimit(parts []*agentShare, limit, percent int) {
	for _, p := range parts {
		p.remaining = p.found * percent / 100
		limit -= p.remaining
	}
	for _, p := range parts {
		if limit > 0 && p.remaining < p.found {
			p.remaining++
			limit--
		}
	}
}

// turnRequest is what one agent is asked to do in a turn.
type turnRequest struct {
	*agentShare
	most, perSecond int
}

// planTurn divides the rate among the agents that have connections left, one connection per second at a time. Each turn
// starts with another agent.
func planTurn(parts []*agentShare, perSecond, turn int) (out []turnRequest) {
	rates := make([]int, len(parts))
	for given := true; given && perSecond > 0; {
		given = false
		for i := range parts {
			at := (i + turn) % len(parts)
			if perSecond > 0 && rates[at] < min(parts[at].remaining, wire.MaxRecyclePerSecond) {
				rates[at]++
				perSecond--
				given = true
			}
		}
	}
	for i, rate := range rates {
		if rate > 0 {
			out = append(out, turnRequest{agentShare: parts[i], most: min(parts[i].remaining, rate*wire.MaxRecycleSeconds), perSecond: rate})
		}
	}
	return out
}

// endConnections makes the agents end their connections of one turn, and waits for all answers.
func (r *Recycler) endConnections(ctx context.Context, round *roundState, orders []turnRequest) {
	var asking sync.WaitGroup
	for _, o := range orders {
		r.addBegun(round, o.most) // until the agent says how many
		asking.Go(func() {
			answer, err := r.sendRequest(ctx, o.node, wire.RecycleRequest{Round: round.ID, Most: o.most, PerSecond: o.perSecond})
			switch {
			case err == nil:
				r.addBegun(round, answer.Begun-o.most)
				o.remaining = min(o.remaining-answer.Begun, answer.Left)
			case errors.Is(err, wire.ErrNothingDone): // the agent does not know the round any more
				r.addBegun(round, -o.most)
				o.remaining = 0
			default: // the agent may have ended all of them, and is not asked again
				o.remaining = 0
			}
		})
	}
	asking.Wait()
}

func (r *Recycler) addBegun(round *roundState, more int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	round.Begun += more
}

func (r *Recycler) sendRequest(ctx context.Context, node string, request wire.RecycleRequest) (wire.RecycleAnswer, error) {
	bounded, done := context.WithTimeout(ctx, recycleTimeout)
	defer done()
	answer, err := r.agents.Recycle(bounded, node, request)
	if err != nil && ctx.Err() == nil {
		r.agents.logError(ResetFailed, node, err)
	}
	return answer, err
}

// Recycle makes the agent of a host find connections to live pods, or end some of them. wire.ErrNothingDone means that
// it ended none.
func (w *Agents) Recycle(ctx context.Context, host string, request wire.RecycleRequest) (wire.RecycleAnswer, error) {
	agent, where, err := w.agentOf(host)
	if err != nil {
		return wire.RecycleAnswer{}, err
	}
	defer agent.Close()
	return agent.Recycle(ctx, where, request)
}
