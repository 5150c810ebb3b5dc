// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package guardrule keeps a GuardedStatefulApp for each stateful workload that a rule of the GuardConfig covers. A request names a
// Namespace. Each change of an app is one write, and rests only on stored objects, so a manager may die between any two.
package guardrule

import (
	"context"
	"errors"
	"maps"
	"time"

	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/internal/manager/recent"
)

// Reconciler reconciles the apps of the rules.
type Reconciler struct {
	// Client reads from the cache and writes; Live reads from the API server.
	Client client.Client
	Live   client.Reader
	Clock  *monotonic.Clock
	// Events may be nil.
	Events events.EventRecorder
	// OwnNamespaces are Holdfast's.
	OwnNamespaces []string
	// OnRecount is called when the number of workloads without an app has changed. It may be nil.
	OnRecount func()

	owners recent.Answers[readOwner]
	memory memory
}

// reconcileEvery is the interval without events. Custom resources are not watched, and may get the annotation that opts out.
const reconcileEvery = 5 * time.Minute

// Reconcile implements reconcile.Reconciler.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	seen, err := r.gather(ctx, req.Name)
	if seen == nil {
		if err == nil {
			r.memory.forget(req.Name)
		}
		return ctrl.Result{}, err
	}
	todo := seen.decide()
	acted := r.act(ctx, seen, &todo)
	r.memory.keep(req.Name, todo.remembered)
	if r.OnRecount != nil && !maps.Equal(seen.before.unguarded, todo.unguarded) {
		r.OnRecount()
	}
	if err := errors.Join(err, acted); err != nil {
		return ctrl.Result{}, err
	}
	return ctrl.Result{RequeueAfter: todo.lookAgainIn}, nil
}
