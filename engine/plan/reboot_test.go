// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan_test

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// TestFenceWaitsForAnnouncedReboot checks that a host that announced its shutdown in this boot is not fenced for
// AwaitReboot, unless its device reads Off for longer than a reboot takes, or a person attests its loss.
// An announcement only holds back a first Off
// command. It does not protect a boot that was declared lost and shows life.
func TestFenceWaitsForAnnouncedReboot(t *testing.T) {
	spared, over := 0, 0
	checkProperty(t, func(t *rapid.T, s situation) {
		if oneIn(t, 20, "only the shutdown") {
			s = fenceable()
			s.seen.Journal.Shutdown, s.policy.AwaitReboot = evidence.Shutdown{Announced: true, Ago: span(t, "announced")}, time.Minute
		}
		found, p := s.decide()
		n, j, a := s.seen.Node, s.seen.Journal, s.seen.AgentLease
		without := s
		without.seen.Node.ShuttingDown, without.seen.Journal.Shutdown, without.seen.AgentLease.ShuttingDown = false, evidence.Shutdown{}, false
		_, pWithout := without.decide()
		ofAgent := s.seen.AgentReports.Enabled && a.BootID == "b1"
		said := n.ShuttingDown && n.Ready != evidence.ReadyTrue || ofAgent && a.ShuttingDown
		before := j.Shutdown.Announced && n.Ready != evidence.ReadyTrue && !(ofAgent && a.ShutdownCanceled)
		announced := (said || before) && (!n.Read || n.Missing || n.BootID == "" || n.BootID == "b1")
		inTime := s.policy.AwaitReboot > 0 && (!j.Shutdown.Announced || j.Shutdown.Ago < s.policy.AwaitReboot)
		off := slices.ContainsFunc(s.seen.Power, func(d evidence.Power) bool {
			return d.State.OffOrGone() && d.CoversHost && now.Sub(d.OffSince) >= 30*time.Second
		})
		begun := n.FencedTaint || n.OutOfService || j.ProofRecorded || slices.ContainsFunc(j.Attempts, func(a evidence.Attempt) bool {
			return a.State != evidence.AttemptFailed && a.State != evidence.AttemptSuperseded
		})
		switch {
		case !announced || !inTime || found.ProofRefuted:
			over++
			if !reflect.DeepEqual(p.Actions, pWithout.Actions) {
				t.Fatalf("announced %v, in time %v, refuted %v: actions %v become %v", announced, inTime, found.ProofRefuted, pWithout.Actions, p.Actions)
			}
		case hasAction(p, plan.SwitchOff) && !off && !begun && !found.Attested:
			t.Fatalf("%s by %s: fenced during its reboot: %v", found.Class, found.Rule(), p.Actions)
		case hasAction(pWithout, plan.SwitchOff) && !hasAction(p, plan.SwitchOff):
			spared++
		}
	})
	if spared == 0 || over == 0 {
		t.Errorf("%d hosts were spared and %d were not: both must occur for the test to prove anything", spared, over)
	}
}
