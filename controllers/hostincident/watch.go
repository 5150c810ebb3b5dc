// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"errors"
	"fmt"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// workers is how many hosts are reconciled at the same time. It is high so that dead devices do not delay other hosts
// when many are lost at once.
const workers = 256

// pingInterval is how often the API server is called only to see whether it answers.
const pingInterval = 1500 * time.Millisecond

// SetupWithManager registers the controller. hosts delivers the names of hosts whose observations have changed.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, hosts <-chan event.GenericEvent) error {
	if err := errors.Join(r.watchLeases(mgr), r.NewObserver().SetupWithManager(mgr)); err != nil {
		return err
	}
	if err := mgr.Add(manager.RunnableFunc(r.ping)); err != nil {
		return err
	}
	byNode := handler.EnqueueRequestsFromMapFunc(func(_ context.Context, o client.Object) []reconcile.Request {
		switch o := o.(type) {
		case *v1alpha1.HostIncident:
			return request(o.Spec.NodeName)
		case *v1alpha1.HostAttestation:
			return request(o.Spec.NodeName)
		case *v1alpha1.GuardedStatefulApp:
			var held []reconcile.Request // a hold may end with a change of the mode
			for _, m := range o.Status.Members {
				if m.Held != "" {
					held = append(held, request(m.Host)...)
				}
			}
			return held
		case *corev1.Pod:
			return request(o.Spec.NodeName)
		case *storagev1.VolumeAttachment:
			return request(o.Spec.NodeName)
		default:
			return nil
		}
	})
	guarded, ours := hasLabel(v1alpha1.LabelApp), hasLabel(v1alpha1.LabelGuardedVolume)
	err := ctrl.NewControllerManagedBy(mgr).Named("traffic").
		Watches(&corev1.Pod{}, enqueueAfterDelay(), builder.WithPredicates(guarded, predicate.NewPredicateFuncs(unreadyByOthers))).
		WithOptions(controller.Options{MaxConcurrentReconciles: workers}).
		Complete(trafficReconciler{r})
	if err != nil {
		return err
	}
	return ctrl.NewControllerManagedBy(mgr).Named("hostincident").
		For(&corev1.Node{}, builder.WithPredicates(nodeChanged())).
		Watches(&v1alpha1.HostIncident{}, byNode, builder.WithPredicates(predicate.Funcs{UpdateFunc: func(event.UpdateEvent) bool { return false }})).
		Watches(&v1alpha1.HostAttestation{}, byNode).
		Watches(&v1alpha1.GuardedStatefulApp{}, byNode, builder.WithPredicates(predicate.GenerationChangedPredicate{})).
		Watches(&corev1.Pod{}, byNode, builder.WithPredicates(guarded)).
		Watches(&storagev1.VolumeAttachment{}, byNode, builder.WithPredicates(ours)).
		WatchesRawSource(source.Channel(hosts, &handler.EnqueueRequestForObject{})).
		WatchesRawSource(source.Func(r.enqueueLate)).
		WithOptions(controller.Options{MaxConcurrentReconciles: workers}).
		Complete(r)
}

// hasLabel selects objects that have a label or had it before the change.
func hasLabel(label string) predicate.Predicate {
	has := func(o client.Object) bool { return o.GetLabels()[label] != "" }
	p := predicate.NewPredicateFuncs(has)
	p.UpdateFunc = func(e event.UpdateEvent) bool { return has(e.ObjectOld) || has(e.ObjectNew) }
	return p
}

func request(node string) []reconcile.Request {
	if node == "" {
		return nil
	}
	return []reconcile.Request{{NamespacedName: types.NamespacedName{Name: node}}}
}

// nodeChanged selects changes of a Node that can change a verdict, and not every heartbeat.
func nodeChanged() predicate.Predicate {
	return predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		before, ok1 := e.ObjectOld.(*corev1.Node)
		after, ok2 := e.ObjectNew.(*corev1.Node)
		return !ok1 || !ok2 || nodeFingerprint(before) != nodeFingerprint(after)
	}}
}

func nodeFingerprint(n *corev1.Node) string {
	ready := ""
	for _, c := range n.Status.Conditions {
		if c.Type == corev1.NodeReady {
			ready = string(c.Status) + c.Reason
		}
	}
	return fmt.Sprint(ready, n.Status.NodeInfo.BootID, n.Spec.Taints, n.Labels, n.Annotations[v1alpha1.AnnotationMaintenance], n.DeletionTimestamp != nil,
		n.Finalizers, n.Annotations[v1alpha1.AnnotationOverride])
}

// watchLeases records every Lease renewal and every kubelet status when it arrives. Ages then count from the renewal,
// not from the next reconcile. Hosts without guarded pods are included, which are not reconciled.
func (r *Reconciler) watchLeases(mgr ctrl.Manager) error {
	lease := func(o any) {
		l, ok := o.(*coordinationv1.Lease)
		switch {
		case ok && l.Namespace == corev1.NamespaceNodeLease:
			r.Leases.ObserveLease(l, r.Clock.Instant(), false)
		case ok && l.Namespace == wire.Namespace:
			r.Leases.ObserveAgentLease(l, r.Clock.Instant(), false)
		}
	}
	node := func(o any) {
		if n, ok := o.(*corev1.Node); ok {
			r.Leases.ObserveNode(n, r.Clock.Instant(), false)
			r.Leases.ObserveBoot(n)
		}
	}
	return errors.Join(mgr.Add(watchAll(mgr, &coordinationv1.Lease{}, lease)), mgr.Add(watchAll(mgr, &corev1.Node{}, node)))
}

// watchAll calls see for every object of a kind and every change of one.
func watchAll(mgr ctrl.Manager, kind client.Object, see func(any)) leaderlessRunnable {
	return func(ctx context.Context) error {
		informer, err := mgr.GetCache().GetInformer(ctx, kind)
		if err != nil {
			return fmt.Errorf("watch %T: %w", kind, err)
		}
		registration, err := informer.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: see, UpdateFunc: func(_, o any) { see(o) }})
		if err != nil {
			return err
		}
		<-ctx.Done()
		return informer.RemoveEventHandler(registration)
	}
}

// leaderlessRunnable runs on standbys too, because the next leader needs the history of hosts that did not answer while
// their kubelets reported.
type leaderlessRunnable func(context.Context) error

// Start implements manager.Runnable.
func (e leaderlessRunnable) Start(ctx context.Context) error { return e(ctx) }

// NeedLeaderElection implements manager.LeaderElectionRunnable.
func (leaderlessRunnable) NeedLeaderElection() bool { return false }

// startObserving lets the silence of hosts count from now.
func (r *Reconciler) startObserving() {
	r.observingSince.Store(int64(r.Clock.Instant()))
	r.connectedSince.Store(int64(r.Clock.Instant()))
}

// ping calls the API server regularly, so that its silence is noticed even if nothing else is read.
func (r *Reconciler) ping(ctx context.Context) error {
	r.startObserving()
	tick := r.Clock.NewTicker(pingInterval)
	defer tick.Stop()
	for {
		answered, _ := r.read(ctx, func(c context.Context) error {
			var config v1alpha1.GuardConfig
			return r.Live.Get(c, types.NamespacedName{Name: v1alpha1.GuardConfigName}, &config)
		})
		if answered {
			r.API.Answered()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C():
		}
	}
}
