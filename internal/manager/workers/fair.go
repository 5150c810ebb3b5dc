// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package workers

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

const (
	// perTenant is how many of a controller's workers one tenant can use.
	perTenant = count / 4
	// patience is how long a worker waits for one of a tenant's places, and how long the request is put off otherwise.
	patience = time.Second
)

// Fair returns a reconciler that leaves workers to the other tenants, however many slow requests one of them has.
func Fair[request comparable](inner reconcile.TypedReconciler[request], tenantOf func(request) string) reconcile.TypedFunc[request] {
	all := &shares{byTenant: map[string]*share{}}
	return func(ctx context.Context, req request) (reconcile.Result, error) {
		own, leave := all.join(tenantOf(req))
		defer leave()
		if !own.takePlace(ctx) {
			return reconcile.Result{RequeueAfter: patience}, nil
		}
		defer func() { <-own.places }()
		return inner.Reconcile(ctx, req)
	}
}

// shares has the tenants that a worker is busy with.
type shares struct {
	mu       sync.Mutex
	byTenant map[string]*share
}

type share struct {
	places chan struct{}
	// workers have a place, or wait for one. shares.mu guards it.
	workers int
	// slow is set once a worker has waited in vain. No other waits then.
	slow atomic.Bool
}

func (s *shares) join(tenant string) (own *share, leave func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if own = s.byTenant[tenant]; own == nil {
		own = &share{places: make(chan struct{}, perTenant)}
		s.byTenant[tenant] = own
	}
	own.workers++
	return own, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if own.workers--; own.workers == 0 {
			delete(s.byTenant, tenant)
		}
	}
}

func (s *share) takePlace(ctx context.Context) bool {
	select {
	case s.places <- struct{}{}:
		return true
	default:
	}
	if s.slow.Load() {
		return false
	}
	ctx, done := context.WithTimeout(ctx, patience)
	defer done()
	select {
	case s.places <- struct{}{}:
		return true
	case <-ctx.Done():
		s.slow.Store(true)
		return false
	}
}
