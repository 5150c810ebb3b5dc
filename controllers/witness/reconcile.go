// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package witness runs an agent on every host if the GuardConfig enables agents, and maintains their configuration and
// keys. See docs/guides/witness-agents.md#objects-keys-and-certificates.
package witness

import (
	"context"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/controllers/certificate"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// Reconciler reconciles the agents' DaemonSet, ConfigMap and keys.
type Reconciler struct {
	// Client reads Nodes and namespaces from the cache. Direct and Secrets are not cached: Direct is used for the
	// DaemonSet and the ConfigMap, Secrets for the gossip keys.
	Client  client.Client
	Direct  client.Client
	Secrets client.Client
	Clock   *monotonic.Clock
	// Authority issues the agents' certificates.
	Authority *certificate.Authority
	// Image is the container image of the agents.
	Image string
	// Silent returns the Ready Nodes whose agents have long been unheard. It may be nil.
	Silent func() []string
}

const (
	// reconcileEvery is the interval while the agents are as wanted, retryEvery while they are not.
	reconcileEvery = 30 * time.Second
	retryEvery     = 5 * time.Second
)

// Reconcile implements reconcile.Reconciler.
func (r *Reconciler) Reconcile(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
	seen, err := r.gather(ctx)
	if seen == nil || err != nil {
		return ctrl.Result{}, err
	}
	r.act(ctx, seen)
	settled, err := r.record(ctx, seen)
	switch {
	case apierrors.IsConflict(err):
		return ctrl.Result{RequeueAfter: 100 * time.Millisecond}, nil
	case err != nil:
		return ctrl.Result{}, err
	case !settled:
		return ctrl.Result{RequeueAfter: retryEvery}, nil
	default:
		return ctrl.Result{RequeueAfter: reconcileEvery}, nil
	}
}
