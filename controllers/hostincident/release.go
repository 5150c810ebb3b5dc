// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// deleteAttachment deletes a VolumeAttachment. Kubernetes deletes it too when its pod is gone, but then polls only every
// 500 ms for the result (csiAttacher in pkg/volume/csi).
//
// The API server looks for finalizers only when a deletion arrives. Without the preconditions, a slow deletion would pass over
// the finalizer that the attacher has added meanwhile, and nobody would ever detach the volume from the lost host.
func (r *round) deleteAttachment(ctx context.Context, action plan.Action) error {
	a := r.attachment(action.Target).DeepCopy()
	return r.writeBeside(ctx, action.Key(), func(ctx context.Context) error {
		return client.IgnoreNotFound(r.Client.Delete(ctx, a, client.Preconditions{UID: &a.UID, ResourceVersion: &a.ResourceVersion}))
	})
}

// attachment returns the object of an attachment that the snapshot has.
func (r *round) attachment(name string) *storagev1.VolumeAttachment {
	return &r.Attached[slices.IndexFunc(r.Attached, func(a storagev1.VolumeAttachment) bool { return a.Name == name })]
}

// deletePod deletes a pod by UID and resource version.
func (r *Reconciler) deletePod(ctx context.Context, p *corev1.Pod, graceSeconds int64) error {
	return r.Client.Delete(ctx, p, client.GracePeriodSeconds(graceSeconds), client.Preconditions{UID: &p.UID, ResourceVersion: &p.ResourceVersion})
}

// releasePod removes a pod after proof. If that takes long, a later round journals that the pod is gone.
func (r *round) releasePod(ctx context.Context, action plan.Action) error {
	tell, gone := r.teller(), false
	err := r.writePod(ctx, action, func(ctx context.Context, p *corev1.Pod) (err error) {
		if gone, err = r.removePod(ctx, p); err == nil {
			tell("Warning", "Released", "pod %s/%s was released from node %s after proof", p.Namespace, p.Name, p.Spec.NodeName)
		}
		return err
	})
	if err != nil {
		return err
	}
	if r.Journal.Released(action.Target, r.Hosts.Now()); gone {
		// The resets do not wait for the next reconcile: the successor may start while clients still use old connections.
		r.runAll(ctx, r.Hosts.PlanWithout(ctx, r.State, types.UID(action.Target)).Only(plan.ResetConnections))
	}
	return nil
}

// removePod deletes a pod with grace 0, and removes the hold's finalizer. It is gone unless it has somebody else's. It then gets
// the phase Failed, as from the pod garbage collector, because the Job controller waits for that. The phase comes last: a pod
// that had it and was not deleted would be replaced by a controller that has checked nothing.
func (r *Reconciler) removePod(ctx context.Context, p *corev1.Pod) (gone bool, err error) {
	if err := r.deletePod(ctx, p, 0); client.IgnoreNotFound(err) != nil {
		return false, err
	}
	var left corev1.Pod
	err = r.Hosts.Live.Get(ctx, client.ObjectKeyFromObject(p), &left)
	if err == nil && left.UID == p.UID && controllerutil.ContainsFinalizer(&left, v1alpha1.FinalizerHold) {
		err = r.patch(ctx, &left, func() { controllerutil.RemoveFinalizer(&left, v1alpha1.FinalizerHold) })
	}
	if gone = err != nil || left.UID != p.UID || len(left.Finalizers) == 0; !gone && !placement.TerminalPhase(&left) {
		err = r.failPod(ctx, &left)
	}
	return gone, client.IgnoreNotFound(err)
}

// failPod sets the phase Failed, with conditions that tell it from a kubelet's report. A Job's podFailurePolicy may ask for the
// condition DisruptionTarget.
func (r *Reconciler) failPod(ctx context.Context, p *corev1.Pod) error {
	base := p.DeepCopy()
	p.Status.Phase = corev1.PodFailed
	for _, c := range []corev1.PodCondition{
		{Type: corev1.ContainersReady, Status: corev1.ConditionFalse},
		{Type: corev1.PodReady, Status: corev1.ConditionFalse},
		{Type: corev1.DisruptionTarget, Status: corev1.ConditionTrue},
	} {
		c.Reason, c.Message, c.LastTransitionTime = placement.ReasonReleased, "the pod's node is proven to be down", metav1.NewTime(r.Hosts.Clock.Now())
		setPodCondition(p, c)
	}
	return r.Client.Status().Patch(ctx, p, client.StrategicMergeFrom(base, client.MergeFromWithOptimisticLock{}))
}

// tryDeletions returns the error with which the API server would refuse the release of the first pod, if it would refuse that
// of every one. A webhook that does not answer refuses nothing: it may have run on the host, and move with the fence.
func (r *round) tryDeletions(ctx context.Context, writers []evidence.Writer) (refusal error) {
	ctx, done := context.WithTimeout(ctx, plan.TryDeletionsWithin)
	defer done()
	for _, w := range writers {
		err := r.Client.Delete(ctx, r.Pods[w.UID].DeepCopy(), client.GracePeriodSeconds(0), client.DryRunAll)
		if !apierrors.IsForbidden(err) && !apierrors.IsInvalid(err) && !apierrors.IsBadRequest(err) {
			return nil
		}
		refusal = cmp.Or(refusal, fmt.Errorf("pod %s/%s could not be deleted: %w", w.Namespace, w.Name, err))
	}
	return refusal
}
