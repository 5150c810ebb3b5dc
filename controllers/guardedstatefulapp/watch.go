// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/podsecurity"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
	"github.com/holdfast-dev/holdfast/internal/manager/workers"
)

// SetupWithManager registers the controller. hosts carries Nodes on which the result of an application's probes
// changed.
//
// An event only triggers the apps that it concerns, because large clusters have a steady stream of events.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, hosts <-chan event.GenericEvent) error {
	all := handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, _ client.Object) []reconcile.Request { return r.allApps(ctx, "") })
	only := handler.EnqueueRequestsFromMapFunc(r.appsFor)
	created := predicate.Funcs{UpdateFunc: func(event.UpdateEvent) bool { return false }, DeleteFunc: func(event.DeleteEvent) bool { return false }}
	// Package sweep may remove a label just when an app begins to guard its object.
	unlabelled := predicate.Funcs{CreateFunc: func(event.CreateEvent) bool { return false }, DeleteFunc: created.DeleteFunc, UpdateFunc: func(e event.UpdateEvent) bool {
		return e.ObjectOld.GetLabels()[v1alpha1.LabelGuardedVolume] != "" && e.ObjectNew.GetLabels()[v1alpha1.LabelGuardedVolume] == ""
	}}
	markedForDeletion := predicate.Funcs{CreateFunc: unlabelled.CreateFunc, DeleteFunc: created.DeleteFunc, UpdateFunc: func(e event.UpdateEvent) bool {
		return e.ObjectOld.GetDeletionTimestamp() == nil && e.ObjectNew.GetDeletionTimestamp() != nil
	}}
	held := func(o client.Object) bool { return o.GetLabels()[v1alpha1.LabelHold] != "" }
	holdChanged := predicate.NewPredicateFuncs(held)
	holdChanged.UpdateFunc = func(e event.UpdateEvent) bool { return held(e.ObjectOld) != held(e.ObjectNew) }
	return ctrl.NewControllerManagedBy(mgr).Named("guardedstatefulapp").
		For(&v1alpha1.GuardedStatefulApp{}, builder.WithPredicates(predicate.Or[client.Object](predicate.GenerationChangedPredicate{}, predicate.AnnotationChangedPredicate{}))).
		Watches(&v1alpha1.GuardedStatefulApp{}, r.enqueueNeighbours()).
		Watches(&appsv1.StatefulSet{}, only).
		Watches(&appsv1.Deployment{}, only).
		WatchesMetadata(&appsv1.ReplicaSet{}, only, builder.WithPredicates(predicate.Funcs{UpdateFunc: func(event.UpdateEvent) bool { return false }})).
		Watches(&corev1.Namespace{}, handler.Funcs{CreateFunc: enqueueListed, UpdateFunc: claimListChanged}).
		Watches(&corev1.Namespace{}, handler.Funcs{UpdateFunc: r.podSecurityChanged}).
		Watches(&corev1.Pod{}, r.enqueueOnce(), builder.WithPredicates(predicate.NewPredicateFuncs(mayBeGuarded))).
		Watches(&v1alpha1.HostIncident{}, r.enqueueForIncident()).
		Watches(&v1alpha1.FencingProfile{}, all, builder.WithPredicates(predicate.Funcs{UpdateFunc: profileChanged})).
		Watches(&v1alpha1.GuardConfig{}, all, builder.WithPredicates(predicate.Funcs{UpdateFunc: configChanged})).
		// Not for changes of status, which follow every change of a pod.
		Watches(&policyv1.PodDisruptionBudget{}, only, builder.WithPredicates(predicate.GenerationChangedPredicate{})).
		Watches(&storagev1.VolumeAttachment{}, only, builder.WithPredicates(predicate.Or(created, unlabelled, holdChanged))).
		Watches(&corev1.PersistentVolume{}, only, builder.WithPredicates(predicate.Or(unlabelled, markedForDeletion))).
		Watches(&corev1.Node{}, only, builder.WithPredicates(predicate.Funcs{CreateFunc: unlabelled.CreateFunc, UpdateFunc: maintenanceChanged})).
		WatchesRawSource(source.Channel(hosts, only)).
		WatchesRawSource(source.Func(r.watchDryRuns)).
		WithOptions(workers.Several[ctrl.Request]()).
		Complete(workers.Fair(r, func(app ctrl.Request) string { return app.Namespace }))
}

type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// watchDryRuns enqueues an app when the result of one of its dry runs changes.
func (r *Reconciler) watchDryRuns(_ context.Context, q queue) error {
	r.DryRuns.OnChange(func(app types.NamespacedName) { q.Add(request(app.Namespace, app.Name)) })
	return nil
}

