// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/manager/workers"
)

const (
	// eventDelay is the time between an event and the look at an object. The cache then has the app and the list that
	// were written just before a new label, so that no request is needed to keep it.
	eventDelay = 2 * time.Second
	// pendingEvery is the interval between two looks at an object whose outcome is pending.
	pendingEvery = time.Minute
)

// request names an object of one of the kinds.
type request struct {
	Kind string
	client.ObjectKey
}

// Kinds of requests.
const (
	kindPod        = "Pod"
	kindVolume     = "PersistentVolume"
	kindAttachment = "VolumeAttachment"
	kindDriver     = "CSIDriver"
	kindNode       = "Node"
)

func named(kind, name string) request { return request{kind, client.ObjectKey{Name: name}} }

// SetupWithManager registers the controller. It looks at each object with a key when it starts. Later it looks at an
// object when its keys change, or something ends that accounted for them.
func (s Sweeper) SetupWithManager(mgr ctrl.Manager) error {
	return builder.TypedControllerManagedBy[request](mgr).Named("sweep").
		Watches(&corev1.Pod{}, onChange(podChanged)).
		Watches(&corev1.Node{}, onChange(nodeChanged)).
		Watches(&corev1.PersistentVolume{}, onChange(s.volumeChanged)).
		Watches(&storagev1.VolumeAttachment{}, onChange(labelAppeared[*storagev1.VolumeAttachment](kindAttachment))).
		Watches(&storagev1.CSIDriver{}, onChange(labelAppeared[*storagev1.CSIDriver](kindDriver))).
		Watches(&corev1.PersistentVolumeClaim{}, onChange(s.claimChanged)).
		Watches(&corev1.Namespace{}, onChange(s.listChanged)).
		Watches(&v1alpha1.GuardedStatefulApp{}, onChange(s.appChanged)).
		WithOptions(workers.Several[request]()).
		Complete(workers.Fair(reconcile.TypedFunc[request](s.reconcile), func(req request) string { return req.Kind + "/" + req.Namespace }))
}

func (s Sweeper) reconcile(ctx context.Context, req request) (ctrl.Result, error) {
	var result outcome
	var err error
	switch req.Kind {
	case kindPod:
		result, err = look(ctx, s.Client, req, &corev1.Pod{}, s.sweepPod)
	case kindVolume:
		result, err = look(ctx, s.Client, req, &corev1.PersistentVolume{}, s.sweepVolume)
	case kindAttachment:
		result, err = look(ctx, s.Client, req, &storagev1.VolumeAttachment{}, s.sweepAttachment)
	case kindDriver:
		result, err = look(ctx, s.Client, req, &storagev1.CSIDriver{}, s.sweepDriver)
	case kindNode:
		result, err = look(ctx, s.Client, req, &corev1.Node{}, s.sweepNode)
	}
	switch {
	case apierrors.IsConflict(err):
		return ctrl.Result{RequeueAfter: eventDelay}, nil
	case err == nil && result == pending:
		return ctrl.Result{RequeueAfter: pendingEvery}, nil
	default:
		return ctrl.Result{}, err
	}
}

// look reads the object of a request, and sweeps it if it exists.
func look[T client.Object](ctx context.Context, from client.Reader, req request, o T, sweep func(context.Context, T) (outcome, error)) (outcome, error) {
	if err := from.Get(ctx, req.ObjectKey, o); err != nil {
		return settled, client.IgnoreNotFound(err)
	}
	return sweep(ctx, o)
}

// onChange enqueues what a change of an object concerns. before is nil for a new object, and after for a deleted one.
// concerns reads only the cache, which fails only when the manager stops.
func onChange[T client.Object](concerns func(ctx context.Context, before, after T) []request) handler.TypedEventHandler[client.Object, request] {
	type queue = workqueue.TypedRateLimitingInterface[request]
	enqueue := func(ctx context.Context, q queue, old, now client.Object) {
		before, _ := old.(T)
		after, _ := now.(T)
		for _, req := range concerns(ctx, before, after) {
			q.AddAfter(req, eventDelay)
		}
	}
	return handler.TypedFuncs[client.Object, request]{
		CreateFunc: func(ctx context.Context, e event.CreateEvent, q queue) { enqueue(ctx, q, nil, e.Object) },
		UpdateFunc: func(ctx context.Context, e event.UpdateEvent, q queue) { enqueue(ctx, q, e.ObjectOld, e.ObjectNew) },
		DeleteFunc: func(ctx context.Context, e event.DeleteEvent, q queue) { enqueue(ctx, q, e.Object, nil) },
	}
}

func podChanged(_ context.Context, before, after *corev1.Pod) []request {
	labels := func(p *corev1.Pod) (values [3]string) {
		if p != nil {
			values = [3]string{p.Labels[v1alpha1.LabelApp], p.Labels[v1alpha1.LabelTraffic], p.Labels[v1alpha1.LabelHold]}
		}
		return values
	}
	if after == nil || labels(before) == labels(after) && len(spentAnnotations(after, after.Labels[v1alpha1.LabelApp])) == 0 {
		return nil
	}
	return []request{{kindPod, client.ObjectKeyFromObject(after)}}
}

