// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"slices"

	storagev1 "k8s.io/api/storage/v1"

	"github.com/holdfast-dev/holdfast/controllers/inventory"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// gatherStuck finds the guarded pod or volume that the kubelet has failed for longest to get rid of. The time counts on
// this process's own clock, and only while the kubelet reports.
func (r *Reconciler) gatherStuck(ctx context.Context, w *hostState, attached []storagev1.VolumeAttachment) {
	var all []inventory.Stuck
	for _, writer := range w.snapshot.Writers {
		if s, is := inventory.StuckPod(ctx, r.Client, w.pods[writer.UID], r.Clock.Now()); is {
			all = append(all, s)
		}
	}
	for i := range attached {
		if !slices.ContainsFunc(w.snapshot.Attachments, func(a evidence.Attachment) bool { return a.Name == attached[i].Name }) {
			continue // nobody guards it
		}
		if s, is := inventory.StuckVolume(ctx, r.Client, &attached[i]); is {
			all = append(all, s)
		}
	}
	reports := w.snapshot.Node.Ready == evidence.ReadyTrue && !(verdict.Policy{}).LeaseLate(w.snapshot.Lease)
	for _, s := range all {
		if !reports {
			r.Timers.Forget("stuck/" + s.Key)
		} else if known := r.Timers.KnownFor("stuck/" + s.Key); known >= w.snapshot.Stuck.For {
			w.snapshot.Stuck = evidence.Stuck{What: s.What, For: known, FailsElsewhere: r.Prober.Compare(s.Host, s.Drivers, r.Clock.Since(s.Due)).FailsElsewhere}
		}
	}
}
