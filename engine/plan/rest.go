// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// An incident may wait for weeks, and a hundred may wait at once. This file says when one needs no live reading for a while.

// RestsAfter is how long an incident must have been at its step before it rests.
const RestsAfter = 30 * time.Second

// OnlyWaits reports whether the incident has nothing to do, and awaits nothing that only a live reading shows and that is due soon.
func (d *Decision) OnlyWaits() bool {
	s, j := &d.Seen, &d.Seen.Journal
	commandPending := slices.ContainsFunc(j.Attempts, evidence.Attempt.Unsettled) ||
		j.PowerBack.Underway || j.PowerBack.Commands > 0 && j.PowerBack.Ago < RetryOnAfter
	idle := len(d.Plan.Actions) == 0 && len(d.Plan.Failing) == 0 && len(s.Writes) == 0
	proofNear := len(s.Attestations) > 0 && !j.ProofRecorded || d.Found.WatchdogProofAt != 0
	appsAreDue := j.Step == evidence.StepReleasing && len(s.RestorePoints) > 0 || j.Step == evidence.StepRecovering && !s.Vacated()
	return j.Open() && s.SameBoot() && j.StepFor >= RestsAfter && idle && !commandPending && !proofNear && !appsAreDue
}

// Gist is equal for two decisions that only wait, if they do so for the same reasons.
type Gist string

// Gist returns that of the decision.
func (d *Decision) Gist() Gist {
	var gist strings.Builder
	s := &d.Seen
	fmt.Fprint(&gist, d.Found.Class, d.Found.Rule(), d.Plan.Obstacle.Kind, len(s.Writers), s.Services, s.Lease.RenewalSeen(), s.AgentLease.NotAfter)
	for _, r := range d.Plan.Refusals {
		fmt.Fprint(&gist, r.What, r.Target, r.By)
	}
	for i := range s.Power {
		fmt.Fprint(&gist, s.Power[i].LastState)
	}
	for i := range s.Apps {
		fmt.Fprint(&gist, s.Apps[i].Serving)
	}
	return Gist(gist.String())
}