func nodeChanged(_ context.Context, _, after *corev1.Node) []request {
	if after == nil || !listsOnlyGoneTaints(after) {
		return nil
	}
	return []request{named(kindNode, after.Name)}
}

// labelAppeared returns a function that selects the objects of a kind when they get the label of guarded storage.
func labelAppeared[T interface {
	comparable
	client.Object
}](kind string) func(context.Context, T, T) []request {
	return func(_ context.Context, before, after T) []request {
		var none T
		if after == none || !hasVolumeLabel(after) || before != none && hasVolumeLabel(before) {
			return nil
		}
		return []request{named(kind, after.GetName())}
	}
}

// volumeChanged returns a PersistentVolume with the label, and what depends on one that has lost it or is gone.
func (s Sweeper) volumeChanged(ctx context.Context, before, after *corev1.PersistentVolume) []request {
	if after != nil && hasVolumeLabel(after) {
		return []request{named(kindVolume, after.Name)}
	}
	if before == nil || after != nil && !hasVolumeLabel(before) {
		return nil
	}
	out := s.sameStorage(ctx, before)
	if driver := storage.IDOf(before).Driver; driver != "" {
		out = append(out, named(kindDriver, driver))
	}
	var attachments storagev1.VolumeAttachmentList
	_ = s.Client.List(ctx, &attachments, client.MatchingFields{indexed.AttachmentVolume: before.Name}, client.UnsafeDisableDeepCopy)
	for i := range attachments.Items {
		out = append(out, named(kindAttachment, attachments.Items[i].Name))
	}
	return out
}

// claimChanged returns the PersistentVolumes that a claim had or was named by, when it is deleted or bound.
func (s Sweeper) claimChanged(ctx context.Context, before, after *corev1.PersistentVolumeClaim) []request {
	if before == nil || after != nil && before.UID == after.UID && before.Spec.VolumeName == after.Spec.VolumeName {
		return nil
	}
	return s.volumesOf(ctx, before)
}

// listChanged returns the pods and PersistentVolumes of the entries that have left the list of a Namespace.
func (s Sweeper) listChanged(ctx context.Context, before, after *corev1.Namespace) (out []request) {
	if before == nil || after != nil && before.Annotations[v1alpha1.AnnotationClaims] == after.Annotations[v1alpha1.AnnotationClaims] {
		return nil
	}
	gone := admission.ParseClaims(before.Annotations[v1alpha1.AnnotationClaims])
	if after != nil {
		left := admission.ParseClaims(after.Annotations[v1alpha1.AnnotationClaims])
		gone = slices.DeleteFunc(gone, func(e admission.Claim) bool { return slices.Contains(left, e) })
	}
	if len(gone) == 0 {
		return nil
	}
	var claims corev1.PersistentVolumeClaimList
	_ = s.Client.List(ctx, &claims, client.InNamespace(before.Name), client.UnsafeDisableDeepCopy)
	for i := range claims.Items {
		if claim := &claims.Items[i]; slices.ContainsFunc(gone, func(e admission.Claim) bool { return e.Covers(claim.Name) }) {
			out = append(out, s.volumesOf(ctx, claim)...)
		}
	}
	for _, e := range gone {
		out = append(out, s.podsOf(ctx, before.Name, e.App)...)
	}
	return out
}

// appChanged returns the pods of an app that no longer guards.
func (s Sweeper) appChanged(ctx context.Context, before, after *v1alpha1.GuardedStatefulApp) []request {
	if before == nil || !s.guards(before) || after != nil && s.guards(after) {
		return nil
	}
	return s.podsOf(ctx, before.Namespace, before.Name)
}

// podsOf returns the pods of a namespace with the label of an app. The outcome for pods in other namespaces is pending.
func (s Sweeper) podsOf(ctx context.Context, namespace, app string) (out []request) {
	var pods corev1.PodList
	_ = s.Client.List(ctx, &pods, client.InNamespace(namespace), client.MatchingFields{indexed.PodApp: app}, client.UnsafeDisableDeepCopy)
	for i := range pods.Items {
		out = append(out, request{kindPod, client.ObjectKeyFromObject(&pods.Items[i])})
	}
	return out
}

// volumesOf returns the PersistentVolumes that a claim names or that name the claim, and all for the same storage.
func (s Sweeper) volumesOf(ctx context.Context, claim *corev1.PersistentVolumeClaim) (out []request) {
	var naming corev1.PersistentVolumeList
	_ = s.Client.List(ctx, &naming, client.MatchingFields{indexed.VolumeClaim: claim.Namespace + "/" + claim.Name}, client.UnsafeDisableDeepCopy)
	var bound corev1.PersistentVolume
	if name := claim.Spec.VolumeName; name != "" && s.Client.Get(ctx, client.ObjectKey{Name: name}, &bound, client.UnsafeDisableDeepCopy) == nil {
		out = s.sameStorage(ctx, &bound)
	}
	for i := range naming.Items {
		out = append(out, s.sameStorage(ctx, &naming.Items[i])...)
	}
	return out
}

func (s Sweeper) sameStorage(ctx context.Context, pv *corev1.PersistentVolume) (out []request) {
	names, _ := storage.Aliases(ctx, s.Client, pv)
	for _, name := range names {
		out = append(out, named(kindVolume, name))
	}
	return out
}
