// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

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

// releasePods removes pods after proof, one after the other and on one reading. Before each but the first, it checks what has
// become known since. The next reconcile goes on with those that are left.
func (r *round) releasePods(ctx context.Context, releases []plan.Action) {
	log := logf.FromContext(ctx)
	fresh, err := r.journalAndReadAgain(ctx, len(releases))
	if err != nil {
		log.Info("No pod is released, because the journal cannot be written", "because", err.Error())
		return
	}
	r.Node, r.Pods = fresh.Node, fresh.Pods
	var gone []string
	for i, action := range releases {
		err := fresh.checkStillPlanned(r.Journal.Name(), action)
		if err == nil && i > 0 {
			err = cmp.Or(r.checkLead(), r.Hosts.StillPermitsRelease(ctx, fresh.State, action.Target))
		}
		isGone := false
		if err == nil {
			log.Info("Running an action", "action", action.Kind.String(), "target", r.targetName(action), "because", action.Because)
			isGone, err = r.releasePod(ctx, action)
		}
		if err != nil {
			log.Info("An action is not done", "action", action.Kind.String(), "target", r.targetName(action), "because", err.Error())
			continue
		}
		if r.done = append(r.done, action); isGone {
			gone = append(gone, action.Target)
		}
	}
	if len(gone) > 0 {
		// The resets do not wait for the next reconcile: a successor may start while clients still use old connections.
		r.runAll(ctx, r.Hosts.PlanWithout(ctx, r.State, gone...).Only(plan.ResetConnections))
	}
}

// checkLead returns an error if this process is known not to lead any more.
func (r *round) checkLead() error {
	if r.Devices.IsLeader != nil && !r.Devices.IsLeader() {
		return errors.New("this manager no longer leads")
	}
	return nil
}

// releasePod removes one pod, and reports whether its object is gone. If that takes long, a later round journals it.
func (r *round) releasePod(ctx context.Context, action plan.Action) (bool, error) {
	tell, gone := r.tellerAbout(action.Target), false
	err := r.writePod(ctx, action, func(ctx context.Context, p *corev1.Pod) (err error) {
		if gone, err = r.removePod(ctx, p); err == nil {
			tell("Warning", "Released", "pod %s/%s was released from node %s after proof", p.Namespace, p.Name, p.Spec.NodeName)
		}
		return err
	})
	if err != nil {
		return false, err
	}
	r.Journal.Released(action.Target, r.Hosts.Now())
	return gone, nil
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
		err := cmp.Or[client.Writer](r.DryRuns, r.Client).Delete(ctx, r.Pods[w.UID].DeepCopy(), client.GracePeriodSeconds(0), client.DryRunAll)
		if !apierrors.IsForbidden(err) && !apierrors.IsInvalid(err) && !apierrors.IsBadRequest(err) {
			return nil
		}
		refusal = cmp.Or(refusal, fmt.Errorf("pod %s/%s could not be deleted: %w", w.Namespace, w.Name, err))
	}
	return refusal
}
