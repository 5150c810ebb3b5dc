// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// addHold adds the hold's label and finalizer to a pod, and the pod's name to the namespace's list, which the eviction
// policy reads.
func (r *Reconciler) addHold(ctx context.Context, w *hostState, uid string) error {
	p := w.pods[uid]
	if r.LockRecords != nil {
		if err := r.LockRecords(ctx); err != nil {
			logf.FromContext(ctx).Error(err, "Cannot protect Holdfast's own objects from deletion; the pod is held anyway", "pod", p.Namespace+"/"+p.Name)
		}
	}
	ours := admission.Hold{Pod: p.Name, Incident: w.incident.Name}
	before := admission.Hold{Pod: p.Name, Incident: p.Labels[v1alpha1.LabelHold]}
	if err := r.updateHeldList(ctx, p.Namespace, func(holds []admission.Hold) []admission.Hold {
		if slices.Contains(holds, ours) {
			return holds
		}
		holds = slices.DeleteFunc(holds, func(h admission.Hold) bool { return h == before && h.Incident != "" })
		return append(holds, ours)
	}); err != nil {
		return err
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

// removeHold removes the label, the finalizer and the list entry of a hold. Of a deleted pod, only the list entry is
// left.
func (r *Reconciler) removeHold(ctx context.Context, w *hostState, p *corev1.Pod) error {
	base := p.DeepCopy()
	names := []string{w.incident.Name, p.Labels[v1alpha1.LabelHold]}
	delete(p.Labels, v1alpha1.LabelHold)
	controllerutil.RemoveFinalizer(p, v1alpha1.FinalizerHold)
	if err := r.Client.Patch(ctx, p, client.MergeFromWithOptions(base, client.MergeFromWithOptimisticLock{})); client.IgnoreNotFound(err) != nil {
		return err
	}
	return r.removeHeldEntries(ctx, p, names...)
}

// removeHeldEntries removes the pod's entries for these incidents from the list of its namespace, if the namespace
// still exists.
func (r *Reconciler) removeHeldEntries(ctx context.Context, p *corev1.Pod, incidents ...string) error {
	return client.IgnoreNotFound(r.updateHeldList(ctx, p.Namespace, func(holds []admission.Hold) []admission.Hold {
		return slices.DeleteFunc(holds, func(h admission.Hold) bool {
			return h.Pod == p.Name && h.Incident != "" && slices.Contains(incidents, h.Incident)
		})
	}))
}

// cleanUpHolds completes a release that a crash interrupted. It marks pods as released that are gone after proof, and
// removes list entries without a held pod. Such an entry would hold the successor, which has the same name.
func (r *Reconciler) cleanUpHolds(ctx context.Context, w *hostState) error {
	if w.incident == nil || !w.snapshot.Listed {
		return nil
	}
	for i := range w.incident.Status.Pods {
		p := &w.incident.Status.Pods[i]
		if _, there := w.pods[p.UID]; !there && w.incident.Status.Proof != nil && p.ReleasedAt == nil {
			p.ReleasedAt = &metav1.Time{Time: r.Clock.Now()}
		}
	}
	return r.removeStaleHeldEntries(ctx, w, r.Client)
}

// removeStaleHeldEntries removes the entries of this boot whose pod is not held. The journal may lack such a pod, because
// addHold writes the entry first.
func (r *Reconciler) removeStaleHeldEntries(ctx context.Context, w *hostState, from client.Reader) error {
	namespaces := map[string]bool{}
	for _, p := range w.incident.Status.Pods {
		namespaces[p.Namespace] = true
	}
	for _, p := range w.pods {
		namespaces[p.Namespace] = true
	}
	for namespace := range namespaces {
		var ns corev1.Namespace
		if err := from.Get(ctx, types.NamespacedName{Name: namespace}, &ns); err != nil {
			if apierrors.IsNotFound(err) {
				continue
			}
			return err
		}
		for _, h := range admission.ParseHeld(ns.Annotations[v1alpha1.AnnotationHeld]) {
			if episodeOf(h.Incident, w.snapshot.Host) == 0 {
				continue // of another host, another boot, or not written by Holdfast
			}
			if err := r.removeStaleHeldEntry(ctx, namespace, h); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *Reconciler) removeStaleHeldEntry(ctx context.Context, namespace string, h admission.Hold) error {
	p := corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: h.Pod}}
	err := r.Live.Get(ctx, client.ObjectKeyFromObject(&p), &p)
	if client.IgnoreNotFound(err) != nil || (err == nil && p.Labels[v1alpha1.LabelHold] == h.Incident) {
		return client.IgnoreNotFound(err)
	}
	return r.removeHeldEntries(ctx, &p, h.Incident)
}

// removeAllHolds removes all holds on the host. It runs before an incident is closed or retired, because no hold may
// outlive its incident. No later reconcile would remove an entry that the cache does not have yet.
func (r *Reconciler) removeAllHolds(ctx context.Context, w *hostState) error {
	for _, p := range w.pods {
		if p.Labels[v1alpha1.LabelHold] == "" || p.Spec.NodeName != w.snapshot.Host.Node || w.keepsHold(p) {
			continue
		}
		if err := r.removeHold(ctx, w, p); err != nil {
			return err
		}
	}
	return r.removeStaleHeldEntries(ctx, w, r.Live)
}

// updateHeldList changes the namespace's list of held pods. Pods of other hosts in that namespace may be held at the same
// time, so it retries after a conflict. change must keep the entries of others.
func (r *Reconciler) updateHeldList(ctx context.Context, namespace string, change func([]admission.Hold) []admission.Hold) error {
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		var ns corev1.Namespace
		if err := r.Live.Get(ctx, types.NamespacedName{Name: namespace}, &ns); err != nil {
			return err
		}
		base := ns.DeepCopy()
		before := admission.ParseHeld(ns.Annotations[v1alpha1.AnnotationHeld])
		holds := change(slices.Clone(before))
		if slices.Equal(holds, before) {
			return nil
		}
		admission.SetList(&ns, v1alpha1.AnnotationHeld, admission.FormatHeld(holds))
		return r.Client.Patch(ctx, &ns, client.MergeFromWithOptions(base, client.MergeFromWithOptimisticLock{}))
	})
}
