// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package fencingprofile

import (
	"context"
	"maps"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/fenceprofile"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

// SetupWithManager registers the controller. Changes of any profile's spec, results of drills, and a Node's labels or
// boot trigger it. Secrets are not watched: they are read in each reconcile, so that is when a rotated one is used.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	concerned := handler.EnqueueRequestsFromMapFunc(r.profilesFor)
	return ctrl.NewControllerManagedBy(mgr).Named("fencingprofile").
		For(&v1alpha1.FencingProfile{}, builder.WithPredicates(predicate.Or(predicate.GenerationChangedPredicate{}, trustChanged()))).
		Watches(&v1alpha1.FencingProfile{}, concerned, builder.WithPredicates(predicate.GenerationChangedPredicate{})).
		Watches(&corev1.Node{}, concerned, builder.WithPredicates(hostChanged())).
		WithOptions(controller.Options{MaxConcurrentReconciles: maxConcurrentReads}). // a profile waits for its slowest device
		Complete(r)
}

// profilesFor returns the profiles that select a Node. A change of a profile concerns all, because they may overlap.
func (r *Reconciler) profilesFor(ctx context.Context, o client.Object) (out []reconcile.Request) {
	var list v1alpha1.FencingProfileList
	if err := r.Client.List(ctx, &list, client.UnsafeDisableDeepCopy); err != nil {
		return nil
	}
	node, isNode := o.(*corev1.Node)
	for i := range list.Items {
		if p := &list.Items[i]; !isNode || fenceprofile.Selector(p)(node) {
			out = append(out, reconcile.Request{NamespacedName: types.NamespacedName{Name: p.Name}})
		}
	}
	return out
}

// trustChanged passes the events of profiles in which a drill has verified or refuted a device.
func trustChanged() predicate.Predicate {
	return predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		old, now := &e.ObjectOld.(*v1alpha1.FencingProfile).Status, &e.ObjectNew.(*v1alpha1.FencingProfile).Status
		return !equality.Semantic.DeepEqual(old.Verified, now.Verified) || !equality.Semantic.DeepEqual(old.Refuted, now.Refuted)
	}}
}

// hostChanged passes the events of Nodes in a new boot, in which their devices have to read On, and of those whose labels
// or addresses at the storage changed. LabelCarries does not count: Holdfast changes it itself, mostly when hosts are lost.
func hostChanged() predicate.Predicate {
	others := func(o client.Object) map[string]string {
		labels := maps.Clone(o.GetLabels())
		delete(labels, v1alpha1.LabelCarries)
		return labels
	}
	clients := func(o client.Object) string { return o.GetAnnotations()[v1alpha1.AnnotationStorageClients] }
	boot := func(o client.Object) string { return observation.BootID(o.(*corev1.Node)) }
	return predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		return boot(e.ObjectOld) != boot(e.ObjectNew) || clients(e.ObjectOld) != clients(e.ObjectNew) || !maps.Equal(others(e.ObjectOld), others(e.ObjectNew))
	}}
}
