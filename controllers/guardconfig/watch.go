// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardconfig

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

var request = reconcile.Request{NamespacedName: types.NamespacedName{Name: v1alpha1.GuardConfigName}}

type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// SetupWithManager registers the controller.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	only := predicate.NewPredicateFuncs(func(o client.Object) bool { return o.GetName() == v1alpha1.GuardConfigName })
	itself := handler.EnqueueRequestsFromMapFunc(func(context.Context, client.Object) []reconcile.Request {
		return []reconcile.Request{request}
	})
	return ctrl.NewControllerManagedBy(mgr).Named("guardconfig").
		For(&v1alpha1.GuardConfig{}, builder.WithPredicates(only, predicate.GenerationChangedPredicate{})).
		Watches(&v1alpha1.HostIncident{}, itself, builder.WithPredicates(opensOrEnds())).
		WatchesRawSource(source.Func(r.keepQueue)).
		Complete(r)
}

// keepQueue also triggers one reconcile at the start, because there may be no GuardConfig yet.
func (r *Reconciler) keepQueue(_ context.Context, q queue) error {
	r.queue.Store(&q)
	q.Add(request)
	return nil
}

// ReportSoon has the status brought up to date, once for the calls of two seconds.
func (r *Reconciler) ReportSoon() {
	if q := r.queue.Load(); q != nil {
		(*q).AddAfter(request, 2*time.Second)
	}
}

// opensOrEnds passes the events of incidents that change the deletion guard.
func opensOrEnds() predicate.Predicate {
	over := func(o client.Object) bool {
		h, ok := o.(*v1alpha1.HostIncident)
		return ok && h.Status.Step.Over()
	}
	return predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool { return over(e.ObjectOld) != over(e.ObjectNew) }}
}
