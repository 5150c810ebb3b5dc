// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"slices"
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
	proofNear := (len(s.Attestations) > 0 || s.Machine.Gone.By != "") && !j.ProofRecorded || d.Found.WatchdogProofAt != 0
	appsAreDue := j.Step == evidence.StepReleasing && len(s.RestorePoints) > 0 || j.Step == evidence.StepRecovering && !s.Vacated()
	settled := j.Open() && s.SameBoot() && j.StepFor >= RestsAfter
	somethingIsDue := commandPending || proofNear || appsAreDue
	goesOn := d.awaitsReading() || d.awaitsReset() || d.Plan.RefusedBy(CheckConfirmAfter)
	if awaitsRunOfOff(d.Found.Class, s.Power) {
		return false
	}
	return settled && idle && !somethingIsDue && !goesOn
}

// awaitsReading reports whether nothing speaks against the fence or the release, so that only a device's answer is missing. A slow
// device's answer would be too old by the time that a rest has ended.
func (d *Decision) awaitsReading() bool {
	steps := []evidence.IncidentStep{evidence.StepConfirmed, evidence.StepFencing, evidence.StepReleasing}
	_, refused := d.Plan.RefusalOf(IntentFence, IntentRelease)
	return slices.Contains(steps, d.Seen.Journal.Step) && !refused && d.Plan.Obstacle.Kind == NoObstacle
}

// awaitsReset reports whether the host's agent has fallen silent, and its watchdog's reset is not certain yet. The proof may then
// move some pods, even if others stay and WatchdogProofAt is zero.
func (d *Decision) awaitsReset() bool {
	silentFor := d.Seen.AgentLease.UnchangedFor()
	return !d.Seen.Journal.ProofRecorded && silentFor >= RestsAfter && silentFor < d.Seen.AgentLease.ResetCertainAfter()
}

// Gist is what a decision that only waits rests on, and what it concludes.
type Gist string

// Gist returns that of the decision.
func (d *Decision) Gist() Gist {
	s := &d.Seen
	facts := fmt.Append(nil, d.Found.Class, len(s.Writers), s.Services, s.Lease.RenewalSeen(), s.AgentLease.NotAfter)
	for i := range s.Power {
		facts = fmt.Append(facts, s.Power[i].LastState)
	}
	for i := range s.Apps {
		facts = fmt.Append(facts, s.Apps[i].Serving)
	}
	facts = fmt.Append(facts, d.Plan.Obstacle.Kind)
	for _, r := range d.Plan.Refusals {
		facts = fmt.Append(facts, r.What, r.Target, r.By)
	}
	return Gist(facts)
}

// StillWaits reports whether the decision only waits, and for the same reasons as before.
func (d *Decision) StillWaits(before Gist) bool { return d.OnlyWaits() && d.Gist() == before }
