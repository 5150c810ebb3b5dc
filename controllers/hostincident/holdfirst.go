// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/engine/plan"
)

// holdFirst holds the pods of a host that has just failed, by the cached state and a live read of only its Node and
// Lease. The complete live state includes lists of all hosts' objects. They take seconds when many hosts fail at once.
// The reconcile that goes on after this reads them, and ends a hold that was wrong.
//
// It returns when other hosts' first holds are done too, because the requests that follow would slow them down.
func (r *round) holdFirst(ctx context.Context) (done []plan.Action) {
	defer r.reconciler.AwaitFirstHolds(ctx)
	if len(r.firstHold()) == 0 {
		return nil
	}
	r.reconciler.firstHolds.begin()
	defer r.reconciler.firstHolds.end()
	if now := r.reconciler.Hosts.Glance(ctx, r.state.Seen.Host.Node); !now.Lease.Read || !now.Node.Read || now.Node.Missing || now.Host != r.state.Seen.Host {
		return nil
	}
	confirmed := r.reconciler.roundFor(r.reconciler.Hosts.Cached(ctx, r.state.Seen.Host.Node))
	confirmed.runAll(ctx, confirmed.firstHold())
	return confirmed.done
}

// AwaitFirstHolds returns when no host's first hold is under way, or after two seconds. What can wait does so, because its
// requests would slow the holds down.
func (r *Reconciler) AwaitFirstHolds(ctx context.Context) { r.firstHolds.wait(ctx, maxHoldWait) }

// firstHold returns the actions that open the host's first incident in this boot and hold its pods. There are none for
// later incidents: an incident that the cache lacks might then have another name than the one that openIncident chooses,
// and the host would have two.
func (r *round) firstHold() []plan.Action {
	if !r.state.IncidentsRead || nodeShowsIncident(r.state.Node) || r.state.Incidents.AnyOfBoot(r.state.Seen.Host) {
		return nil
	}
	return r.state.FirstHold()
}

// maxHoldWait limits how long a host waits for the first holds of others.
const maxHoldWait = 2 * time.Second

// callsUnderway counts calls, and lets others wait until there are none.
type callsUnderway struct {
	mu    sync.Mutex
	count int
	// none is closed when the count gets to zero. It is nil while nobody waits.
	none chan struct{}
}

func (c *callsUnderway) begin() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.count++
}

func (c *callsUnderway) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.count--; c.count == 0 && c.none != nil {
		close(c.none)
		c.none = nil
	}
}

// wait returns when no call is under way, and after the limit at the latest.
func (c *callsUnderway) wait(ctx context.Context, limit time.Duration) {
	c.mu.Lock()
	if c.count == 0 {
		c.mu.Unlock()
		return
	}
	if c.none == nil {
		c.none = make(chan struct{})
	}
	none := c.none
	c.mu.Unlock()
	ctx, done := context.WithTimeout(ctx, limit)
	defer done()
	select {
	case <-none:
	case <-ctx.Done():
	}
}
