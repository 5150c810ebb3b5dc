// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/host/hoststate"
)

// markNode updates the label by which the admission policies know a Node with pods of guarded apps, and the finalizer that
// keeps such a Node when Karpenter deletes it. The cache is enough to add them. Only a live read removes them, because the
// cache may lack a pod that has just been bound.
func (r *round) markNode(ctx context.Context) error {
	n := r.state.Node
	if n == nil || !r.state.Seen.Listed {
		return nil
	}
	labelled, kept := metav1.HasLabel(n.ObjectMeta, v1alpha1.LabelCarries), controllerutil.ContainsFinalizer(n, v1alpha1.FinalizerNode)
	label, keep := r.needsLabel(labelled), r.needsFinalizer(kept)
	if label == labelled && keep == kept {
		return nil
	}
	if plan.Rests(&r.state.Seen, markWrite) {
		return errUnderway
	}
	if !r.state.HasGuardedPod && (labelled && !label || kept && !keep) {
		var pods corev1.PodList
		err := r.reconciler.Hosts.Live.List(ctx, &pods, client.MatchingFields{indexed.PodNode: n.Name}, client.HasLabels{v1alpha1.LabelApp})
		if err != nil || slices.ContainsFunc(pods.Items, func(p corev1.Pod) bool { return hoststate.NeedsNodeKept(&p) }) {
			return err
		}
	}
	base, n := n, n.DeepCopy()
	if delete(n.Labels, v1alpha1.LabelCarries); label {
		metav1.SetMetaDataLabel(&n.ObjectMeta, v1alpha1.LabelCarries, "guarded")
	}
	if controllerutil.RemoveFinalizer(n, v1alpha1.FinalizerNode); keep {
		controllerutil.AddFinalizer(n, v1alpha1.FinalizerNode)
	}
	return r.writeBeside(ctx, markWrite, func(ctx context.Context) error {
		return client.IgnoreNotFound(r.reconciler.Client.Patch(ctx, n, client.StrategicMergeFrom(base))) // it leaves the finalizers of others alone
	})
}

// needsLabel reports whether the Node must neither be deleted nor tainted out of service. labelled is true if it has the label now.
func (r *round) needsLabel(labelled bool) bool {
	mountedByEndedPod := slices.ContainsFunc(r.state.Seen.Attachments, func(a evidence.Attachment) bool {
		return r.state.Seen.LeftMounted(a) && (!a.Shared || a.Held || slices.ContainsFunc(r.state.Seen.Writers, func(w evidence.Writer) bool { return w.Uses(a) }))
	})
	return r.state.HasGuardedPod || mountedByEndedPod || labelled && r.state.Seen.Journal.AwaitsDetach()
}

// needsFinalizer reports whether the Node has to stay if it is deleted. kept is true if it has the finalizer now. An override
// ends that, and a Node that is already deleted accepts no new finalizer.
func (r *round) needsFinalizer(kept bool) bool {
	n := r.state.Node
	switch {
	case n.Annotations[v1alpha1.AnnotationOverride] != "":
		return false
	case n.DeletionTimestamp != nil:
		return kept && (r.state.HasGuardedPod || r.state.Seen.Guarded() || r.state.Seen.Journal.AwaitsDetach())
	default:
		return controllerutil.ContainsFinalizer(n, admission.KarpenterFinalizer) && (r.state.HasGuardedPod || kept && r.state.Seen.Guarded())
	}
}
