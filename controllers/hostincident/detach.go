// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"fmt"
	"slices"

	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/host/power"
)

// detachVolumes is the Off command of a method that detaches. It adds Holdfast's finalizer to the attachments, checks the
// host once more, taints the Node, and deletes the attachments. The journal already keeps new attachments from the host.
func (r *round) detachVolumes(ctx context.Context, call offCall) power.Result {
	ctx, cancel := context.WithTimeout(ctx, r.timeLeft(call))
	defer cancel()
	var kept []*storagev1.VolumeAttachment
	err := r.write(ctx, plan.KeepAttachments, func(ctx context.Context) (err error) {
		kept, err = r.keepAttachments(ctx, call.attempt.Method)
		return err
	})
	if err == nil {
		err = r.beginCut(ctx, call)
	}
	if err != nil {
		return power.Withdraw(err)
	}
	for _, a := range kept {
		// The preconditions make sure that the attachment still has both finalizers.
		remove := func(ctx context.Context) error {
			return r.Client.Delete(ctx, a, client.Preconditions{UID: &a.UID, ResourceVersion: &a.ResourceVersion})
		}
		if err := r.write(ctx, plan.Action{Kind: plan.Detach, Target: a.Name}.Key(), remove); err != nil {
			return power.Answered(evidence.AttemptUnclear, fmt.Sprintf("VolumeAttachment %s cannot be deleted: %v", a.Name, err))
		}
	}
	return power.Answered(evidence.AttemptAccepted, fmt.Sprintf("VolumeAttachments deleted: %d", len(kept)))
}

// beginCut checks the host and the lead once more, and taints the Node: a new boot must not start a pod whose volume is about
// to be taken away.
func (r *round) beginCut(ctx context.Context, call offCall) error {
	if err := r.permit(ctx); err != nil {
		return err
	}
	if err := r.checkLead(); err != nil || !call.action.TaintNode {
		return err
	}
	return r.taintBeforeOff(ctx, call.action.Because)
}

// keepAttachments adds Holdfast's finalizer to the attachments that the method has to delete, and returns them.
func (r *round) keepAttachments(ctx context.Context, method string) (kept []*storagev1.VolumeAttachment, err error) {
	methods := r.Seen.Power
	i := slices.IndexFunc(methods, func(m evidence.Power) bool { return m.Method == method && m.Detaches })
	if i < 0 {
		return nil, errNoMethod
	}
	for _, seen := range r.Seen.ToDetach(methods[i].CoversDrivers) {
		if seen.Ending {
			continue
		}
		a, err := r.changeFinalizer(ctx, seen.Name, controllerutil.AddFinalizer)
		if err != nil {
			return nil, fmt.Errorf("add the finalizer to VolumeAttachment %s: %w", seen.Name, err)
		}
		kept = append(kept, a)
	}
	return kept, nil
}

// letAttachmentEnd removes Holdfast's finalizer from an attachment of the host.
func (r *round) letAttachmentEnd(ctx context.Context, action plan.Action) error {
	return r.writeBeside(ctx, action.Key(), func(ctx context.Context) error {
		_, err := r.changeFinalizer(ctx, action.Target, controllerutil.RemoveFinalizer)
		return client.IgnoreNotFound(err)
	})
}

// changeFinalizer adds or removes Holdfast's finalizer, unless the attachment has changed since it was read.
func (r *round) changeFinalizer(
	ctx context.Context, name string, change func(client.Object, string) bool,
) (*storagev1.VolumeAttachment, error) {
	base := r.attachment(name)
	a := base.DeepCopy()
	change(a, v1alpha1.FinalizerDetach)
	return a, r.Client.Patch(ctx, a, client.MergeFromWithOptions(base, client.MergeFromWithOptimisticLock{}))
}
