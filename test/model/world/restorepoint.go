// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"errors"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// Storage is the true state of the cluster's storage.
type Storage struct {
	// detachAt is when the driver can have detached the volumes of a fence. enforcesNothing: it only says so.
	detachAt        time.Duration
	enforcesNothing bool
	// losesStatus: the attacher removes its finalizer, and does not get to set the status.
	losesStatus bool
	// cutAfter is how long the storage needs to cut a snapshot.
	cutAfter time.Duration
	// refuses: the cluster has no snapshots.
	refuses bool
	// FailsElsewhere names a pod on another host that has lost the storage too.
	FailsElsewhere string
}

// Snapshot is a VolumeSnapshot.
type Snapshot struct {
	// CutAt is zero until the storage has cut it.
	CutAt time.Time
	// torn: a pod could write when it was cut.
	torn bool
}

// ErrNoSnapshots is the answer of a cluster without VolumeSnapshots.
var ErrNoSnapshots = errors.New("the cluster has no VolumeSnapshots")

// TakeSnapshot asks the storage for a snapshot of a claim, unless one of that name exists.
func (w *World) TakeSnapshot(name, claim string) error {
	if w.Storage.refuses {
		w.Logf("the cluster cannot take a snapshot of %s", claim)
		return ErrNoSnapshots
	}
	if w.Snapshots[name] == nil {
		w.Snapshots[name] = &Snapshot{}
		w.Schedule(w.Storage.cutAfter, func() {
			w.Logf("the snapshot of %s is cut", claim)
			w.Snapshots[name], w.Changed = &Snapshot{CutAt: w.Moment().Wall, torn: w.claimMayChange(claim)}, true
		})
	}
	return nil
}

// claimMayChange reports whether a pod may write to the claim: the one on the host, or its successor.
func (w *World) claimMayChange(claim string) bool {
	for _, p := range w.Pods {
		for _, v := range p.Volumes {
			if p.Namespace+"/"+v.Claim == claim {
				return w.MayWrite(p)
			}
		}
	}
	return true // the pod was deleted, and another may have started
}

// checkRestorePoints checks the snapshots that a journal calls restore points.
func (w *World) checkRestorePoints(h *v1alpha1.HostIncident) {
	for _, p := range h.Status.RestorePoints {
		if s := w.Snapshots[p.VolumeSnapshot]; p.State == v1alpha1.RestorePointTaken {
			w.never(s == nil || s.torn || s.CutAt.IsZero(),
				"the snapshot of "+p.Claim+" is called a restore point, but a pod could write when it was cut")
		}
	}
}
