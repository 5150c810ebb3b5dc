// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package agentclient

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

const (
	// resetRequestSpan is for how long an agent is asked to reset connections, and resetEvery how often it is asked. If
	// this process dies, agents stop within resetRequestSpan.
	resetRequestSpan = 30 * time.Second
	resetEvery       = 10 * time.Second
	// resetRetry is after how long a failed request is sent again.
	resetRetry = time.Second
	// resetCheckEvery is how often it is checked whether an address is in use again.
	resetCheckEvery = 250 * time.Millisecond
	// resetTimeout limits a request: the agent's own limit, and 1 s for the network.
	resetTimeout = wire.ResetTimeoutMillis*time.Millisecond + time.Second
	// maxResetRequests is how many requests are in flight at a time, and maxResetsPerAgent how many to one agent, which
	// accepts four.
	maxResetRequests  = 64
	maxResetsPerAgent = 3
	// resetLag is by how much an agent may exceed the requested time.
	resetLag = time.Second
	// forgetResetAfter is how long the result for an address is kept after its end.
	forgetResetAfter = time.Minute
)

// Resetter makes the agents of all hosts but the lost one reset connections to lost addresses, and stop doing so. It
// works in the background, so that a reconcile never waits for an agent. It stops for an address by itself when the
// time is over, when a pod uses the address, or when an agent says that the address is in use on its host.
type Resetter struct {
	// AddressUser returns the user of an address, or an empty string if there is none. It must not change after Start.
	AddressUser func(ctx context.Context, address string) (string, error)

	agents *Agents
	clock  *monotonic.Clock
	// onEnd is called with the name of the lost host when the Resetter stops for an address by itself.
	onEnd func(host string)
	slots chan struct{}
	poke  chan struct{}

	mu sync.Mutex
	// addresses is by address. inFlight is the number of requests in flight, by Node.
	addresses map[string]*addressReset
	inFlight  map[string]int
}

// addressReset is the state of one address.
type addressReset struct {
	host  string
	until evidence.Instant
	// endReason is why the resets were stopped, and endedAt is when; empty while they go on.
	endReason string
	endedAt   evidence.Instant
	byNode    map[string]*agentReset // by Node
}

// agentReset is the state of one address at one agent.
type agentReset struct {
	busy, done bool
	found      int
	// keptUntil is until when the agent may go on resetting connections to the address. nextRequestAt is when to ask it
	// again.
	keptUntil, nextRequestAt evidence.Instant
}

// ResetProgress is the progress for an address.
type ResetProgress struct {
	// EndReason says why the resets were stopped; empty while they go on.
	EndReason string
	// Hosts is how many agents are asked, Done how many have reset connections at least once, and Connections how many
	// they found.
	Hosts, Done, Connections int
}

// NewResetter returns a Resetter that asks no agent until Start. ended becomes onEnd.
func NewResetter(w *Agents, ended func(host string)) *Resetter {
	return &Resetter{agents: w, clock: w.clock, onEnd: ended, slots: make(chan struct{}, maxResetRequests), poke: make(chan struct{}, 1),
		addresses: map[string]*addressReset{}, inFlight: map[string]int{}}
}

// NeedLeaderElection is true: standbys do not reset connections.
func (r *Resetter) NeedLeaderElection() bool { return true }

// Start sends requests until the context ends. It implements manager.Runnable.
func (r *Resetter) Start(ctx context.Context) error {
	tick := r.clock.NewTicker(resetCheckEvery)
	defer tick.Stop()
	var requests sync.WaitGroup
	defer requests.Wait()
	for {
		r.endExpired(ctx)
		r.sendRequests(ctx, &requests)
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C():
		case <-r.poke:
		}
	}
}

// Begin starts to reset connections to an address of a released pod of the host, for the given time. It does nothing
// while resets for the address go on.
func (r *Resetter) Begin(host, address string, span time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if l := r.addresses[address]; l == nil || l.endReason != "" {
		r.addresses[address] = &addressReset{host: host, until: r.clock.Instant() + evidence.Instant(span), byNode: map[string]*agentReset{}}
		r.wake()
	}
}

// Stop stops the resets for an address. It tells every agent, so that resets started by another leader stop too.
func (r *Resetter) Stop(host, address, why string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	l := r.addresses[address]
	if l == nil {
		l = &addressReset{host: host, byNode: map[string]*agentReset{}}
		r.addresses[address] = l
		for _, h := range r.agents.reachable(host) {
			l.byNode[h.Node] = &agentReset{keptUntil: r.clock.Instant() + evidence.Instant(resetRequestSpan+resetLag)}
		}
	}
	r.end(l, why)
}

// end is Stop for a caller that holds mu.
func (r *Resetter) end(l *addressReset, why string) {
	if l.endReason != "" {
		return
	}
	l.endReason, l.endedAt = why, r.clock.Instant()
	for _, s := range l.byNode {
		s.nextRequestAt = 0
	}
	r.wake()
}

func (r *Resetter) wake() {
	select {
	case r.poke <- struct{}{}:
	default:
	}
}

