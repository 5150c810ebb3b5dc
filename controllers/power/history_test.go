// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/controllers/observation"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// readDevice observes a reading of the device "bmc", one second after the last one.
func readDevice(step func(time.Duration), clock *observation.Clock, powers *PowerHistory, state evidence.PowerState) evidence.Power {
	step(time.Second)
	p := evidence.Power{State: state, Identity: evidence.IdentityMatches, At: clock.Instant()}
	powers.Observe("bmc", &p, clock.Instant())
	return p
}

func TestPowerHistoryOffSince(t *testing.T) {
	source, clock := newFakeClock()
	powers := NewPowerHistory(clock)
	if p := readDevice(source.Step, clock, powers, evidence.PowerOn); p.HasOff {
		t.Error("On was counted as Off")
	}
	readDevice(source.Step, clock, powers, evidence.PowerOff)
	if p := readDevice(source.Step, clock, powers, evidence.PowerOff); p.OffSince != at(2) || p.LastOff != at(3) || !p.HasOff {
		t.Errorf("off since %v, last %v; want 2s and 3s", p.OffSince, p.LastOff)
	}
}

func TestPowerHistoryIgnoresUnreadableDevice(t *testing.T) {
	source, clock := newFakeClock()
	powers := NewPowerHistory(clock)
	readDevice(source.Step, clock, powers, evidence.PowerOff)
	if p := readDevice(source.Step, clock, powers, evidence.PowerUnread); !p.HasOff || p.LastOff != at(1) {
		t.Errorf("the reading of Off was lost: %+v", p)
	}
	if p := readDevice(source.Step, clock, powers, evidence.PowerOff); p.OffSince != at(1) {
		t.Errorf("off since %v, want 1s", p.OffSince)
	}
}

func TestPowerHistoryOnEndsOffSince(t *testing.T) {
	source, clock := newFakeClock()
	powers := NewPowerHistory(clock)
	readDevice(source.Step, clock, powers, evidence.PowerOff)
	if p := readDevice(source.Step, clock, powers, evidence.PowerOn); !p.HasOff || p.LastOff != at(1) {
		t.Errorf("the earlier reading of Off was lost: %+v", p)
	}
	if p := readDevice(source.Step, clock, powers, evidence.PowerOff); p.OffSince != at(3) {
		t.Errorf("off since %v, want 3s: it was on in between", p.OffSince)
	}
}

// TestPowerHistoryForgetsOldOff: a false Off in an earlier incident of the same boot stops counting once
// the device has not read Off for five minutes.
func TestPowerHistoryForgetsOldOff(t *testing.T) {
	source, clock := newFakeClock()
	powers := NewPowerHistory(clock)
	readDevice(source.Step, clock, powers, evidence.PowerOff)
	source.Step(time.Minute)
	if p := readDevice(source.Step, clock, powers, evidence.PowerOff); p.FirstOff != at(1) {
		t.Errorf("off first at %v, want 1s: the incident is the same", p.FirstOff)
	}
	source.Step(time.Hour)
	if p := readDevice(source.Step, clock, powers, evidence.PowerOff); p.FirstOff != p.OffSince {
		t.Errorf("off first at %v, want %v", p.FirstOff, p.OffSince)
	}
}

func newFakeClock() (*clocktesting.FakeClock, *observation.Clock) {
	source := clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0))
	return source, observation.NewClock(source)
}

func at(seconds float64) evidence.Instant { return evidence.Instant(seconds * float64(time.Second)) }
