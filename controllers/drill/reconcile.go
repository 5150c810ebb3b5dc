// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package drill carries out the drills of FencingProfiles, on request or by schedule: gather, plan, journal, act. The
// function Decide of engine/drill decides every step. See docs/runbooks/drill.md.
package drill

import (
	"context"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/drill"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/host/power"
	"github.com/holdfast-dev/holdfast/internal/manager/eventqueue"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/internal/manager/workers"
)

const (
	// lookEvery is the interval between two looks at the host, and lookSoon that after a change.
	lookEvery = 5 * time.Second
	lookSoon  = time.Second
	// idleEvery is the interval between two looks at the schedule.
	idleEvery = 10 * time.Minute
)

// Agents shut their hosts down. An [agentclient.Agents] implements it.
type Agents interface {
	// Knows reports whether a host has an agent.
	Knows(host string) bool
	// PowerOff returns wire.ErrNothingDone if the host will not shut down.
	PowerOff(ctx context.Context, host string, request wire.PowerOffRequest) error
}

// Reconciler carries out the drills of FencingProfiles. It reconciles one profile at a time.
type Reconciler struct {
	Client client.Client
	// Live reads past the cache.
	Live    client.Reader
	Devices *power.Devices
	Agents  Agents
	Clock   *monotonic.Clock
	Leases  *observation.Leases
	Events  events.EventRecorder

	// running has what this process knows of each profile's open drill.
	running map[string]*openDrill
}

// SetupWithManager registers the controller. Nodes concern it if a drill has cordoned them, or when they are deleted.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	changed := predicate.Or[client.Object](predicate.GenerationChangedPredicate{}, predicate.AnnotationChangedPredicate{})
	cordonedBy := func(o client.Object) string { return o.GetAnnotations()[v1alpha1.AnnotationCordonedBy] }
	profilesOf := handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, node client.Object) []ctrl.Request {
		if name := cordonedBy(node); name != "" {
			return []ctrl.Request{{NamespacedName: client.ObjectKey{Name: name}}}
		}
		var all v1alpha1.FencingProfileList
		_ = r.Client.List(ctx, &all, client.UnsafeDisableDeepCopy) // they are also reconciled every idleEvery
		var out []ctrl.Request
		for i := range all.Items {
			out = append(out, ctrl.Request{NamespacedName: client.ObjectKeyFromObject(&all.Items[i])})
		}
		return out
	})
	concerns := predicate.Funcs{CreateFunc: func(e event.CreateEvent) bool { return cordonedBy(e.Object) != "" }, UpdateFunc: func(event.UpdateEvent) bool { return false }}
	return ctrl.NewControllerManagedBy(mgr).Named("drill").
		For(&v1alpha1.FencingProfile{}, builder.WithPredicates(changed)).
		Watches(&corev1.Node{}, profilesOf, builder.WithPredicates(concerns)).
		WithOptions(workers.One[ctrl.Request]()).
		Complete(r)
}

// Reconcile implements reconcile.Reconciler.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	s, err := r.readProfile(ctx, req.Name)
	if err != nil {
		return ctrl.Result{}, err
	}
	var todo drill.Plan
	switch {
	case isOpen(s.profile.Status.Drill):
		if err = r.gather(ctx, s); err == nil {
			todo = drill.Decide(s.drill)
			r.journal(s, todo)
		}
	case s.profile.DeletionTimestamp != nil:
	case s.isRequested():
		err = r.begin(ctx, s)
	default:
		err = errors.Join(r.beginScheduled(ctx, s), r.forgetDeletedHosts(ctx, s.profile))
	}
	if err != nil {
		return ctrl.Result{}, err
	}
	changed, err := r.record(ctx, s)
	if err == nil {
		err = r.act(ctx, s, todo)
	}
	switch err = errors.Join(err, s.stillCordoned, r.keepRequest(ctx, s)); {
	case err != nil:
		eventqueue.TellRefusal(r.Events, s.profile, err)
		return ctrl.Result{}, err
	case changed || todo.Action == drill.SwitchOff || todo.Action == drill.SwitchOn:
		return ctrl.Result{RequeueAfter: lookSoon}, nil
	case isOpen(s.profile.Status.Drill):
		return ctrl.Result{RequeueAfter: lookEvery}, nil
	case s.gone:
		return ctrl.Result{}, nil
	default:
		return ctrl.Result{RequeueAfter: idleEvery}, nil
	}
}

func isOpen(d *v1alpha1.Drill) bool { return d != nil && d.FinishedAt == nil }