// Progress returns the progress for an address. known is false if this process did not start or stop resets for it.
func (r *Resetter) Progress(address string) (now ResetProgress, known bool) {
	if r == nil {
		return ResetProgress{}, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	l := r.addresses[address]
	if l == nil {
		return ResetProgress{}, false
	}
	now = ResetProgress{EndReason: l.endReason, Hosts: len(l.byNode)}
	for _, s := range l.byNode {
		now.Connections += s.found
		if s.done {
			now.Done++
		}
	}
	return now, true
}

// endExpired stops the resets for addresses whose time is over or that are in use again. It forgets old results.
func (r *Resetter) endExpired(ctx context.Context) {
	r.mu.Lock()
	open := map[string]evidence.Instant{}
	for address, l := range r.addresses {
		switch now := r.clock.Instant(); {
		case l.endReason == "":
			open[address] = l.until
		case now.Sub(l.endedAt) > forgetResetAfter:
			delete(r.addresses, address)
		}
	}
	r.mu.Unlock()
	for address, until := range open {
		why := ""
		switch user, err := r.AddressUser(ctx, address); {
		case r.clock.Instant() >= until:
			why = "the time limit is reached"
		case err != nil:
			why = "cannot find out whether the address is in use: " + err.Error()
		case user != "":
			why = "the address belongs to " + user
		default:
			continue
		}
		r.endAddress(address, why)
	}
}

// endAddress stops the resets for an address, and calls onEnd.
func (r *Resetter) endAddress(address, why string) {
	r.mu.Lock()
	l := r.addresses[address]
	if l == nil || l.endReason != "" {
		r.mu.Unlock()
		return
	}
	r.end(l, why)
	r.mu.Unlock()
	r.onEnd(l.host)
}

// resetRequest is one request to one agent. It contains one address only, so that the answer is about that address.
type resetRequest struct {
	node, address string
	request       wire.ResetRequest
	span          time.Duration
	agentReset    *agentReset
}

// sendRequests sends all due requests in the background, as far as there are free slots.
func (r *Resetter) sendRequests(ctx context.Context, requests *sync.WaitGroup) {
	for _, o := range r.dueRequests() {
		requests.Go(func() {
			defer releaseSlot(r.slots)
			r.sendRequest(ctx, o)
		})
	}
}

// dueRequests returns the requests that are due, and acquires a slot for each.
func (r *Resetter) dueRequests() []resetRequest {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []resetRequest
	for _, address := range slices.Sorted(maps.Keys(r.addresses)) {
		l := r.addresses[address]
		for _, h := range r.agents.reachable(l.host) {
			s := l.byNode[h.Node]
			if s == nil {
				if l.endReason != "" {
					continue
				}
				s = &agentReset{}
				l.byNode[h.Node] = s
			}
			o, wanted := r.nextRequest(address, l, s)
			if !wanted || r.inFlight[h.Node] >= maxResetsPerAgent {
				continue
			}
			if !tryAcquireSlot(r.slots) {
				return out
			}
			o.node, s.busy = h.Node, true
			r.inFlight[h.Node]++
			out = append(out, o)
		}
	}
	return out
}

// nextRequest returns the next request to an agent about an address. wanted is false if none is due. The caller holds
// mu.
func (r *Resetter) nextRequest(address string, l *addressReset, s *agentReset) (o resetRequest, wanted bool) {
	now := r.clock.Instant()
	o = resetRequest{address: address, agentReset: s}
	switch {
	case s.busy || s.nextRequestAt > now:
		return o, false
	case l.endReason == "":
		o.span = min(resetRequestSpan, l.until.Sub(now)).Truncate(time.Millisecond)
		o.request = wire.ResetRequest{Lost: []string{address}, ForMillis: o.span.Milliseconds()}
		return o, o.span > 0
	default:
		o.request = wire.ResetRequest{Back: []string{address}}
		return o, s.keptUntil > now
	}
}

// sendRequest sends one request and handles its answer.
func (r *Resetter) sendRequest(ctx context.Context, o resetRequest) {
	bounded, done := context.WithTimeout(ctx, resetTimeout)
	defer done()
	answer, err := r.agents.Reset(bounded, o.node, o.request)
	lives := r.handleAnswer(o, answer, err)
	if lives {
		r.endAddress(o.address, "the address is in use on "+o.node)
	}
	if err != nil && ctx.Err() == nil && !lives {
		r.agents.logError(ResetFailed, o.node, err)
	}
	r.wake()
}

// handleAnswer records the answer to a request, and reports whether the agent says that the address is in use on its
// host.
func (r *Resetter) handleAnswer(o resetRequest, answer wire.ResetAnswer, err error) (lives bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s, now := o.agentReset, r.clock.Instant()
	s.busy = false
	if r.inFlight[o.node]--; r.inFlight[o.node] == 0 {
		delete(r.inFlight, o.node)
	}
	s.nextRequestAt = now + evidence.Instant(resetRetry)
	back := len(o.request.Back) > 0
	switch {
	case err == nil && back:
		s.keptUntil = 0
	case back:
	case err == nil:
		s.done, s.found = true, s.found+answer.Found
		s.nextRequestAt = now + evidence.Instant(resetEvery)
		fallthrough
	case !errors.Is(err, wire.ErrNothingDone): // the agent may have done it
		s.keptUntil = now + evidence.Instant(o.span+resetLag)
	}
	if l := r.addresses[o.address]; !back && l != nil && l.endReason != "" {
		s.nextRequestAt = 0 // the resets were stopped while the request was in flight
	}
	return !back && errors.Is(err, wire.ErrFailedPrecondition)
}

// Reset makes the agent of a host reset connections to lost addresses, or stop doing so. wire.ErrNothingDone means that
// it did nothing.
func (w *Agents) Reset(ctx context.Context, host string, request wire.ResetRequest) (wire.ResetAnswer, error) {
	agent, where, err := w.agentOf(host)
	if err != nil {
		return wire.ResetAnswer{}, err
	}
	defer agent.Close()
	return agent.Reset(ctx, where, request)
}

// reachable returns the hosts whose agents can be asked, sorted by name, without the given one.
func (w *Agents) reachable(but string) []Host {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.on {
		return nil
	}
	return slices.DeleteFunc(slices.SortedFunc(maps.Values(w.hosts), byName), func(h Host) bool { return h.Node == but || h.Address == "" || h.NoAgent })
}
