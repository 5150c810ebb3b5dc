// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package observer records what would have been done for the apps in mode Observe. It has hosts read and decided on as if the
// apps were in mode Enforce, and can write nothing but its own incidents. It has a queue of its own, so that it never delays
// a fence.
package observer

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/host/hoststate"
)

// Incidents are the only writes that the observer can make.
type Incidents struct {
	create, updateStatus func(context.Context, *v1alpha1.HostIncident) error
}

// IncidentsOf narrows a client to these writes.
func IncidentsOf(c client.Client) Incidents {
	return Incidents{
		create:       func(ctx context.Context, h *v1alpha1.HostIncident) error { return c.Create(ctx, h) },
		updateStatus: func(ctx context.Context, h *v1alpha1.HostIncident) error { return c.Status().Update(ctx, h) },
	}
}

// Reconciler observes one host. A request is the name of a Node.
type Reconciler struct {
	hosts     *hoststate.Reader
	incidents Incidents
	// queue is that of its controller, once that runs.
	queue atomic.Pointer[workqueue.TypedRateLimitingInterface[reconcile.Request]]
}

// New returns an observer that shares the sources of a reader.
func New(beside *hoststate.Reader, incidents Incidents) *Reconciler {
	return &Reconciler{hosts: beside.ForObserver(), incidents: incidents}
}

// Memory returns the reader that has what it remembers of hosts.
func (r *Reconciler) Memory() *hoststate.Reader { return r.hosts }

// Reconcile checks one host.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	state := r.hosts.Cached(ctx, req.Name)
	if state.Journal == nil && len(state.Observed) == 0 {
		r.hosts.EndSuspicion(req.Name)
		return ctrl.Result{}, nil
	}
	well := state.Journal == nil && (state.Found.Class == verdict.Healthy || state.Found.Class == verdict.AppDown)
	if well && !state.HasFailedProbe() {
		r.hosts.EndSuspicion(req.Name)
	} else {
		r.hosts.Suspect(ctx, state)
	}
	if well {
		return ctrl.Result{RequeueAfter: cmp.Or(state.Policy.LeaseLateIn(state.Seen.Lease), time.Second)}, nil
	}
	state = r.hosts.Fresh(ctx, req.Name)
	err := r.record(ctx, state)
	if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
		err = nil
	}
	return ctrl.Result{RequeueAfter: min(max(state.Plan.Next, time.Second), journal.SavedInterval)}, err
}

// record opens, updates and ends the incident.
func (r *Reconciler) record(ctx context.Context, state *hoststate.State) error {
	if state.Journal == nil {
		if len(state.Observed) == 0 || !state.Plan.Has(plan.Action{Kind: plan.OpenIncident}) {
			return nil
		}
		incident, err := r.hosts.NextIncident(state)
		if err == nil {
			err = r.incidents.create(ctx, incident)
		}
		if err != nil {
			return err
		}
		r.hosts.Opened(state, incident)
	}
	state.Seen.Writers = slices.DeleteFunc(state.Seen.Writers, func(w evidence.Writer) bool { return !state.Observed[w.UID] })
	if changed := state.Journal.Observe(&state.Decision, r.hosts.Clock.Wall, r.hosts.Now()); changed != nil {
		return r.incidents.updateStatus(ctx, changed)
	}
	return nil
}
