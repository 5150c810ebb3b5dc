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
