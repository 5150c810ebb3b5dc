// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/inventory"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// Observer records what would have been done for the apps in mode Observe. It gathers, decides and plans like the
// Reconciler, as if they were in mode Enforce, and writes nothing but its own incidents. It has a queue of its own, so that it
// never delays a fence.
type Observer struct {
	// dry shares the sources of the Reconciler, and has a memory of its own.
	dry *Reconciler
	// queue is that of its controller, once that runs.
	queue atomic.Pointer[workqueue.TypedRateLimitingInterface[reconcile.Request]]
}

// savedInterval is how often the saved time is added up. maxSavedInterval leaves out a time without a leader.
const savedInterval, maxSavedInterval = 10 * time.Second, 30 * time.Second

// NewObserver returns the Observer that works beside r.
func (r *Reconciler) NewObserver() *Observer {
	r.suspicions = &suspicions{}
	r.observer = &Observer{dry: &Reconciler{Client: r.Client, Live: r.Live, OtherPods: r.OtherPods, Clock: r.Clock, Leases: r.Leases, Timers: r.Timers, Prober: r.Prober,
		Agents: r.Agents, API: r.API, Devices: r.Devices, Self: r.Self, OwnHost: r.OwnHost, CallDeadline: r.CallDeadline, suspicions: r.suspicions, observing: true}}
	return r.observer
}

// Reconcile checks one host.
func (o *Observer) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	r := o.dry
	w := r.gather(ctx, req.Name, fromCache)
	found := r.decide(w)
	if w.incident == nil && (len(w.observed) == 0 || found.Class == verdict.Healthy || found.Class == verdict.AppDown) {
		if len(w.observed) == 0 {
			r.endSuspicion(req.Name)
			return ctrl.Result{}, nil
		}
		if w.hasFailedProbe() {
			r.probeHost(ctx, w)
		} else {
			r.endSuspicion(req.Name)
		}
		return ctrl.Result{RequeueAfter: cmp.Or(w.policy.LeaseLateIn(w.snapshot.Lease), time.Second)}, nil
	}
	r.probeHost(ctx, w)
	w = r.gather(ctx, req.Name, live)
	found = r.decide(w)
	todo := plan.Make(found, w.snapshot, w.budget)
	err := o.record(ctx, w, found, todo)
	if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
		err = nil
	}
	return ctrl.Result{RequeueAfter: min(max(todo.Next, time.Second), savedInterval)}, err
}

// record opens, updates and ends the incident.
func (o *Observer) record(ctx context.Context, w *hostState, found verdict.Result, todo plan.Plan) error {
	r := o.dry
	if w.incident == nil {
		if len(w.observed) == 0 || !slices.ContainsFunc(todo.Actions, func(a plan.Action) bool { return a.Kind == plan.OpenIncident }) {
			return nil
		}
		if err := r.openIncident(ctx, w); err != nil {
			return err
		}
	}
	status, now := &w.incident.Status, r.Clock.Now()
	before := status.DeepCopy()
	status.Step = observedStep(w, todo)
	w.snapshot.Writers = slices.DeleteFunc(w.snapshot.Writers, func(x evidence.Writer) bool { return !w.observed[x.UID] })
	r.notePods(w)
	report.UpdateObserved(status, w.snapshot, found, todo, r.Clock.Wall)
	if last := before.LastObserved; last != nil {
		if equalStatus(before, status) && now.Sub(last.Time) < savedInterval {
			return nil
		}
		report.AddSaved(status, w.snapshot, todo, min(now.Truncate(time.Second).Sub(last.Time), maxSavedInterval), now)
	}
	status.JournalVersion, status.ObservedBy, status.LastObserved = journalVersionFor(nil), r.Self, &metav1.Time{Time: now}
	return r.Client.Status().Update(ctx, w.incident)
}

// observedStep returns the step that the incident would have, up to Confirmed. It ends when the host is well again, or no
// observed pod is left on it.
func observedStep(w *hostState, todo plan.Plan) v1alpha1.IncidentStep {
	step := cmp.Or(w.incident.Status.Step, v1alpha1.StepSuspected)
	for _, a := range todo.Actions {
		switch a.Kind {
		case plan.Advance:
			step = v1alpha1.IncidentStep(a.Target)
		case plan.Close:
			step = v1alpha1.StepClosed
		}
	}
	switch {
	case w.snapshot.Node.Missing:
		return v1alpha1.StepRetired
	case w.snapshot.Listed && len(w.observed) == 0:
		return v1alpha1.StepClosed
	default:
		return step
	}
}

// gatherObserved adds the pods of the apps in mode Observe to the writers. They have no label, and their claims are in no
// list, so the status of their app names them.
func (r *Reconciler) gatherObserved(ctx context.Context, w *hostState, pods []corev1.Pod, concerned map[string]inventory.App) {
	apps, err := inventory.AppsOn(ctx, r.Client, w.snapshot.Host.Node, inventory.Observes)
	w.snapshot.Listed, w.observed = w.snapshot.Listed && err == nil, map[string]bool{}
	for _, app := range apps {
		for i := range pods {
			p, uid := &pods[i], string(pods[i].UID)
			if w.pods[uid] == nil && !placement.TerminalPhase(p) && slices.ContainsFunc(app.Status.Members, func(m v1alpha1.Member) bool { return m.PodUID == uid }) {
				concerned[app.Key()], w.observed[uid] = app, true
				r.addWriter(ctx, w, p, app.Key())
			}
		}
	}
	// What an incident in force has done to the host is not this one's.
	w.snapshot.Node.FencedTaint, w.snapshot.Node.OutOfService = false, false
}

// wake has a host checked soon if it has observed pods and is not being watched closely already. o may be nil.
func (o *Observer) wake(ctx context.Context, host string) {
	if o == nil || o.queue.Load() == nil || o.dry.suspicions.has(host, true) {
		return
	}
	if apps, _ := inventory.AppsOn(ctx, o.dry.Client, host, inventory.Observes); len(apps) > 0 {
		(*o.queue.Load()).Add(request(host)[0])
	}
}

// SetupWithManager registers the controller.
func (o *Observer) SetupWithManager(mgr ctrl.Manager) error {
	hosts := handler.EnqueueRequestsFromMapFunc(func(_ context.Context, object client.Object) (out []reconcile.Request) {
		if h, ok := object.(*v1alpha1.HostIncident); ok && h.Spec.ObserveOnly {
			return request(h.Spec.NodeName)
		}
		if g, ok := object.(*v1alpha1.GuardedStatefulApp); ok && inventory.Observes(g) {
			for _, host := range inventory.HostsOf(g) {
				out = append(out, request(host)...)
			}
		}
		return out
	})
	return ctrl.NewControllerManagedBy(mgr).Named("observer").
		Watches(&v1alpha1.GuardedStatefulApp{}, hosts).
		Watches(&v1alpha1.HostIncident{}, hosts, builder.WithPredicates(predicate.Funcs{UpdateFunc: func(event.UpdateEvent) bool { return false }})).
		WatchesRawSource(source.Func(func(_ context.Context, q workqueue.TypedRateLimitingInterface[reconcile.Request]) error {
			o.dry.startObserving()
			o.queue.Store(&q)
			return nil
		})).
		WithOptions(controller.Options{MaxConcurrentReconciles: 16}).
		Complete(o)
}
