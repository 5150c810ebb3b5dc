// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package remediation

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/manager/eventqueue"
)

// labelExclude on a Node keeps NodeHealthChecks from starting a remediator, also after a timeout. They still delete the
// HostRemediation when the Node is healthy.
const labelExclude = "remediation.medik8s.io/exclude-from-remediation"

// keepOthersAway adds or removes the label. An annotation tells it from a label that somebody else set, which stays.
func (r *Reconciler) keepOthersAway(ctx context.Context, node *corev1.Node, want bool) error {
	if node == nil {
		return nil
	}
	if isExcluded(node) == want || want && node.Labels[labelExclude] == "true" {
		return nil
	}
	base := node.DeepCopy()
	if want {
		metav1.SetMetaDataLabel(&node.ObjectMeta, labelExclude, "true")
		metav1.SetMetaDataAnnotation(&node.ObjectMeta, v1alpha1.AnnotationExcluded, "true")
	} else {
		delete(node.Labels, labelExclude)
		delete(node.Annotations, v1alpha1.AnnotationExcluded)
	}
	return r.Client.Patch(ctx, node, client.MergeFrom(base))
}

// sweepNode removes the label from a Node that no HostRemediation names, because the last one went without its finalizer.
func (r *Reconciler) sweepNode(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	var node corev1.Node
	if err := r.Client.Get(ctx, req.NamespacedName, &node); err != nil || !isExcluded(&node) {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	for _, from := range []client.Reader{r.Client, r.Live} {
		var all v1alpha1.HostRemediationList
		if err := from.List(ctx, &all, client.UnsafeDisableDeepCopy); err != nil {
			return ctrl.Result{}, err
		}
		if slices.ContainsFunc(all.Items, func(request v1alpha1.HostRemediation) bool { return hostOf(&request) == node.Name }) {
			return ctrl.Result{RequeueAfter: lookAgain}, nil
		}
	}
	err := r.keepOthersAway(ctx, &node, false)
	eventqueue.TellRefusal(r.Events, &node, err)
	return ctrl.Result{}, client.IgnoreNotFound(err)
}

// isExcluded reports whether Holdfast has set the label on a Node.
func isExcluded(node client.Object) bool {
	_, ours := node.GetAnnotations()[v1alpha1.AnnotationExcluded]
	return ours
}
