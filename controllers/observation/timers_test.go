// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"testing"
	"time"
)

func TestTimersKnownFor(t *testing.T) {
	source, clock := newFakeClock()
	timers := NewTimers(clock)
	source.Step(time.Hour)
	if d := timers.KnownFor("off-1/Intended"); d != 0 {
		t.Errorf("known for %s at the first call, want 0s", d)
	}
	source.Step(time.Second)
	if d := timers.KnownFor("off-1/Intended"); d != time.Second {
		t.Errorf("known for %s, want 1s", d)
	}
	if d := timers.KnownFor("off-1/Accepted"); d != 0 {
		t.Errorf("another key is known for %s, want 0s", d)
	}
}
