// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// addHold adds the hold's label and finalizer to a pod. Package heldlist then lists the pod for the eviction policy.
func (r *Reconciler) addHold(ctx context.Context, w *hostState, uid string) error {
	p := w.pods[uid]
	if r.LockRecords != nil {
		if err := r.LockRecords(ctx); err != nil {
			logf.FromContext(ctx).Error(err, "Cannot protect Holdfast's own objects from deletion; the pod is held anyway", "pod", p.Namespace+"/"+p.Name)
		}
	}
	base := p.DeepCopy()
	metav1.SetMetaDataLabel(&p.ObjectMeta, v1alpha1.LabelHold, w.incident.Name)
	if p.DeletionTimestamp == nil { // the API refuses new finalizers on a pod that is terminating
		controllerutil.AddFinalizer(p, v1alpha1.FinalizerHold)
	}
	if err := r.Client.Patch(ctx, p, client.MergeFromWithOptions(base, client.MergeFromWithOptimisticLock{})); err != nil {
		return err
	}
	r.event(w, "Warning", "Held", "pod %s/%s is held on host %s", p.Namespace, p.Name, w.snapshot.Host.Node)
	return nil
}

// removeHold removes the label and the finalizer of a hold.
func (r *Reconciler) removeHold(ctx context.Context, p *corev1.Pod) error {
	base := p.DeepCopy()
	delete(p.Labels, v1alpha1.LabelHold)
	delete(p.Annotations, v1alpha1.AnnotationEvictable)
	controllerutil.RemoveFinalizer(p, v1alpha1.FinalizerHold)
	return client.IgnoreNotFound(r.Client.Patch(ctx, p, client.MergeFromWithOptions(base, client.MergeFromWithOptimisticLock{})))
}

// noteReleasedPods completes a release that a crash interrupted. It marks pods as released that are gone after proof.
func (r *Reconciler) noteReleasedPods(w *hostState) {
	if w.incident == nil || !w.snapshot.Listed {
		return
	}
	for i := range w.incident.Status.Pods {
		p := &w.incident.Status.Pods[i]
		if _, there := w.pods[p.UID]; !there && w.incident.Status.Proof != nil && p.ReleasedAt == nil {
			p.ReleasedAt = &metav1.Time{Time: r.Clock.Now()}
		}
	}
}

// removeAllHolds removes the holds on the host that end with its incident. It runs before the incident is closed or
// retired.
func (r *Reconciler) removeAllHolds(ctx context.Context, w *hostState) error {
	for _, p := range w.pods {
		if p.Labels[v1alpha1.LabelHold] == "" || p.Spec.NodeName != w.snapshot.Host.Node || w.keepsHold(p) {
			continue
		}
		if err := r.removeHold(ctx, p); err != nil {
			return err
		}
	}
	return nil
}
