// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import "time"

// RestorePointState says how far the snapshot of a claim has come, as in the API.
type RestorePointState string

// States of a restore point; see docs/reference/status.md#restorepointstate.
const (
	// RestorePointNone: no snapshot was asked for yet.
	RestorePointNone   RestorePointState = ""
	RestorePointAsked  RestorePointState = "Asked"
	RestorePointTaken  RestorePointState = "Taken"
	RestorePointMissed RestorePointState = "Missed"
)

// RestorePoint is the snapshot of one claim of a lost pod, which the app wants before another pod writes there.
type RestorePoint struct {
	// Claim is "namespace/name".
	Claim string
	// Within is how long the release waits for the snapshot, after it was asked for.
	Within time.Duration
	State  RestorePointState
	// AskedFor is how long ago the snapshot was asked for. It may be derived from stored times. It only ends the wait:
	// no pod is released without proof.
	AskedFor time.Duration
	// Exists is true if the snapshot's object exists. Cut is true once the storage has cut the snapshot, if the lost pod
	// still exists: without it, another pod may have started before.
	Exists, Cut bool
}

// Awaited reports whether the release waits for the snapshot.
func (p RestorePoint) Awaited() bool {
	return p.State == RestorePointNone || p.State == RestorePointAsked && !p.Cut && p.AskedFor < p.Within
}
