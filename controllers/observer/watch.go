// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observer

import (
	"context"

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
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/manager/workers"
)

// SetupWithManager registers the controller.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	hosts := handler.EnqueueRequestsFromMapFunc(func(_ context.Context, object client.Object) (out []reconcile.Request) {
		if h, ok := object.(*v1alpha1.HostIncident); ok && h.Spec.ObserveOnly && !h.Status.Step.Over() {
			out = append(out, request(h.Spec.NodeName))
		}
		if g, ok := object.(*v1alpha1.GuardedStatefulApp); ok && guardedapp.Observes(g) {
			for _, host := range guardedapp.HostsOf(g) {
				out = append(out, request(host))
			}
		}
		return out
	})
	return ctrl.NewControllerManagedBy(mgr).Named("observer").
		Watches(&v1alpha1.GuardedStatefulApp{}, hosts).
		Watches(&v1alpha1.HostIncident{}, hosts,
			builder.WithPredicates(predicate.Funcs{UpdateFunc: func(event.UpdateEvent) bool { return false }})).
		WatchesRawSource(source.Func(func(_ context.Context, q workqueue.TypedRateLimitingInterface[reconcile.Request]) error {
			r.hosts.StartObserving()
			r.queue.Store(&q)
			return nil
		})).
		WithOptions(workers.Several[ctrl.Request]()).
		Complete(r)
}

// Wake has a host checked soon if it has observed pods and is not being watched closely already.
func (r *Reconciler) Wake(ctx context.Context, host string) {
	queue := r.queue.Load()
	if queue == nil || r.hosts.Suspects(host) {
		return
	}
	if apps, _ := guardedapp.On(ctx, r.hosts.Cache, host, guardedapp.Observes); len(apps) > 0 {
		(*queue).Add(request(host))
	}
}

func request(host string) reconcile.Request {
	return reconcile.Request{NamespacedName: client.ObjectKey{Name: host}}
}
