// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"sync"
	"time"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

const (
	// nextHealthy is the interval of reconciles of a healthy host whose lease is watched.
	nextHealthy = time.Minute
	// lateLeaseInterval is how often the watched leases are checked.
	lateLeaseInterval = 200 * time.Millisecond
)

// watchedLeases has the healthy hosts that are reconciled when their kubelet misses a renewal. No event comes then, and
// to reconcile every host often enough would take a large part of the manager's time in a large cluster.
type watchedLeases struct {
	mu sync.Mutex
	// lateAfter is the age at which a host's lease is late, by host.
	lateAfter map[string]time.Duration
}

func (w *watchedLeases) stop(host string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.lateAfter, host)
}

// watch watches a host's lease until it is late.
func (w *watchedLeases) watch(host string, lateAfter time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.lateAfter == nil {
		w.lateAfter = map[string]time.Duration{}
	}
	w.lateAfter[host] = lateAfter
}

// takeLate returns the hosts whose leases are late, and watches them no longer.
func (w *watchedLeases) takeLate(leases *observation.Leases) (late []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for host, after := range w.lateAfter {
		if leases.Lease(host, true, false).Age >= after {
			late = append(late, host)
			delete(w.lateAfter, host)
		}
	}
	return late
}

// enqueueLate enqueues hosts whose leases are late, or are renewed during a rest. It implements source.Func.
func (r *Reconciler) enqueueLate(ctx context.Context, queue workqueue.TypedRateLimitingInterface[reconcile.Request]) error {
	go func() {
		tick := r.Hosts.Clock.NewTicker(lateLeaseInterval)
		defer tick.Stop()
		for {
			select {
			case <-tick.C():
				for _, host := range append(r.watchedLeases.takeLate(r.Hosts.Leases), r.renewedAtRest()...) {
					queue.Add(request(host)[0])
				}
			case <-ctx.Done():
				return
			}
		}
	}()
	return nil
}
