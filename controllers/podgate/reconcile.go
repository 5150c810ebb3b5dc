// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package podgate manages the scheduling gate of waiting pods. A pod that uses a guarded claim, and is not the expected
// pod of that claim, starts only when no pod on another host can still write to its volumes. Package
// engine/placement decides that, and this package removes the gate. It also replaces admitted pods that a constraint
// from that decision keeps from being scheduled, and deletes unscheduled pods that keep others from starting.
package podgate

import (
	"context"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// Reconciler admits waiting pods. A request is the name of a Namespace.
type Reconciler struct {
	// Client reads from the cache and writes; Live reads from the API server.
	Client client.Client
	Live   client.Reader
	Events events.EventRecorder
	Clock  *monotonic.Clock

	reservations reservations
	notebook     notebook
}

const (
	// admissionDelay is how long a claim must have been listed without an expected pod before another pod is admitted.
	// Until an API server knows the change, it could still start the expected pod. API servers learn of changes within
	// a second; see docs/concepts/hold.md#the-api-server-enforces-the-hold.
	admissionDelay = 3 * time.Second
	// requeueInterval is how often waiting and constrained pods are checked when nothing changes.
	requeueInterval = 5 * time.Second
	// requeueSoon is the delay after a change that the cache does not show yet.
	requeueSoon = 50 * time.Millisecond
)

// Reconcile checks all waiting and constrained pods of one namespace.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	defer r.reservations.release(req.Name)
	result, err := r.reconcile(ctx, req.Name)
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		logf.FromContext(ctx).V(1).Info("The state changed meanwhile, reconciling again", "because", err.Error())
		return ctrl.Result{RequeueAfter: requeueSoon}, nil
	}
	return result, err
}

func (r *Reconciler) reconcile(ctx context.Context, namespace string) (ctrl.Result, error) {
	if idle, err := r.nothingWaits(ctx, namespace); idle || err != nil {
		r.notebook.Delete(namespace)
		return ctrl.Result{}, err
	}
	s, err := r.gather(ctx, namespace)
	if s == nil || err != nil {
		return ctrl.Result{}, err
	}
	defer r.notebook.keep(namespace, slices.Concat(s.waiting, s.constrained))
	if r.replaceObsolete(ctx, s) || r.displace(ctx, s) { // no pod is to join one that is gone
		return ctrl.Result{RequeueAfter: requeueSoon}, nil
	}
	if err := r.act(ctx, s); err != nil {
		return ctrl.Result{}, err
	}
	return ctrl.Result{RequeueAfter: s.nextLook()}, nil
}
