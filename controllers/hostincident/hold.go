// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"cmp"
	"context"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/klog/v2"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// addHold adds the hold's label and finalizer to a pod. Package heldlist then lists the pod for the eviction policy.
func (r *round) addHold(ctx context.Context, action plan.Action) error {
	incident, tell, slow := r.Journal.Name(), r.tellerAbout(action.Target), r.Seen.WriteLag > 0
	return r.writePod(ctx, action, func(ctx context.Context, p *corev1.Pod) error {
		// On a slow API server the hold must not wait: the pod's readiness would be written first, and the hold would conflict.
		// The controller guardconfig protects the records of every open incident too.
		if r.LockRecords != nil && !slow {
			if err := r.LockRecords(ctx); err != nil {
				logf.FromContext(ctx).Error(err, "Cannot protect Holdfast's own objects from deletion; the pod is held anyway", "pod", klog.KObj(p))
			}
		}
		err := r.patch(ctx, p, func() {
			metav1.SetMetaDataLabel(&p.ObjectMeta, v1alpha1.LabelHold, incident)
			if p.DeletionTimestamp == nil { // the API refuses new finalizers on a pod that is terminating
				controllerutil.AddFinalizer(p, v1alpha1.FinalizerHold)
			}
		})
		if err == nil {
			tell("Warning", "Held", "pod %s/%s is held on node %s", p.Namespace, p.Name, p.Spec.NodeName)
		}
		return err
	})
}

// heldWithoutIncident stands in the hold's label in place of an incident's name.
const heldWithoutIncident = "armed"

// holdAttachment puts the hold's labels on a VolumeAttachment. It needs no lock: a lost race leaves a label that the next reconcile
// corrects.
func (r *round) holdAttachment(ctx context.Context, action plan.Action) error {
	incident, tell := cmp.Or(r.Journal.Name(), heldWithoutIncident), r.tellerAbout(action.Target)
	seen, _ := r.Seen.AttachmentNamed(action.Target)
	return r.writeAttachment(ctx, action, func(ctx context.Context, a *storagev1.VolumeAttachment) error {
		before := client.MergeFrom(a.DeepCopy())
		metav1.SetMetaDataLabel(&a.ObjectMeta, v1alpha1.LabelHold, incident)
		delete(a.Labels, v1alpha1.LabelExclusive)
		if !seen.Shared {
			metav1.SetMetaDataLabel(&a.ObjectMeta, v1alpha1.LabelExclusive, "true")
		}
		err := r.Client.Patch(ctx, a, before)
		if err == nil {
			tell("Warning", "Held", "VolumeAttachment %s is held on node %s: %s", a.Name, a.Spec.NodeName, action.Because)
		}
		return err
	})
}

// refuseEviction takes back that others may evict a held pod.
func (r *Reconciler) refuseEviction(ctx context.Context, p *corev1.Pod) error {
	return client.IgnoreNotFound(r.patch(ctx, p, func() { delete(p.Annotations, v1alpha1.AnnotationEvictable) }))
}
