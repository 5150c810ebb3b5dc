// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package dryrun

import (
	"cmp"
	"context"
	"slices"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/dryrun/webhooks"
	"github.com/holdfast-dev/holdfast/internal/cluster/history"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

// placeholder stands where a real write has the name of an incident, an app or a manager.
const placeholder = "holdfast-dry-run"

var (
	pods        = resource(corev1.SchemeGroupVersion, "pods", "Pod")
	nodes       = resource(corev1.SchemeGroupVersion, "nodes", "Node")
	namespaces  = resource(corev1.SchemeGroupVersion, "namespaces", "Namespace")
	attachments = resource(storagev1.SchemeGroupVersion, "volumeattachments", "VolumeAttachment")
	incidents   = resource(v1alpha1.GroupVersion, "hostincidents", "HostIncident")
	leases      = resource(coordinationv1.SchemeGroupVersion, "leases", "Lease")
)

var verbs = map[forecast.Write]webhooks.Verb{
	forecast.LabelNode:         nodes(admissionv1.Update, ""),
	forecast.TakeLead:          leases(admissionv1.Update, ""),
	forecast.OpenIncident:      incidents(admissionv1.Create, ""),
	forecast.WriteJournal:      incidents(admissionv1.Update, "status"),
	forecast.HoldPod:           pods(admissionv1.Update, ""),
	forecast.SetReadiness:      pods(admissionv1.Update, "status"),
	forecast.KeepAttachment:    attachments(admissionv1.Update, ""),
	forecast.TaintFenced:       nodes(admissionv1.Update, ""),
	forecast.TaintOutOfService: nodes(admissionv1.Update, ""),
	forecast.DeleteAttachment:  attachments(admissionv1.Delete, ""),
	forecast.DeletePod:         pods(admissionv1.Delete, ""),
	forecast.AdmitPod:          namespaces(admissionv1.Update, ""),
	forecast.RemoveGate:        pods(admissionv1.Update, ""),
}

func resource(version schema.GroupVersion, name, kind string) func(admissionv1.OperationType, string) webhooks.Verb {
	return func(operation admissionv1.OperationType, subresource string) webhooks.Verb {
		return webhooks.Verb{Operation: operation, GroupVersionResource: version.WithResource(name), Kind: kind, Subresource: subresource}
	}
}

// request builds the write of a target from the cache.
func (t *Tester) request(ctx context.Context, of target) (r webhooks.Request, err error) {
	r = webhooks.Request{Verb: verbs[of.write], Account: t.account}
	object, err := t.objectOf(ctx, of)
	if err != nil {
		return r, err
	}
	switch r.Operation {
	case admissionv1.Create:
		r.New = object
	case admissionv1.Delete:
		r.Old = object
	default:
		r.Old, r.New = object, object.DeepCopyObject().(client.Object)
		apply(of.write, r.New)
	}
	if of.namespace != "" {
		var namespace corev1.Namespace
		err = t.cache.Get(ctx, types.NamespacedName{Name: of.namespace}, &namespace, client.UnsafeDisableDeepCopy)
		r.NamespaceLabels = namespace.Labels
	}
	return r, err
}

func (t *Tester) objectOf(ctx context.Context, of target) (client.Object, error) {
	get := func(namespace string, o client.Object) (client.Object, error) {
		return o, t.cache.Get(ctx, types.NamespacedName{Namespace: namespace, Name: of.name}, o)
	}
	switch of.write {
	case forecast.TakeLead: // it is not in the cache
		return &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: of.namespace, Name: of.name}}, nil
	case forecast.WriteJournal:
		return t.anyIncident(ctx)
	case forecast.OpenIncident:
		var node corev1.Node
		_, err := get("", &node)
		host := evidence.Host{Node: node.Name, NodeUID: string(node.UID), ProviderID: node.Spec.ProviderID,
			BootID: observation.BootID(&node), SystemUUID: observation.SystemUUID(&node)}
		return journal.Incidents{}.Next(&evidence.Snapshot{Host: host}, "", false, time.Time{}), err
	case forecast.LabelNode, forecast.TaintFenced, forecast.TaintOutOfService:
		return get("", &corev1.Node{})
	case forecast.KeepAttachment, forecast.DeleteAttachment:
		return get("", &storagev1.VolumeAttachment{})
	case forecast.AdmitPod:
		return get("", &corev1.Namespace{})
	default:
		return get(of.namespace, &corev1.Pod{})
	}
}

