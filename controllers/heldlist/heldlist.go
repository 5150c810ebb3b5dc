// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package heldlist derives a Namespace's annotation guard.holdfast.dev/held from the hold labels of its pods. The policy
// for evictions reads that list, because an eviction does not show the labels of its pod.
package heldlist

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/events"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/manager/eventqueue"
	"github.com/holdfast-dev/holdfast/internal/manager/workers"
)

// Reconciler writes the list of held pods. A request is the name of a Namespace.
type Reconciler struct {
	// Client reads from the cache and writes; Live reads from the API server.
	Client client.Client
	Live   client.Reader
	// Events may be nil.
	Events events.EventRecorder
}

// SetupWithManager registers the controller.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	ofPod := handler.EnqueueRequestsFromMapFunc(func(_ context.Context, p client.Object) []ctrl.Request {
		return []ctrl.Request{{NamespacedName: client.ObjectKey{Name: p.GetNamespace()}}}
	})
	list := func(ns client.Object) string { return ns.GetAnnotations()[v1alpha1.AnnotationHeld] }
	hold := func(p client.Object) string {
		return p.GetLabels()[v1alpha1.LabelHold] + p.GetAnnotations()[v1alpha1.AnnotationEvictable]
	}
	return ctrl.NewControllerManagedBy(mgr).Named("heldlist").
		For(&corev1.Namespace{}, builder.WithPredicates(changes(list))).
		Watches(&corev1.Pod{}, handler.Funcs{CreateFunc: ofPod.Create, UpdateFunc: ofPod.Update, DeleteFunc: enqueueLater}, builder.WithPredicates(changes(hold))).
		WithOptions(workers.Several[ctrl.Request]()).
		Complete(r)
}

// enqueueLater lets the pods of one turn of releases share a read and a write.
func enqueueLater(_ context.Context, e event.DeleteEvent, q workqueue.TypedRateLimitingInterface[ctrl.Request]) {
	q.AddAfter(ctrl.Request{NamespacedName: client.ObjectKey{Name: e.Object.GetNamespace()}}, time.Second)
}

// changes selects the events by which a value appears, changes or goes. The update of an object that the cache then drops
// arrives as a deletion without the value, so every deletion counts.
func changes(value func(client.Object) string) predicate.Predicate {
	return predicate.Funcs{
		CreateFunc: func(e event.CreateEvent) bool { return value(e.Object) != "" },
		UpdateFunc: func(e event.UpdateEvent) bool { return value(e.ObjectOld) != value(e.ObjectNew) },
	}
}

// Reconcile implements reconcile.Reconciler. The cache is enough to add an entry. Only a live read removes one, because
// the cache of a new leader may lack the last holds of its predecessor.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	var ns corev1.Namespace
	if err := r.Client.Get(ctx, req.NamespacedName, &ns); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	listed := admission.ParseHeld(ns.Annotations[v1alpha1.AnnotationHeld])
	held, err := holds(ctx, r.Client, ns.Name, listed)
	var result ctrl.Result
	if err == nil && slices.ContainsFunc(listed, func(h admission.Hold) bool { return !slices.Contains(held, h) }) {
		held, err = holds(ctx, r.Live, ns.Name, listed)
		result.RequeueAfter = time.Second // a hold that only this read has found may end without an event
	}
	if err != nil {
		return ctrl.Result{}, err
	}
	if admission.FormatHeld(held) == ns.Annotations[v1alpha1.AnnotationHeld] {
		return result, nil
	}
	base := ns.DeepCopy()
	admission.SetList(&ns, v1alpha1.AnnotationHeld, admission.FormatHeld(held))
	err = r.Client.Patch(ctx, &ns, client.MergeFromWithOptions(base, client.MergeFromWithOptimisticLock{}))
	if apierrors.IsConflict(err) {
		return ctrl.Result{RequeueAfter: 20 * time.Millisecond}, nil
	}
	if err != nil {
		eventqueue.TellRefusal(r.Events, &ns, fmt.Errorf("list the held pods in namespace %s: %w", ns.Name, err))
	}
	return ctrl.Result{}, client.IgnoreNotFound(err)
}

// holds returns the entries of the held pods of a namespace that nobody may evict, sorted, with the canary's if that is listed.
func holds(ctx context.Context, from client.Reader, namespace string, listed []admission.Hold) ([]admission.Hold, error) {
	var pods corev1.PodList
	if err := from.List(ctx, &pods, client.InNamespace(namespace), client.HasLabels{v1alpha1.LabelHold}, client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("list the held pods of namespace %s: %w", namespace, err)
	}
	out := slices.DeleteFunc(slices.Clone(listed), func(h admission.Hold) bool { return !h.IsCanary() })
	for i := range pods.Items {
		if p := &pods.Items[i]; !admission.Evictable(p) {
			out = append(out, admission.Hold{Pod: p.Name, Incident: p.Labels[v1alpha1.LabelHold]})
		}
	}
	slices.SortFunc(out, func(a, b admission.Hold) int {
		return cmp.Or(cmp.Compare(a.Pod, b.Pod), cmp.Compare(a.Incident, b.Incident))
	})
	return slices.Compact(out), nil
}
