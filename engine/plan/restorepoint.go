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
func (m *planner) restorePointsOf(w evidence.Writer) []evidence.RestorePoint {
	return slices.DeleteFunc(slices.Clone(m.seen.RestorePoints), func(p evidence.RestorePoint) bool {
		return !slices.ContainsFunc(w.Volumes, func(v evidence.Volume) bool { return p.Claim == w.Namespace+"/"+v.Claim })
	})
}

// awaitedSnapshot says which snapshot the release of the chosen writer waits for, if any.
func (m *planner) awaitedSnapshot() (because string, awaited bool) {
	for _, p := range m.restorePointsOf(m.writer) {
		if p.Awaited() {
			return fmt.Sprintf("the snapshot of %s is not cut yet, after %s of %s", p.Claim, p.AskedFor.Round(100*time.Millisecond), p.Within), true
		}
	}
	return "", false
}

// takeRestorePoints asks for the snapshots of the chosen writer that do not exist yet. The proof is journalled first,
// because an earlier snapshot could lack the last writes of the lost host.
func (m *planner) takeRestorePoints() {
	m.out.Next = nextFencing
	if !m.seen.Journal.ProofRecorded {
		return
	}
	for _, p := range m.restorePointsOf(m.writer) {
		take := Action{Kind: TakeRestorePoint, Target: p.Claim, Because: "the lost host cannot write any more, and no other pod writes yet"}
		if p.Awaited() && !p.Exists && !slices.Contains(m.out.Actions, take) {
			m.add(take)
		}
	}
}

// finishRestorePoints records whether snapshots were cut in time: those that are no longer awaited, and all of a writer
// that goes without waiting. It comes before every action that lets another pod write, because a snapshot that is cut
// later has that pod's writes.
func (m *planner) finishRestorePoints(goes evidence.Writer) {
	for _, p := range m.seen.RestorePoints {
		switch {
		case p.State != evidence.RestorePointAsked, p.Awaited() && !slices.Contains(m.restorePointsOf(goes), p):
		case p.Cut:
			m.add(Action{Kind: KeepRestorePoint, Target: p.Claim, Because: "the snapshot is cut"})
		default:
			m.add(Action{Kind: MissRestorePoint, Target: p.Claim, Because: "the snapshot was not cut before another pod could write"})
		}
	}
}

// longestSnapshot returns how long the release may wait for snapshots.
func (m *planner) longestSnapshot() (longest time.Duration) {
	for _, p := range m.seen.RestorePoints {
		longest = max(longest, p.Within)
	}
	return longest
}