// anyIncident returns the oldest incident. If there is none, it makes one up, which tests only the permission.
func (t *Tester) anyIncident(ctx context.Context) (client.Object, error) {
	incidents, err := history.List(ctx, t.cache)
	if err != nil || len(incidents) == 0 {
		return &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: placeholder}}, err
	}
	oldest := slices.MinFunc(incidents, func(a, b *v1alpha1.HostIncident) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
	return oldest.DeepCopy(), nil
}

// apply changes an object as the real write does. It leaves an object alone that has the change already.
func apply(write forecast.Write, object client.Object) {
	switch o := object.(type) {
	case *corev1.Pod:
		applyToPod(write, o)
	case *corev1.Node:
		applyToNode(write, o)
	case *corev1.Namespace:
		metav1.SetMetaDataAnnotation(&o.ObjectMeta, v1alpha1.AnnotationAdmitted,
			placement.FormatAdmissions([]placement.Admission{{Claim: placeholder, Pod: placeholder}}))
	case *storagev1.VolumeAttachment:
		addFinalizer(o, v1alpha1.FinalizerDetach)
	case *v1alpha1.HostIncident: // only package journal changes one, and an unchanged status passes admission too
	case *coordinationv1.Lease:
		o.Spec.HolderIdentity = new(placeholder)
	}
}

func applyToPod(write forecast.Write, p *corev1.Pod) {
	switch write {
	case forecast.HoldPod:
		for _, label := range []string{v1alpha1.LabelApp, v1alpha1.LabelHold} {
			metav1.SetMetaDataLabel(&p.ObjectMeta, label, cmp.Or(p.Labels[label], placeholder))
		}
		addFinalizer(p, v1alpha1.FinalizerHold)
	case forecast.SetReadiness:
		if i := slices.IndexFunc(p.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady }); i >= 0 {
			p.Status.Conditions[i].Status = corev1.ConditionFalse
		}
	case forecast.RemoveGate:
		// The next pod does not exist yet, and a running pod has no gate. An update that changes nothing stands in for the removal.
	}
}

func applyToNode(write forecast.Write, node *corev1.Node) {
	taint := corev1.Taint{Key: v1alpha1.TaintFenced, Value: placeholder, Effect: corev1.TaintEffectNoExecute}
	switch write {
	case forecast.LabelNode:
		metav1.SetMetaDataLabel(&node.ObjectMeta, v1alpha1.LabelCarries, "guarded")
		return
	case forecast.TaintOutOfService:
		taint.Key, taint.Value = v1alpha1.TaintOutOfService, "nodeshutdown"
	}
	if !slices.ContainsFunc(node.Spec.Taints, func(other corev1.Taint) bool { return other.MatchTaint(&taint) }) {
		node.Spec.Taints = append(node.Spec.Taints, taint)
		metav1.SetMetaDataAnnotation(&node.ObjectMeta, v1alpha1.AnnotationTaints, taint.Key)
	}
}

// addFinalizer leaves a terminating object alone, which accepts no new finalizer.
func addFinalizer(o client.Object, finalizer string) {
	if o.GetDeletionTimestamp() == nil {
		controllerutil.AddFinalizer(o, finalizer)
	}
}

// send sends a request with the HTTP verb of the real write, because permissions go by that. It returns the object that an update
// would store.
func (t *Tester) send(ctx context.Context, write forecast.Write, r webhooks.Request) (client.Object, error) {
	o := r.Object().DeepCopyObject().(client.Object)
	var err error
	switch write {
	case forecast.OpenIncident:
		return nil, t.api.Create(ctx, o)
	case forecast.DeletePod:
		return nil, t.api.Delete(ctx, o, client.GracePeriodSeconds(0))
	case forecast.DeleteAttachment:
		return nil, t.api.Delete(ctx, o)
	case forecast.TakeLead:
		if err = t.api.Get(ctx, client.ObjectKeyFromObject(o), o); err == nil {
			apply(write, o)
			err = t.api.Update(ctx, o)
		}
	case forecast.WriteJournal:
		err = t.api.Status().Update(ctx, o)
	case forecast.SetReadiness:
		err = t.api.Status().Patch(ctx, o, client.StrategicMergeFrom(r.Old, client.MergeFromWithOptimisticLock{}))
	default: // with the lock, a stale cache gives a conflict, and not a patch that is invalid or seems undone
		err = t.api.Patch(ctx, o, client.MergeFromWithOptions(r.Old, client.MergeFromWithOptimisticLock{}))
	}
	return o, err
}
