// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// holdFirst holds the pods of a host that has just failed, by the cached state and a live read of only its Node and
// Lease. The complete live state includes lists of all hosts' objects. They take seconds when many hosts fail at once.
// The reconcile that goes on after this reads them, and ends a hold that was wrong.
//
// It returns when other hosts' first holds are done too, because the requests that follow would slow them down.
func (r *Reconciler) holdFirst(ctx context.Context, w *hostState, found verdict.Result) {
	defer r.AwaitFirstHolds(ctx)
	if len(w.firstHold(found)) == 0 {
		return
	}
	r.firstHolds.begin()
	defer r.firstHolds.end()
	if !r.confirmSilence(ctx, w) {
		return
	}
	w = r.gather(ctx, w.snapshot.Host.Node, fromCache)
	found = r.decide(w)
	for _, s := range w.firstHold(found) {
		if err := r.runReversible(ctx, w, found, s); err != nil {
			logf.FromContext(ctx).V(1).Info("Cannot hold by the cached state, trying again with the live one", "because", err.Error())
			return
		}
	}
}

// AwaitFirstHolds returns when no host's first hold is under way, or after two seconds. What can wait does so, because its
// requests would slow the holds down.
func (r *Reconciler) AwaitFirstHolds(ctx context.Context) { r.firstHolds.wait(ctx, maxHoldWait) }

// firstHold returns the actions that open the host's first incident in this boot and hold its pods. There are none for
// later incidents: an incident that the cache lacks might then have another name than the one that openIncident chooses,
// and the host would have two.
func (w *hostState) firstHold(found verdict.Result) []plan.Action {
	ofBoot := func(h v1alpha1.HostIncident) bool {
		return !h.Spec.ObserveOnly && h.Spec.NodeName == w.snapshot.Host.Node && h.Spec.BootID == w.snapshot.Host.BootID
	}
	if w.incident != nil || !w.incidentsRead || w.policy.Orphaned(w.snapshot) || nodeShowsIncident(w.node) || slices.ContainsFunc(w.allIncidents, ofBoot) {
		return nil
	}
	todo := slices.DeleteFunc(plan.Make(found, w.snapshot, w.budget).Actions, func(s plan.Action) bool { return s.Kind != plan.OpenIncident && s.Kind != plan.ArmHold })
	if len(todo) == 0 || todo[0].Kind != plan.OpenIncident {
		return nil
	}
	return todo
}

// confirmSilence reads the host's Lease and Node live, for the next decision by the cached state. It returns false if
// one cannot be read, or if the Node is in another boot than in the cache.
func (r *Reconciler) confirmSilence(ctx context.Context, w *hostState) bool {
	host, asked := w.snapshot.Host.Node, r.Clock.Instant()
	var node corev1.Node
	var nodeErr, leaseErr error
	var reads sync.WaitGroup
	reads.Go(func() {
		_, nodeErr = r.read(ctx, func(c context.Context) error { return r.Live.Get(c, types.NamespacedName{Name: host}, &node) })
	})
	reads.Go(func() { _, leaseErr = r.readLease(ctx, r.Live, host, asked, live) })
	reads.Wait()
	if nodeErr != nil || leaseErr != nil {
		return false
	}
	r.API.Answered()
	r.Leases.ObserveNode(&node, asked, true)
	return string(node.UID) == w.snapshot.Host.NodeUID && node.Status.NodeInfo.BootID == w.snapshot.Host.BootID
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
