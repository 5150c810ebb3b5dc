// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// awaitedSnapshot says which snapshot the release waits for, if any.
func (m *planner) awaitedSnapshot() (because string, awaited bool) {
	i := slices.IndexFunc(m.seen.RestorePoints, evidence.RestorePoint.Awaited)
	if i < 0 {
		return "", false
	}
	p := m.seen.RestorePoints[i]
	return fmt.Sprintf("the snapshot of %s is not cut yet, after %s of %s", p.Claim, p.AskedFor.Round(100*time.Millisecond), p.Within), true
}

// takeRestorePoints asks for the snapshots that do not exist yet. The proof is journalled first, because an earlier
// snapshot could lack the last writes of the lost host.
func (m *planner) takeRestorePoints() {
	m.out.Next = nextFencing
	if !m.seen.Journal.ProofRecorded {
		return
	}
	for _, p := range m.seen.RestorePoints {
		if p.Awaited() && !p.Exists {
			m.add(Action{Kind: TakeRestorePoint, Target: p.Claim, Because: "the lost host cannot write any more, and no other pod writes yet"})
		}
	}
}

// finishRestorePoints records which snapshots were cut in time. It comes before every action that lets another pod
// write, because a snapshot that is cut later has that pod's writes.
func (m *planner) finishRestorePoints() {
	for _, p := range m.seen.RestorePoints {
		switch {
		case p.State != evidence.RestorePointAsked:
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