// incidentDelay is how long an app waits after a change of an incident or of a held pod. Both change several times in
// the first second.
const incidentDelay = time.Second

// enqueueOnce enqueues the apps that an incident or a pod concerns, once for several changes during an incident.
func (r *Reconciler) enqueueOnce() handler.EventHandler {
	enqueue := func(ctx context.Context, o client.Object, q queue) {
		delay := incidentDelay
		if p, isPod := o.(*corev1.Pod); isPod && p.Labels[v1alpha1.LabelHold] == "" {
			delay = 0
		}
		for _, app := range r.appsFor(ctx, o) {
			q.AddAfter(app, delay)
		}
	}
	return handler.Funcs{
		CreateFunc: func(ctx context.Context, e event.CreateEvent, q queue) { enqueue(ctx, e.Object, q) },
		UpdateFunc: func(ctx context.Context, e event.UpdateEvent, q queue) {
			if e.ObjectOld.GetLabels()[v1alpha1.LabelApp] != e.ObjectNew.GetLabels()[v1alpha1.LabelApp] {
				enqueue(ctx, e.ObjectOld, q)
			}
			enqueue(ctx, e.ObjectNew, q)
		},
		DeleteFunc: func(ctx context.Context, e event.DeleteEvent, q queue) { enqueue(ctx, e.Object, q) },
	}
}

// enqueueNeighbours enqueues the other apps that depend on one that is created, changed or deleted: those with pods on its
// hosts, whose forecast may change, and those that may have the same workload. The hosts of a new app are known from its
// first status.
func (r *Reconciler) enqueueNeighbours() handler.EventHandler {
	enqueue := func(ctx context.Context, o client.Object, q queue) {
		g := o.(*v1alpha1.GuardedStatefulApp)
		others := r.appsOverlapping(ctx, g.Namespace, g.Spec.WorkloadRef)
		for _, host := range guardedapp.HostsOf(g) {
			others = append(others, r.appsWithMemberOn(ctx, host)...)
		}
		for _, app := range others {
			if app.NamespacedName != client.ObjectKeyFromObject(g) {
				q.AddAfter(app, incidentDelay)
			}
		}
	}
	return handler.Funcs{
		CreateFunc: func(ctx context.Context, e event.CreateEvent, q queue) {
			if !e.IsInInitialList {
				enqueue(ctx, e.Object, q)
			}
		},
		UpdateFunc: func(ctx context.Context, e event.UpdateEvent, q queue) {
			was, is := e.ObjectOld.(*v1alpha1.GuardedStatefulApp), e.ObjectNew.(*v1alpha1.GuardedStatefulApp)
			first := was.Status.ObservedGeneration <= 0 && is.Status.ObservedGeneration > 0
			if was.Generation != is.Generation || first || guardedapp.Guards(was) != guardedapp.Guards(is) {
				enqueue(ctx, is, q)
			}
		},
		DeleteFunc: func(ctx context.Context, e event.DeleteEvent, q queue) { enqueue(ctx, e.Object, q) },
	}
}

// configChanged reports whether something in the GuardConfig has changed that apps read.
func configChanged(e event.UpdateEvent) bool {
	was, is := e.ObjectOld.(*v1alpha1.GuardConfig), e.ObjectNew.(*v1alpha1.GuardConfig)
	differs := func(kind string) bool {
		return !reflect.DeepEqual(meta.FindStatusCondition(was.Status.Conditions, kind), meta.FindStatusCondition(is.Status.Conditions, kind))
	}
	read := []string{v1alpha1.ConditionPoliciesEffective, v1alpha1.ConditionMutatingPolicies, v1alpha1.ConditionWitnessesReady}
	return was.Generation != is.Generation || slices.ContainsFunc(read, differs)
}

// profileChanged reports whether more has changed in a FencingProfile than the times of its readings.
func profileChanged(e event.UpdateEvent) bool {
	was, is := e.ObjectOld.(*v1alpha1.FencingProfile), e.ObjectNew.(*v1alpha1.FencingProfile)
	return was.Generation != is.Generation || !reflect.DeepEqual(withoutTimes(was), withoutTimes(is))
}

func withoutTimes(p *v1alpha1.FencingProfile) *v1alpha1.FencingProfileStatus {
	status := p.Status.DeepCopy()
	for _, readings := range [][]v1alpha1.HostReadiness{status.Readiness, status.OtherMethods} {
		for i := range readings {
			readings[i].LastGoodRead = nil
		}
	}
	return status
}

