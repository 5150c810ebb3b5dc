// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"errors"
	"fmt"
	"slices"

	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/inventory"
	"github.com/holdfast-dev/holdfast/controllers/power"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/placement"
)

// detachAddress stands in the journal where the address of a device would. So a command to detach never counts for a device
// that later gets the method's name.
const detachAddress = "the CSI drivers"

// detachMethods returns the methods of the host's profile that detach, without a reading.
func (w *hostState) detachMethods() (out []evidence.Power) {
	if w.profile == nil {
		return nil
	}
	for level, l := range w.profile.Spec.Levels {
		for _, m := range l.Methods {
			if m.Detach != nil {
				out = append(out, evidence.Power{Method: m.Name, Level: level + 1, CoversDrivers: inventory.DetachDrivers(m.Detach)})
			}
		}
	}
	return out
}

// gatherDetach adds the readings of the methods that detach to those of the devices.
func (r *Reconciler) gatherDetach(ctx context.Context, w *hostState) {
	s, methods := &w.snapshot, w.detachMethods()
	if len(methods) == 0 {
		return
	}
	for _, m := range methods {
		s.Power = append(s.Power, s.ReadDetach(m.Method, m.Level, m.CoversDrivers, w.startedAt))
	}
	slices.SortStableFunc(s.Power, func(a, b evidence.Power) int { return a.Level - b.Level })
	s.OtherVolumes = r.otherVolumes(ctx, w)
}

// otherVolumes returns the volumes on the host that no app guards; see [evidence.Snapshot.OtherVolumes].
func (r *Reconciler) otherVolumes(ctx context.Context, w *hostState) (out []evidence.Volume) {
	detachable := map[[2]string]bool{} // by driver and handle
	for i := range w.attached {
		a := inventory.DescribeAttachment(ctx, r.Client, &w.attached[i])
		v := evidence.Volume{Claim: a.Volume}
		if !a.ManyHosts && (a.DriverFinalizer || a.Ending && !a.Attached) {
			v.Driver, detachable[[2]string{a.Driver, a.Handle}] = a.Driver, true
		}
		if !slices.ContainsFunc(w.snapshot.Attachments, func(guarded evidence.Attachment) bool { return guarded.Name == a.Name }) {
			out = append(out, v)
		}
	}
	for i := range w.allPods {
		p := &w.allPods[i]
		if _, guarded := w.pods[string(p.UID)]; guarded || placement.TerminalPhase(p) {
			continue
		}
		for _, v := range inventory.VolumesOf(ctx, r.Client, p) {
			if !detachable[[2]string{v.Driver, v.Handle}] {
				out = append(out, evidence.Volume{Claim: v.Claim})
			}
		}
	}
	return out
}

// detachVolumes is the Off command of a method that detaches. It adds Holdfast's finalizer to the attachments, checks the
// host once more, taints the Node, and deletes the attachments. The journal already keeps new attachments from the host.
func (r *Reconciler) detachVolumes(ctx context.Context, w *hostState, o offCall) power.Result {
	ctx, cancel := context.WithTimeout(ctx, r.timeLeft(o))
	defer cancel()
	kept, err := r.keepAttachments(ctx, w, o.attempt.Method)
	if err == nil {
		err = r.permit(ctx, w)
	}
	if err == nil && r.Devices.IsLeader != nil && !r.Devices.IsLeader() {
		err = errors.New("this manager no longer leads")
	}
	if err == nil && o.action.TaintNode { // a new boot must not start a pod whose volume is about to be taken away
		err = r.taintBeforeOff(ctx, w, o)
	}
	if err != nil {
		return withdrawn(err)
	}
	for _, a := range kept {
		// The preconditions make sure that the attachment still has both finalizers.
		if err := r.Client.Delete(ctx, a, client.Preconditions{UID: &a.UID, ResourceVersion: &a.ResourceVersion}); err != nil {
			return power.Result{State: v1alpha1.AttemptUnclear, Called: true, Message: fmt.Sprintf("VolumeAttachment %s cannot be deleted: %v", a.Name, err)}
		}
	}
	return power.Result{State: v1alpha1.AttemptAccepted, Called: true, Message: fmt.Sprintf("VolumeAttachments deleted: %d", len(kept))}
}

// keepAttachments adds Holdfast's finalizer to the attachments that the method has to delete, and returns them.
func (r *Reconciler) keepAttachments(ctx context.Context, w *hostState, method string) (kept []*storagev1.VolumeAttachment, err error) {
	methods := w.detachMethods()
	i := slices.IndexFunc(methods, func(m evidence.Power) bool { return m.Method == method })
	if i < 0 {
		return nil, errNoMethod
	}
	for _, seen := range w.snapshot.ToDetach(methods[i].CoversDrivers) {
		if seen.Ending {
			continue
		}
		a, err := r.changeFinalizer(ctx, w, seen.Name, controllerutil.AddFinalizer)
		if err != nil {
			return nil, fmt.Errorf("add the finalizer to VolumeAttachment %s: %w", seen.Name, err)
		}
		kept = append(kept, a)
	}
	return kept, nil
}

// letAttachmentEnd removes Holdfast's finalizer from an attachment of the host.
func (r *Reconciler) letAttachmentEnd(ctx context.Context, w *hostState, name string) error {
	_, err := r.changeFinalizer(ctx, w, name, controllerutil.RemoveFinalizer)
	return client.IgnoreNotFound(err)
}

// changeFinalizer adds or removes Holdfast's finalizer, unless the attachment has changed since it was read.
func (r *Reconciler) changeFinalizer(ctx context.Context, w *hostState, name string, change func(client.Object, string) bool) (*storagev1.VolumeAttachment, error) {
	base := &w.attached[slices.IndexFunc(w.attached, func(a storagev1.VolumeAttachment) bool { return a.Name == name })]
	a := base.DeepCopy()
	change(a, v1alpha1.FinalizerDetach)
	return a, r.Client.Patch(ctx, a, client.MergeFromWithOptions(base, client.MergeFromWithOptimisticLock{}))
}

// keepsAttachment reports whether an attachment of the host has Holdfast's finalizer.
func (w *hostState) keepsAttachment() bool {
	return slices.ContainsFunc(w.snapshot.Attachments, func(a evidence.Attachment) bool { return a.OwnFinalizer })
}
