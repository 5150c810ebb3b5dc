// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/klog/v2"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// gatherEvictions finds the pods that Kubernetes would have evicted by now, and those that an operator runs.
func (r *Reconciler) gatherEvictions(w *hostState) {
	if w.incident == nil || w.node == nil {
		return
	}
	for i := range w.snapshot.Writers {
		writer := &w.snapshot.Writers[i]
		p := w.pods[writer.UID]
		writer.OfOperator = w.workloadOf(writer.App).RunsByOperator(p)
		writer.EvictionDue = slices.ContainsFunc(w.node.Spec.Taints, func(t corev1.Taint) bool { return evicts(t, p, r.Clock.Now()) })
	}
}

// evicts reports whether a taint is one that Kubernetes gives a Node that is not Ready, and the pod's toleration of it is
// over.
func evicts(t corev1.Taint, p *corev1.Pod, now time.Time) bool {
	if t.Effect != corev1.TaintEffectNoExecute || t.TimeAdded == nil || t.Key != corev1.TaintNodeUnreachable && t.Key != corev1.TaintNodeNotReady {
		return false
	}
	for _, toleration := range p.Spec.Tolerations {
		if toleration.ToleratesTaint(klog.Background(), &t, false) {
			return toleration.TolerationSeconds != nil && now.Sub(t.TimeAdded.Time).Seconds() >= float64(*toleration.TolerationSeconds)
		}
	}
	return true
}

// evictPod deletes a held pod with its grace period, unless it has changed since it was read.
func (r *Reconciler) evictPod(ctx context.Context, w *hostState, p *corev1.Pod, because string) error {
	grace := max(1, ptr.Deref(p.Spec.TerminationGracePeriodSeconds, corev1.DefaultTerminationGracePeriodSeconds))
	err := r.Client.Delete(ctx, p, &client.DeleteOptions{GracePeriodSeconds: &grace, Preconditions: &metav1.Preconditions{UID: &p.UID, ResourceVersion: &p.ResourceVersion}})
	if err == nil {
		r.event(w, "Warning", "Evicted", "pod %s/%s is terminating, and stays held: %s", p.Namespace, p.Name, because)
	}
	return client.IgnoreNotFound(err)
}

// setEvictable lets others evict a held pod, or takes that back. The lock makes sure that the pod's status is the one that
// the plan has seen.
func (r *Reconciler) setEvictable(ctx context.Context, w *hostState, s plan.Action) error {
	p := w.pods[s.Target]
	base := p.DeepCopy()
	if delete(p.Annotations, v1alpha1.AnnotationEvictable); s.Kind == plan.AllowEviction {
		metav1.SetMetaDataAnnotation(&p.ObjectMeta, v1alpha1.AnnotationEvictable, w.incident.Name)
	}
	err := r.Client.Patch(ctx, p, client.MergeFromWithOptions(base, client.MergeFromWithOptimisticLock{}))
	if err == nil && s.Kind == plan.AllowEviction {
		r.event(w, "Warning", "EvictionAllowed", "pod %s/%s may be evicted, and stays held: %s", p.Namespace, p.Name, s.Because)
	}
	return client.IgnoreNotFound(err)
}
