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

// TestMaxReadingAge checks how often devices are read: some stop answering when they are asked often.
func TestMaxReadingAge(t *testing.T) {
	resolved := releasable()
	resolved.seen.Writers, resolved.seen.Journal.Step, resolved.seen.Journal.ProofRecorded = nil, evidence.StepResolved, true
	resolved.seen.Journal.Proof, resolved.seen.Journal.ProvenSince = evidence.ProofPowerOff, ago(10*time.Second)
	renewing := resolved // since its last reading, which begins a new run of Off
	renewing.seen.Lease = evidence.Lease{Read: true, At: now, Duration: 40 * time.Second, Age: time.Second, Moved: true, NotBefore: ago(2 * time.Second)}
	renewing.seen.Power = slices.Clone(resolved.seen.Power)
	renewing.seen.Power[0].OffSince = now
	unconfirmed := fenceable()
	unconfirmed.seen.Port.HasAnswer, unconfirmed.seen.Port.LastAnswer = true, ago(5*time.Second)
	awaited, gone := fenceable(), fenceable()
	awaited.seen.Journal.Attempts = []evidence.Attempt{{ID: "a0", Method: "m0", State: evidence.AttemptAccepted, CallEnded: true}}
	gone.seen.Journal.Attempts = []evidence.Attempt{{ID: "a0", Method: "m0", State: evidence.AttemptAccepted, CallEnded: true, EffectOverdue: true}}
	gone.seen.Power[0].State = evidence.PowerUnread
	for what, c := range map[string]struct {
		s    situation
		want time.Duration
	}{
		"a held host":                              {repairable(), 30 * time.Second},
		"a host whose successors serve":            {resolved, 30 * time.Second},
		"a lost host that renews its lease":        {renewing, 5 * time.Second},
		"a suspected host":                         {unconfirmed, 5 * time.Second},
		"a host to be commanded off":               {fenceable(), 0},
		"a host commanded off that still reads On": {awaited, 0},
		"a host whose device no longer answers":    {gone, 5 * time.Second},
		"a host to be released":                    {releasable(), 0},
		"a host whose name another machine has":    {replaced(), 0},
	} {
		if got := plan.MaxReadingAge(c.s.seen, c.s.policy, c.s.budget); got != c.want {
			t.Errorf("%s: readings may be %s old, want %s", what, got, c.want)
		}
	}
}

// TestMaxReadingAgeBeforeAction checks that every action that rests on a device asks for new readings first.
func TestMaxReadingAgeBeforeAction(t *testing.T) {
	checkProperty(t, func(t *rapid.T, s situation) {
		for i := range s.seen.Power {
			s.seen.Power[i].At, s.seen.Power[i].Took = now, 0
		}
		if _, p := s.decide(); hasAction(p, plan.SwitchOff, plan.Taint, plan.TaintOutOfService, plan.DeletePod, plan.RecordProof) && plan.MaxReadingAge(s.seen, s.policy, s.budget) != 0 {
			t.Fatalf("actions on old readings: %v", p.Actions)
		}
	})
}
