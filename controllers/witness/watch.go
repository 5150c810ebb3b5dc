// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package witness

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/witness/manifest"
	"github.com/holdfast-dev/holdfast/internal/manager/workers"
)

// SetupWithManager registers the controller. Objects in the agents' namespace are polled, not watched: the right to
// watch them is missing if the namespace is.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	only := predicate.NewPredicateFuncs(func(o client.Object) bool { return o.GetName() == v1alpha1.GuardConfigName })
	namespace := predicate.NewPredicateFuncs(func(o client.Object) bool { return o.GetName() == manifest.Namespace })
	again := handler.EnqueueRequestsFromMapFunc(func(context.Context, client.Object) []reconcile.Request {
		return []reconcile.Request{{NamespacedName: types.NamespacedName{Name: v1alpha1.GuardConfigName}}}
	})
	return ctrl.NewControllerManagedBy(mgr).Named("witness").
		For(&v1alpha1.GuardConfig{}, builder.WithPredicates(only, predicate.GenerationChangedPredicate{})).
		Watches(&corev1.Namespace{}, again, builder.WithPredicates(namespace, createdOrDeleted)).
		Watches(&corev1.Node{}, again, builder.WithPredicates(seedsChanged)).
		WithOptions(workers.One[ctrl.Request]()).
		Complete(r)
}

// createdOrDeleted passes create and delete events.
var createdOrDeleted = predicate.Funcs{UpdateFunc: func(event.UpdateEvent) bool { return false }}

// seedsChanged passes the updates of Nodes that may change the seeds.
var seedsChanged = predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
	before, ok := e.ObjectOld.(*corev1.Node)
	after, is := e.ObjectNew.(*corev1.Node)
	return ok && is && seeds([]corev1.Node{*before}) != seeds([]corev1.Node{*after})
}}
