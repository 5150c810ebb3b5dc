// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// restorePoints are the snapshots that the apps on the host want.
type restorePoints []evidence.RestorePoint

// of returns the restore points of a writer's claims.
func (all restorePoints) of(w evidence.Writer) (own restorePoints) {
	for _, v := range w.Volumes {
		claim := w.Namespace + "/" + v.Claim
		if i := slices.IndexFunc(all, func(point evidence.RestorePoint) bool { return point.Claim == claim }); i >= 0 {
			own = append(own, all[i])
		}
	}
	return own
}

// AwaitedRestorePoint returns the first snapshot that the release of a writer waits for.
func (f *Facts) AwaitedRestorePoint(w evidence.Writer) (evidence.RestorePoint, bool) {
	for _, point := range restorePoints(f.seen.RestorePoints).of(w) {
		if point.Awaited() {
			return point, true
		}
	}
	return evidence.RestorePoint{}, false
}

// anyUncreated reports whether a snapshot was asked for, and its object does not exist.
func (all restorePoints) anyUncreated() bool {
	return slices.ContainsFunc(all, func(point evidence.RestorePoint) bool {
		return point.State == evidence.RestorePointAsked && !point.Exists
	})
}

// takeRestorePoints asks for the snapshots of a writer that do not exist yet. The proof is journalled first,
// because an earlier snapshot could lack the last writes of the lost host.
func (p *planner) takeRestorePoints(w evidence.Writer) {
	if !p.seen.Journal.ProofRecorded {
		return
	}
	for _, point := range restorePoints(p.seen.RestorePoints).of(w) {
		take := Action{Kind: TakeRestorePoint, Target: point.Claim}
		if point.Awaited() && !point.Exists && !slices.Contains(p.out.Actions, take) {
			p.add(take)
		}
	}
}

// finishRestorePoints records whether snapshots were cut in time: those that are no longer awaited, and all of a writer
// that goes without waiting. It comes before every action that lets another pod write, because a snapshot that is cut
// later has that pod's writes.
func (p *planner) finishRestorePoints(goes evidence.Writer) {
	own := restorePoints(p.seen.RestorePoints).of(goes)
	for _, point := range p.seen.RestorePoints {
		switch {
		case point.State != evidence.RestorePointAsked, point.Awaited() && !slices.Contains(own, point):
		case point.Cut:
			p.add(Action{Kind: KeepRestorePoint, Target: point.Claim})
		default:
			p.add(Action{Kind: MissRestorePoint, Target: point.Claim})
		}
	}
}
