// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"fmt"
	"slices"

	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/permit"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/host/power"
)

// detachVolumes is the Off command of a method that detaches. It adds Holdfast's finalizer to the attachments, checks the
// host once more, taints the Node, and deletes the attachments. The journal already keeps new attachments from the host.
func (r *round) detachVolumes(ctx context.Context, grant permit.Cut, call offCall) power.Result {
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
	if err := r.deleteAsFence(ctx, grant, call.attempt.Method, kept); err != nil {
		return power.Answered(evidence.AttemptUnclear, err.Error())
	}
	return power.Answered(evidence.AttemptAccepted, fmt.Sprintf("VolumeAttachments deleted: %d", len(kept)))
}

// beginCut checks the host and the lead once more, and taints the Node: a new boot must not start a pod whose volume is about
// to be taken away.
func (r *round) beginCut(ctx context.Context, call offCall) error {
	if err := r.lastCheck(ctx); err != nil {
		return err
	}
	if err := r.checkLead(); err != nil || !call.action.TaintNode {
		return err
	}
	return r.taintBeforeOff(ctx, call.action.Why)
}

// keepAttachments adds Holdfast's finalizer to the attachments that the method has to delete, and returns them.
func (r *round) keepAttachments(ctx context.Context, method string) (kept []*storagev1.VolumeAttachment, err error) {
	methods := r.state.Seen.Power
	i := slices.IndexFunc(methods, func(m evidence.Power) bool { return m.Method == method && m.Detaches })
	if i < 0 {
		return nil, errNoMethod
	}
	for _, seen := range r.state.Seen.ToDetach(methods[i].CoversDrivers) {
		if seen.Ending {
			continue
		}
		a := r.attachment(seen.Name)
		if err := r.reconciler.patch(ctx, a, func() { controllerutil.AddFinalizer(a, v1alpha1.FinalizerDetach) }); err != nil {
			return nil, fmt.Errorf("add the finalizer to VolumeAttachment %s: %w", seen.Name, err)
		}
		kept = append(kept, a)
	}
	return kept, nil
}
