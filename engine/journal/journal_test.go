// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

var us = Leader{Self: "us", CallDeadline: 2500 * time.Millisecond}

// at returns a moment after the observer's start.
func at(after time.Duration) Moment {
	return Moment{Instant: evidence.Instant(after), Wall: time.Unix(1_700_000_000, 0).Add(after)}
}

// journalWith reads a stored journal that has only these attempts.
func journalWith(host *memory.Host, attempts ...v1alpha1.Attempt) *Journal {
	return us.Continue(&v1alpha1.HostIncident{Status: v1alpha1.HostIncidentStatus{Attempts: attempts}}, host, 0)
}

func TestStepKeepsItsTimeOnFlappingHost(t *testing.T) {
	j := journalWith(new(memory.Host))
	for i := range 4 * maxPhasesOfStep {
		began := time.Duration(i) * time.Minute
		j.Advance([]evidence.IncidentStep{evidence.StepSuspected, evidence.StepHolding}[i%2], at(began))
		if got := j.StepFor(at(began + time.Second)); got != time.Second {
			t.Fatalf("step %d has lasted %s, want 1s", i+1, got)
		}
	}
	if got := len(j.status.Phases); got != 2*maxPhasesOfStep {
		t.Errorf("the journal has %d phases of two steps", got)
	}
}

// TestProofPartWithoutDeviceCoversHost checks that an attestation and a watchdog cover the host and are journalled as
// such. A device's proof needs the device.
func TestProofPartWithoutDeviceCoversHost(t *testing.T) {
	record := func(part verdict.Part) (v1alpha1.ProofPart, bool) {
		j := journalWith(new(memory.Host))
		proof, complete := j.storedProof(verdict.Proof{Parts: []verdict.Part{part}}, nil, func(string) string { return "m1" }, at(0))
		if !complete {
			return v1alpha1.ProofPart{}, false
		}
		return proof.Parts[0], true
	}
	for _, part := range []verdict.Part{{Method: evidence.MethodSelfFence, Attempt: evidence.MethodSelfFence,
		Strength: evidence.StrengthSelfFenced}, {Method: evidence.MethodAttestation,
		Attempt: "attestation-1", Strength: evidence.StrengthAttested},
		{Method: evidence.MethodMachineRemoved, Attempt: "attestation-1", Strength: evidence.StrengthGone}} {
		got, ok := record(part)
		if !ok || got.Method != part.Method || string(got.Strength) != part.Strength.String() ||
			got.AttemptID != part.Attempt || !slices.Equal(got.Covers, []string{"Host"}) {
			t.Errorf("%s: %+v, %v", part.Method, got, ok)
		}
	}
	if _, ok := record(verdict.Part{Method: evidence.MethodSelfFence, Attempt: "off-1", Strength: evidence.StrengthPowerOff}); ok {
		t.Error("proof by a missing device is accepted because of its method's name")
	}
}
