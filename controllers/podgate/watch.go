// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate

import (
	"context"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/manager/workers"
)

// SetupWithManager registers the controller.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	controller := ctrl.NewControllerManagedBy(mgr).Named("pod").
		For(&corev1.Namespace{}, builder.WithPredicates(predicate.AnnotationChangedPredicate{})).
		WithOptions(workers.Several[ctrl.Request]())
	for _, w := range r.watches() {
		controller = controller.Watches(w.kind, w.wakes, builder.WithPredicates(w.when))
	}
	return controller.Complete(r)
}

// watch says which changes of a kind wake which namespaces.
type watch struct {
	kind  client.Object
	when  predicate.Predicate
	wakes handler.EventHandler
}

func (r *Reconciler) watches() []watch {
	everybody := handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, _ client.Object) []reconcile.Request { return r.waitingNamespaces(ctx) })
	claims := predicate.NewPredicateFuncs(func(o client.Object) bool {
		p, ok := o.(*corev1.Pod)
		return ok && (len(podfacts.ClaimsOf(p)) > 0 || placement.Gated(p))
	})
	edited := predicate.Or[client.Object](predicate.GenerationChangedPredicate{}, predicate.AnnotationChangedPredicate{})
	holds := predicate.NewPredicateFuncs(isExclusive)
	holds.UpdateFunc = func(e event.UpdateEvent) bool { return isExclusive(e.ObjectOld) != isExclusive(e.ObjectNew) }
	inForce := func(o client.Object) bool { return o.(*v1alpha1.HostIncident).InForce() }
	opensOrEnds := predicate.NewPredicateFuncs(inForce)
	opensOrEnds.UpdateFunc = func(e event.UpdateEvent) bool { return inForce(e.ObjectOld) != inForce(e.ObjectNew) }
	return []watch{
		{&corev1.Pod{}, claims, handler.EnqueueRequestsFromMapFunc(r.namespacesOnVolumesOf)},
		{&v1alpha1.HostIncident{}, opensOrEnds, everybody},
		{&v1alpha1.GuardedStatefulApp{}, edited, everybody},
		{&storagev1.VolumeAttachment{}, holds, everybody},
	}
}

// namespacesOnVolumesOf returns the namespace of a pod, and those with a claim on one of its volumes.
func (r *Reconciler) namespacesOnVolumesOf(ctx context.Context, pod client.Object) []reconcile.Request {
	claims := podfacts.ClaimKeysOf(pod.(*corev1.Pod))
	out := []reconcile.Request{{NamespacedName: types.NamespacedName{Name: pod.GetNamespace()}}}
	index, err := storage.ReadClaimIndex(ctx, r.Client, claims)
	if err != nil {
		return out // the others are reconciled by their timer
	}
	for _, claim := range claims {
		for _, alias := range index.SameVolume(claim) {
			namespace, _, _ := strings.Cut(alias, "/")
			out = append(out, reconcile.Request{NamespacedName: types.NamespacedName{Name: namespace}})
		}
	}
	return out
}

// waitingNamespaces returns the namespaces with waiting pods.
func (r *Reconciler) waitingNamespaces(ctx context.Context) []reconcile.Request {
	var pods corev1.PodList
	if err := r.Client.List(ctx, &pods, client.MatchingFields{indexed.PodGated: "true"}, client.UnsafeDisableDeepCopy); err != nil {
		return nil
	}
	seen := map[string]bool{}
	var out []reconcile.Request
	for _, p := range pods.Items {
		if !seen[p.Namespace] {
			seen[p.Namespace] = true
			out = append(out, reconcile.Request{NamespacedName: types.NamespacedName{Name: p.Namespace}})
		}
	}
	return out
}
