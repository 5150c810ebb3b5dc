// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"errors"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// outOfService is the taint as Kubernetes documents it. Administrators and cloud controllers set the same one, so only
// v1alpha1.AnnotationTaints tells whose it is.
var outOfService = corev1.Taint{Key: v1alpha1.TaintOutOfService, Value: "nodeshutdown", Effect: corev1.TaintEffectNoExecute}

func hasTaint(node *corev1.Node, key string) bool {
	return slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key == key })
}

// ownsOutOfService reports whether the Node has an out-of-service taint that Holdfast has set. Releases without the
// annotation set it only beside their fenced taint.
func ownsOutOfService(node *corev1.Node) bool {
	there := slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key == outOfService.Key && t.Value == outOfService.Value })
	if own, listed := node.Annotations[v1alpha1.AnnotationTaints]; listed {
		return there && slices.Contains(strings.Split(own, ","), outOfService.Key)
	}
	return there && hasTaint(node, v1alpha1.TaintFenced)
}

// fencedBy returns the name of the incident that tainted the Node.
func fencedBy(node *corev1.Node) string {
	for _, t := range node.Spec.Taints {
		if t.Key == v1alpha1.TaintFenced {
			return t.Value
		}
	}
	return ""
}

// updateTaints removes the taints with these keys if they are Holdfast's, adds others, and lists Holdfast's taints in the
// annotation, all in one patch. If the Node has changed since this reconcile read it, the patch fails with a conflict and
// the next reconcile retries.
func (r *Reconciler) updateTaints(ctx context.Context, w *hostState, remove []string, add ...corev1.Taint) error {
	if w.node == nil {
		return errors.New("the Node was not read")
	}
	base := w.node.DeepCopy()
	own := map[string]bool{v1alpha1.TaintFenced: true, v1alpha1.TaintOutOfService: ownsOutOfService(base)}
	for _, t := range add {
		remove, own[t.Key] = append(remove, t.Key), true
	}
	w.node.Spec.Taints = append(slices.DeleteFunc(slices.Clone(base.Spec.Taints), func(t corev1.Taint) bool { return own[t.Key] && slices.Contains(remove, t.Key) }), add...)
	var keys []string
	for _, t := range w.node.Spec.Taints {
		if own[t.Key] {
			keys = append(keys, t.Key)
		}
	}
	delete(w.node.Annotations, v1alpha1.AnnotationTaints)
	if len(keys) > 0 {
		metav1.SetMetaDataAnnotation(&w.node.ObjectMeta, v1alpha1.AnnotationTaints, strings.Join(keys, ","))
	}
	return r.Client.Patch(ctx, w.node, client.MergeFromWithOptions(base, client.MergeFromWithOptimisticLock{}))
}

// forgetTaints removes the annotation if somebody else has removed the taints that it lists. It would make the next
// out-of-service taint count as Holdfast's.
func (r *Reconciler) forgetTaints(ctx context.Context, w *hostState) error {
	if w.node == nil || w.node.Annotations[v1alpha1.AnnotationTaints] == "" {
		return nil
	}
	return r.updateTaints(ctx, w, nil)
}
