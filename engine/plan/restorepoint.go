// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// restorePointsOf returns the restore points of a writer's claims.
func (p *planner) restorePointsOf(w evidence.Writer) (own []evidence.RestorePoint) {
	for _, v := range w.Volumes {
		claim := w.Namespace + "/" + v.Claim
		if i := slices.IndexFunc(p.seen.RestorePoints, func(point evidence.RestorePoint) bool { return point.Claim == claim }); i >= 0 {
			own = append(own, p.seen.RestorePoints[i])
		}
	}
	return own
}

// awaitedSnapshot says which snapshot the release of the chosen writer waits for, if any.
func (p *planner) awaitedSnapshot() (because string, awaited bool) {
	for _, point := range p.restorePointsOf(p.writer) {
		if point.Awaited() {
			return fmt.Sprintf("the snapshot of %s is not cut yet, after %s of %s", point.Claim, point.AskedFor.Round(100*time.Millisecond), point.Within), true
		}
	}
	return "", false
}

// takeRestorePoints asks for the snapshots of the chosen writer that do not exist yet. The proof is journalled first,
// because an earlier snapshot could lack the last writes of the lost host.
func (p *planner) takeRestorePoints() {
	p.out.Next = nextFencing
	if !p.seen.Journal.ProofRecorded {
		return
	}
	for _, point := range p.restorePointsOf(p.writer) {
		take := Action{Kind: TakeRestorePoint, Target: point.Claim, Because: "the lost node cannot write any more, and no other pod writes yet"}
		if point.Awaited() && !point.Exists && !slices.Contains(p.out.Actions, take) {
			p.add(take)
		}
	}
}

// finishRestorePoints records whether snapshots were cut in time: those that are no longer awaited, and all of a writer
// that goes without waiting. It comes before every action that lets another pod write, because a snapshot that is cut
// later has that pod's writes.
func (p *planner) finishRestorePoints(goes evidence.Writer) {
	own := p.restorePointsOf(goes)
	for _, point := range p.seen.RestorePoints {
		switch {
		case point.State != evidence.RestorePointAsked, point.Awaited() && !slices.Contains(own, point):
		case point.Cut:
			p.add(Action{Kind: KeepRestorePoint, Target: point.Claim, Because: "the snapshot is cut"})
		default:
			p.add(Action{Kind: MissRestorePoint, Target: point.Claim, Because: "the snapshot was not cut before another pod could write"})
		}
	}
}

// longestSnapshot returns how long the release may wait for snapshots.
func (p *planner) longestSnapshot() (longest time.Duration) {
	for _, point := range p.seen.RestorePoints {
		longest = max(longest, point.Within)
	}
	return longest
}
