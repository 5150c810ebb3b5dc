// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/permit"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// releasePods removes pods after proof, one after the other and on one reading. Before each but the first, it checks what has
// become known since. The next reconcile goes on with those that are left.
func (r *round) releasePods(ctx context.Context, releases []plan.Action) {
	log := logf.FromContext(ctx)
	fresh, err := r.journalAndReadAgain(ctx, len(releases))
	if err != nil {
		log.Info("No pod is released, because the journal cannot be written", "because", err.Error())
		return
	}
	r.Node = fresh.Node
	r.Pods = fresh.Pods
	var gone []string
	for i, action := range releases {
		err := fresh.checkStillPlanned(r.Journal.Name(), action)
		if err == nil && i > 0 {
			err = cmp.Or(r.checkLead(), r.Hosts.RecheckRelease(ctx, fresh.State, action.Target))
		}
		var grant permit.Deletion
		if err == nil {
			grant, err = fresh.Case().DeletePod(action.Target)
			err = r.heed(ctx, action, err)
		}
		isGone := false
		if err == nil {
			log.Info("Running an action", "action", action.Kind.String(), "target", r.targetName(action), "because", action.Because)
			isGone, err = r.releasePod(ctx, grant)
		}
		if err != nil {
			log.Info("An action is not done", "action", action.Kind.String(), "target", r.targetName(action), "because", err.Error())
			continue
		}
		r.done = append(r.done, action)
		if isGone {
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
func (r *round) releasePod(ctx context.Context, grant permit.Deletion) (bool, error) {
	action := plan.Action{Kind: plan.DeletePod, Target: grant.Pod()}
	tell := r.tellerAbout(action.Target)
	gone := false
	err := r.writePod(ctx, action, func(ctx context.Context, p *corev1.Pod) (err error) {
		gone, err = r.removePod(ctx, grant, p)
		if err == nil {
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
