// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan_test

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// switchOnOwed is a host that this incident switched off while it was on, and whose pods are released.
func switchOnOwed() situation {
	s := releasable()
	s.seen.Writers, s.seen.Apps = nil, nil
	j := &s.seen.Journal
	j.Step, j.ProofRecorded, j.PowerBack = evidence.StepResolved, true, evidence.PowerBack{State: evidence.PowerBackOwed}
	j.Proof, j.Attempts[0].PowerBefore = evidence.ProofPowerOff, evidence.PowerOn
	return s
}

// TestSwitchOnConditions checks every condition of docs/reference/names.md#switchon, independently of the engine's code.
func TestSwitchOnConditions(t *testing.T) {
	if _, p := switchOnOwed().decide(); p.LastAction().Kind != plan.SwitchOn || p.LastAction().Target != "m0" {
		t.Fatalf("all conditions are met, but the plan is %v, refused %v", p.Actions, p.Refusals)
	}
	checkProperty(t, func(t *rapid.T, s situation) {
		_, p := s.decide()
		if !hasAction(p, plan.SwitchOn) {
			return
		}
		n, j, back := s.seen.Node, s.seen.Journal, s.seen.Journal.PowerBack
		device := slices.IndexFunc(s.seen.Power, func(d evidence.Power) bool { return d.Method == p.LastAction().Target })
		d := s.seen.Power[max(device, 0)]
		releasable := func(w evidence.Writer) bool { return !s.seen.Undeletable(w) }
		for what, so := range map[string]bool{
			"the journal says to do it":             back.State == evidence.PowerBackOwed || back.State != evidence.PowerBackNone && back.Commands > 0,
			"the host has not had power since":      !back.SeenOn,
			"the last command has had its time":     !back.Underway && (back.Commands == 0 || back.Ago >= 30*time.Second),
			"the profile allows it":                 !s.policy.StayOff,
			"no app is paused or in mode Shadow":    !s.policy.Paused && !s.policy.Shadow,
			"the host is not in maintenance":        !s.seen.Maintenance.Set || s.seen.Maintenance.Left <= 0,
			"the loss is proven":                    j.ProofRecorded,
			"nothing is left that can be released":  s.seen.Listed && !slices.ContainsFunc(s.seen.Unreleased(), releasable),
			"the volumes have had their time":       len(s.seen.Attachments) == 0 || j.StepFor >= 30*time.Second,
			"the Node has Holdfast's taint":         n.FencedTaint,
			"the Node names that machine and boot":  n.Read && !n.Missing && n.UID == "u1" && n.SystemUUID == "m1" && n.BootID == "b1",
			"its device has a fresh reading of Off": device >= 0 && d.CoversHost && d.State == evidence.PowerOff && now.Sub(d.At) <= d.Took+5*time.Second,
			"the device belongs to this machine":    d.Identity == evidence.IdentityMatches && !slices.Contains(j.Distrusted, d.Method),
			"it read On before an Off command that it did not refuse": slices.ContainsFunc(j.Attempts, func(a evidence.Attempt) bool {
				return a.Method == d.Method && a.PowerBefore == evidence.PowerOn && a.State != evidence.AttemptFailed
			}),
		} {
			if !so {
				t.Fatalf("switched on, but this does not hold: %s", what)
			}
		}
	})
}