// maintenanceChanged reports whether a Node's maintenance began or ended, which changes the forecasts of its pods.
func maintenanceChanged(e event.UpdateEvent) bool {
	return e.ObjectOld.GetAnnotations()[v1alpha1.AnnotationMaintenance] != e.ObjectNew.GetAnnotations()[v1alpha1.AnnotationMaintenance]
}

// podSecurityChanged enqueues the apps of a Namespace that enforces another level, which changes their forecasts.
func (r *Reconciler) podSecurityChanged(ctx context.Context, e event.UpdateEvent, q queue) {
	if podsecurity.Enforced(e.ObjectOld) == podsecurity.Enforced(e.ObjectNew) {
		return
	}
	for _, app := range r.allApps(ctx, e.ObjectNew.GetName()) {
		q.Add(app)
	}
}

// mayBeGuarded reports whether a pod uses a claim or has the app label.
func mayBeGuarded(o client.Object) bool {
	p, ok := o.(*corev1.Pod)
	return ok && (p.Labels[v1alpha1.LabelApp] != "" || len(podfacts.ClaimsOf(p)) > 0)
}

// appsFor returns the apps that an object concerns.
func (r *Reconciler) appsFor(ctx context.Context, o client.Object) []reconcile.Request {
	switch o := o.(type) {
	case *appsv1.StatefulSet:
		return r.appsOfWorkload(ctx, o.Namespace, workloads.KindStatefulSet, o.Name)
	case *appsv1.Deployment:
		return r.appsOfWorkload(ctx, o.Namespace, workloads.KindDeployment, o.Name)
	case *metav1.PartialObjectMetadata: // a ReplicaSet
		if owner := metav1.GetControllerOfNoCopy(o); owner != nil {
			return r.appsOfWorkload(ctx, o.Namespace, workloads.KindDeployment, owner.Name)
		}
		return nil
	case *corev1.Pod:
		guarding := r.appsGuarding(ctx, []corev1.Pod{*o})
		if app := o.Labels[v1alpha1.LabelApp]; app != "" {
			return append(guarding, request(o.Namespace, app)) // which may be gone, and still listed
		}
		return append(guarding, r.possibleOwners(ctx, o)...)
	case *corev1.PersistentVolume:
		return r.appsGuarding(ctx, nil, o.Name)
	case *policyv1.PodDisruptionBudget:
		return r.allApps(ctx, o.Namespace) // it may cover the pods of any
	case *storagev1.VolumeAttachment:
		if pv := o.Spec.Source.PersistentVolumeName; pv != nil {
			return r.appsGuarding(ctx, nil, *pv)
		}
		return nil
	case *v1alpha1.HostIncident:
		out := r.appsOnNode(ctx, o.Spec.NodeName)
		for _, p := range o.Status.Pods {
			out = append(out, request(p.Namespace, p.App))
		}
		for _, v := range o.Status.HeldVolumes {
			out = append(out, r.appsGuardingAttachment(ctx, v.Attachment)...)
		}
		return out
	case *corev1.Node:
		return r.appsOnNode(ctx, o.Name)
	}
	return nil
}

// appsOnNode returns the apps with a pod on a Node.
func (r *Reconciler) appsOnNode(ctx context.Context, host string) []reconcile.Request {
	var pods corev1.PodList
	if err := r.Client.List(ctx, &pods, client.MatchingFields{indexed.PodNode: host}, client.UnsafeDisableDeepCopy); err != nil {
		return nil
	}
	return append(r.appsGuarding(ctx, slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool { return !mayBeGuarded(&p) })), r.appsWithMemberOn(ctx, host)...)
}

// appsWithMemberOn returns the apps whose status has a pod on a Node, including those that guard nothing.
func (r *Reconciler) appsWithMemberOn(ctx context.Context, host string) (out []reconcile.Request) {
	var list v1alpha1.GuardedStatefulAppList
	if err := r.Client.List(ctx, &list, client.MatchingFields{indexed.AppHost: host}, client.UnsafeDisableDeepCopy); err != nil {
		return nil
	}
	for i := range list.Items {
		out = append(out, request(list.Items[i].Namespace, list.Items[i].Name))
	}
	return out
}

