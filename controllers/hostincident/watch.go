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
	"k8s.io/client-go/util/workqueue"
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

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

// workers is how many hosts are reconciled at the same time. It is high so that dead devices do not delay other hosts
// when many are lost at once.
const workers = 256

// pingInterval is how often the API server is called only to see whether it answers.
const pingInterval = 1500 * time.Millisecond

// SetupWithManager registers the controller. hosts delivers the names of hosts whose observations have changed.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, hosts <-chan event.GenericEvent) error {
	// Every renewal and every status is recorded when it arrives, also of hosts without guarded pods, which are not reconciled.
	leases, nodes := watchAll(mgr, &coordinationv1.Lease{}, r.Hosts.Leases.Watched), watchAll(mgr, &corev1.Node{}, r.Hosts.Leases.Watched)
	if err := errors.Join(mgr.Add(leases), mgr.Add(nodes), mgr.Add(manager.RunnableFunc(r.ping))); err != nil {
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
		default:
			return nil
		}
	})
	guarded, ours := hasLabel(v1alpha1.LabelApp), hasLabel(v1alpha1.LabelGuardedVolume)
	err := ctrl.NewControllerManagedBy(mgr).Named("traffic").
		Watches(&corev1.Pod{}, enqueueAfterDelay(), builder.WithPredicates(guarded, predicate.NewPredicateFuncs(hasLostEndpoint))).
		WithOptions(controller.Options{MaxConcurrentReconciles: workers}).
		Complete(reconcile.Func(func(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
			r.RestoreTraffic(ctx, req.Name)
			return ctrl.Result{}, nil
		}))
	if err != nil {
		return err
	}
	return ctrl.NewControllerManagedBy(mgr).Named("hostincident").
		For(&corev1.Node{}, builder.WithPredicates(nodeChanged())).
		Watches(&v1alpha1.HostIncident{}, byNode, builder.WithPredicates(incidentComesOrVanishes)).
		Watches(&v1alpha1.HostAttestation{}, byNode).
		Watches(&v1alpha1.GuardedStatefulApp{}, byNode, builder.WithPredicates(predicate.GenerationChangedPredicate{})).
		Watches(&corev1.Pod{}, r.enqueueItsHost(), builder.WithPredicates(guarded)).
		Watches(&storagev1.VolumeAttachment{}, r.enqueueItsHost(), builder.WithPredicates(ours)).
		WatchesRawSource(source.Channel(hosts, &handler.EnqueueRequestForObject{})).
		WatchesRawSource(source.Func(r.enqueueLate)).
		WithOptions(controller.Options{MaxConcurrentReconciles: workers}).
		Complete(r)
}

// arrivalsDelay is how long a host that takes the pods of a full one collects their events. Each of those pods has about ten.
const arrivalsDelay = time.Second

// enqueueItsHost enqueues the host of a pod or a VolumeAttachment. Only what ends or is held is urgent during the rush of another
// host: a failure shows in the probes, the Lease and the Node.
func (r *Reconciler) enqueueItsHost() handler.EventHandler {
	type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]
	enqueue := func(o client.Object, gone bool, q queue) {
		host, ends := "", gone || o.GetDeletionTimestamp() != nil
		switch o := o.(type) {
		case *corev1.Pod:
			host, ends = o.Spec.NodeName, ends || placement.Finished(o)
		case *storagev1.VolumeAttachment:
			host = o.Spec.NodeName
		}
		var delay time.Duration
		if held := o.GetLabels()[v1alpha1.LabelHold] != ""; !ends && !held && r.Rush.Any() && !r.Rush.Has(host) {
			delay = arrivalsDelay
		}
		for _, its := range request(host) {
			q.AddAfter(its, delay)
		}
	}
	return handler.Funcs{
		CreateFunc: func(_ context.Context, e event.CreateEvent, q queue) { enqueue(e.Object, false, q) },
		UpdateFunc: func(_ context.Context, e event.UpdateEvent, q queue) { enqueue(e.ObjectNew, false, q) },
		DeleteFunc: func(_ context.Context, e event.DeleteEvent, q queue) { enqueue(e.Object, true, q) },
	}
}

// incidentComesOrVanishes leaves out old incidents, of which a new leader may find thousands, and thousands may go at once.
var incidentComesOrVanishes = predicate.Funcs{
	CreateFunc: func(e event.CreateEvent) bool {
		status := &e.Object.(*v1alpha1.HostIncident).Status
		return !status.Step.Over() || report.FollowsApps(status)
	},
	UpdateFunc: func(event.UpdateEvent) bool { return false },
	DeleteFunc: func(e event.DeleteEvent) bool { return !e.Object.(*v1alpha1.HostIncident).Status.Step.Over() },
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
	return fmt.Sprint(ready, observation.BootID(n), n.Spec.Taints, n.Labels, n.Status.VolumesInUse,
		n.Annotations[v1alpha1.AnnotationMaintenance], n.DeletionTimestamp != nil,
		n.Finalizers, n.Annotations[v1alpha1.AnnotationOverride])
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
func (run leaderlessRunnable) Start(ctx context.Context) error { return run(ctx) }

// NeedLeaderElection implements manager.LeaderElectionRunnable.
func (leaderlessRunnable) NeedLeaderElection() bool { return false }

// ping calls the API server regularly while this process leads.
func (r *Reconciler) ping(ctx context.Context) error {
	r.Hosts.StartObserving()
	tick := r.Hosts.Clock.NewTicker(pingInterval)
	defer tick.Stop()
	for {
		r.Hosts.Ping(ctx)
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C():
		}
	}
}
