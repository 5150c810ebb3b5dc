// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardrule

import (
	"cmp"
	"context"
	"maps"
	"reflect"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/manager/workers"
)

// SetupWithManager registers the controller.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	return ctrl.NewControllerManagedBy(mgr).Named("guardrule").
		Watches(&v1alpha1.GuardConfig{}, handler.EnqueueRequestsFromMapFunc(r.allNamespaces), builder.WithPredicates(predicate.GenerationChangedPredicate{})).
		Watches(&corev1.Namespace{}, r.enqueueNamespace()).
		Watches(&v1alpha1.GuardedStatefulApp{}, r.enqueueNamespace()).
		Watches(&appsv1.StatefulSet{}, r.enqueueNamespace()).
		Watches(&appsv1.Deployment{}, r.enqueueNamespace()).
		Watches(&corev1.Pod{}, r.enqueueNamespace()).
		Watches(&corev1.PersistentVolumeClaim{}, r.enqueueNamespace()).
		WithOptions(workers.Several[ctrl.Request]()).
		Complete(r)
}

func (r *Reconciler) allNamespaces(ctx context.Context, _ client.Object) (all []reconcile.Request) {
	var list corev1.NamespaceList
	_ = r.Client.List(ctx, &list, client.UnsafeDisableDeepCopy) // the cache has started
	for i := range list.Items {
		all = append(all, reconcile.Request{NamespacedName: client.ObjectKey{Name: list.Items[i].Name}})
	}
	return all
}

// batchFor lets one reconcile answer the events of a whole installation. Without a rule, only the count of workloads waits for it.
func (r *Reconciler) batchFor(ctx context.Context) time.Duration {
	var config v1alpha1.GuardConfig
	_ = r.Client.Get(ctx, client.ObjectKey{Name: v1alpha1.GuardConfigName}, &config, client.UnsafeDisableDeepCopy) // a missing one has no rule
	if len(config.Spec.Guard) == 0 {
		return 3 * time.Second
	}
	return 500 * time.Millisecond
}

// enqueueNamespace enqueues that of an object which comes, goes, or changes in a way that matters.
func (r *Reconciler) enqueueNamespace() handler.EventHandler {
	type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]
	enqueue := func(ctx context.Context, o client.Object, q queue) {
		q.AddAfter(reconcile.Request{NamespacedName: client.ObjectKey{Name: cmp.Or(o.GetNamespace(), o.GetName())}}, r.batchFor(ctx))
	}
	return handler.Funcs{
		CreateFunc: func(ctx context.Context, e event.CreateEvent, q queue) { enqueue(ctx, e.Object, q) },
		DeleteFunc: func(ctx context.Context, e event.DeleteEvent, q queue) { enqueue(ctx, e.Object, q) },
		UpdateFunc: func(ctx context.Context, e event.UpdateEvent, q queue) {
			if matters(e.ObjectOld, e.ObjectNew) {
				enqueue(ctx, e.ObjectNew, q)
			}
		},
	}
}

// matters leaves out the changes of status that are frequent. A change of an app is rare at rest, and may be one that a write has
// conflicted with.
func matters(before, after client.Object) bool {
	switch after := after.(type) {
	case *v1alpha1.GuardedStatefulApp:
		return true
	case *corev1.Pod:
		if placement.Finished(before.(*corev1.Pod)) != placement.Finished(after) {
			return true
		}
	}
	sameKeys := maps.Equal(before.GetLabels(), after.GetLabels()) && maps.Equal(before.GetAnnotations(), after.GetAnnotations())
	return !sameKeys || before.GetGeneration() != after.GetGeneration() || !reflect.DeepEqual(before.GetOwnerReferences(), after.GetOwnerReferences())
}