// possibleOwners returns the apps whose workload may own a pod. The name of a ReplicaSet begins with that of its Deployment.
func (r *Reconciler) possibleOwners(ctx context.Context, p *corev1.Pod) []reconcile.Request {
	owner := metav1.GetControllerOfNoCopy(p)
	return r.selectApps(ctx, p.Namespace, func(g *v1alpha1.GuardedStatefulApp) bool {
		ref := g.Spec.WorkloadRef
		return workloads.BuiltInKind(ref) == workloads.KindPods || owner != nil && (owner.Name == ref.Name || strings.HasPrefix(owner.Name, ref.Name+"-"))
	})
}

// appsGuarding returns the apps that guard volumes of these pods, or these PersistentVolumes.
func (r *Reconciler) appsGuarding(ctx context.Context, pods []corev1.Pod, persistentVolumes ...string) []reconcile.Request {
	guards, err := guardedapp.FindGuardingApps(ctx, r.Client, r.Client, pods, persistentVolumes...)
	if err != nil {
		return nil // the periodic reconcile will cover it
	}
	var out []reconcile.Request
	for _, app := range guards.Apps() {
		out = append(out, request(app.Namespace, app.Name))
	}
	return out
}

// appsOfWorkload returns the apps that reference a workload, and all apps of a selector or an operator's resource.
func (r *Reconciler) appsOfWorkload(ctx context.Context, namespace, kind, name string) []reconcile.Request {
	return r.appsOverlapping(ctx, namespace, &v1alpha1.WorkloadReference{APIVersion: appsv1.SchemeGroupVersion.String(), Kind: kind, Name: name})
}

func (r *Reconciler) appsOverlapping(ctx context.Context, namespace string, workload *v1alpha1.WorkloadReference) (out []reconcile.Request) {
	apps, _ := workloads.AppsOverlapping(ctx, r.Client, namespace, workload) // the periodic reconcile covers a failure
	for i := range apps {
		out = append(out, request(namespace, apps[i].Name))
	}
	return out
}

func (r *Reconciler) allApps(ctx context.Context, namespace string) []reconcile.Request {
	return r.selectApps(ctx, namespace, func(*v1alpha1.GuardedStatefulApp) bool { return true })
}

func (r *Reconciler) selectApps(ctx context.Context, namespace string, which func(*v1alpha1.GuardedStatefulApp) bool) []reconcile.Request {
	var list v1alpha1.GuardedStatefulAppList
	if err := r.Client.List(ctx, &list, client.InNamespace(namespace), client.UnsafeDisableDeepCopy); err != nil {
		return nil
	}
	var out []reconcile.Request
	for i := range list.Items {
		if g := &list.Items[i]; which(g) {
			out = append(out, request(g.Namespace, g.Name))
		}
	}
	return out
}

// enqueueListed enqueues every app that the lists of a Namespace name, whether or not it exists.
func enqueueListed(_ context.Context, e event.CreateEvent, q queue) {
	for _, app := range listedApps(e.Object) {
		q.Add(request(e.Object.GetName(), app))
	}
}

// claimListChanged enqueues the apps whose entries in the lists of their Namespace changed, or cover a claim whose
// admission did.
func claimListChanged(_ context.Context, e event.UpdateEvent, q queue) {
	before, after := e.ObjectOld.GetAnnotations(), e.ObjectNew.GetAnnotations()
	enqueue := func(app string) { q.Add(request(e.ObjectNew.GetName(), app)) }
	for _, list := range []string{v1alpha1.AnnotationClaims, v1alpha1.AnnotationShared} {
		for entry := range changed(admission.ParseClaims(before[list]), admission.ParseClaims(after[list])) {
			enqueue(entry.App)
		}
	}
	for a := range changed(placement.ParseAdmissions(before[v1alpha1.AnnotationAdmitted]), placement.ParseAdmissions(after[v1alpha1.AnnotationAdmitted])) {
		for _, entry := range admission.ParseClaims(after[v1alpha1.AnnotationClaims]) {
			if entry.Covers(a.Claim) {
				enqueue(entry.App)
			}
		}
	}
}

// changed returns the entries that only one of two lists has.
func changed[T comparable](before, after []T) sets.Set[T] {
	return sets.New(before...).SymmetricDifference(sets.New(after...))
}

func request(namespace, name string) reconcile.Request {
	return reconcile.Request{NamespacedName: types.NamespacedName{Namespace: namespace, Name: name}}
}

func (r *Reconciler) appsGuardingAttachment(ctx context.Context, name string) []reconcile.Request {
	var a storagev1.VolumeAttachment
	if err := r.Client.Get(ctx, client.ObjectKey{Name: name}, &a, client.UnsafeDisableDeepCopy); err != nil {
		return nil // its deletion has been an event of its own
	}
	return r.appsFor(ctx, &a)
}
