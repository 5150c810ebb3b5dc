// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// storage is that of the simulated cluster.
type storage struct {
	// detachAt is when the driver can have detached the volumes of a fence. enforcesNothing: it only says so.
	detachAt        time.Duration
	enforcesNothing bool
	// cutAfter is how long the storage needs to cut a snapshot.
	cutAfter time.Duration
	// refuses: the cluster has no snapshots.
	refuses bool
	// failsElsewhere names a pod on another host that has lost the storage too.
	failsElsewhere string
}

// snapshot is the restore point of one claim.
type snapshot struct {
	evidence.RestorePoint
	askedAt time.Duration
	// torn: a pod could write when the snapshot was cut.
	torn bool
}

// restorePointsNow returns the restore points that the pods on the host want, and those in the journal.
func (w *Simulation) restorePointsNow() []evidence.RestorePoint {
	var out []evidence.RestorePoint
	known := map[string]bool{}
	for _, p := range w.pods {
		for _, v := range p.Volumes {
			if p.restorePointWithin == 0 || p.Finished || p.Removed {
				continue
			}
			claim := p.Namespace + "/" + v.Claim
			now := evidence.RestorePoint{Claim: claim}
			if s := w.snapshots[claim]; s != nil {
				now = s.RestorePoint
				now.AskedFor = w.now - s.askedAt
			}
			now.Within, known[claim] = p.restorePointWithin, true
			out = append(out, now)
		}
	}
	for _, claim := range slices.Sorted(maps.Keys(w.snapshots)) {
		if s := w.snapshots[claim]; !known[claim] {
			out = append(out, evidence.RestorePoint{Claim: claim, Within: s.Within, State: s.State, AskedFor: w.now - s.askedAt, Exists: true})
		}
	}
	return out
}

// takeSnapshot asks the storage for a snapshot of a claim.
func (w *Simulation) takeSnapshot(claim string) {
	wanted := w.restorePointsNow()
	i := slices.IndexFunc(wanted, func(p evidence.RestorePoint) bool { return p.Claim == claim })
	s := &snapshot{askedAt: w.now, RestorePoint: wanted[i]}
	s.State, s.Exists = evidence.RestorePointAsked, !w.storage.refuses
	w.snapshots[claim] = s
	if w.storage.refuses {
		s.State = evidence.RestorePointMissed
		w.logf("the cluster cannot take a snapshot of %s", claim)
		return
	}
	w.schedule(w.storage.cutAfter, func() {
		w.logf("the snapshot of %s is cut", claim)
		s.Cut, s.torn, w.observer.changed = true, w.claimMayChange(claim), true
	})
}

// claimMayChange reports whether a pod may write to the claim: the one on the host, or its successor.
func (w *Simulation) claimMayChange(claim string) bool {
	for _, p := range w.pods {
		for _, v := range p.Volumes {
			if p.Namespace+"/"+v.Claim == claim {
				return w.mayWrite(p)
			}
		}
	}
	return true // the pod was deleted, and another may have started
}

// finishSnapshot journals whether a restore point was taken in time.
func (w *Simulation) finishSnapshot(claim string, state evidence.RestorePointState) {
	s := w.snapshots[claim]
	s.State = state
	if state == evidence.RestorePointTaken && (s.torn || !s.Cut) {
		w.Violations = append(w.Violations, fmt.Sprintf("%s: the snapshot of %s is called a restore point, but a pod could write when it was cut", w.clock(), claim))
	}
}
