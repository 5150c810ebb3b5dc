// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package fencingprofile reconciles FencingProfiles: it checks regularly whether every host of a profile could be
// fenced.
package fencingprofile

import (
	"context"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/host/power"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// Reconciler reconciles FencingProfiles.
type Reconciler struct {
	// Client reads from the cache and writes; Live reads from the API server.
	Client  client.Client
	Live    client.Reader
	Leases  *observation.Leases
	Clock   *monotonic.Clock
	Devices *power.Devices
	// Prober knows which hosts answer this process. Events receives warnings about the profile. Either may be nil.
	Prober *observation.Prober
	Events events.EventRecorder
	// Agents returns the reports of agents about a host; nil if there are no agents.
	Agents func(host string) evidence.AgentReports
	// CallDeadline is how long a slow device delays the status of the others. The reading itself may take as long as
	// its method allows.
	CallDeadline time.Duration
}

// Reconcile implements reconcile.Reconciler.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	seen, err := r.gather(ctx, req)
	if seen == nil || err != nil {
		return ctrl.Result{}, err
	}
	all := r.act(ctx, seen)
	if !r.awaitDone(all) {
		seen.copyAnswers()
		err = r.record(ctx, seen) // report the other devices while one is slow
		<-all
	}
	if err == nil {
		seen.copyAnswers()
		err = r.record(ctx, seen)
	}
	if apierrors.IsConflict(err) {
		return ctrl.Result{RequeueAfter: 100 * time.Millisecond}, nil
	}
	next := seen.checkEvery()
	if seen.again.Load() || seen.unready() > 0 {
		next = min(next, power.RetryEvery) // only the devices that need it are read then
	}
	return ctrl.Result{RequeueAfter: next}, err
}
