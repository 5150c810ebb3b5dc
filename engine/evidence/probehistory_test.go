// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import (
	"testing"
	"time"
)

func TestWasReachable(t *testing.T) {
	const now = Instant(time.Hour)
	ago := func(d time.Duration) Instant { return now - Instant(d) }
	reported := func(d time.Duration) Lease { return Lease{Read: true, At: now, Age: d, Moved: true} }
	silent := func(last, since time.Duration) ProbeHistory {
		return ProbeHistory{HasAnswer: true, LastAnswer: ago(last), Failing: true, FailingSince: ago(since)}
	}
	for name, c := range map[string]struct {
		history ProbeHistory
		lease   Lease
		want    bool
	}{
		"never probed":                           {ProbeHistory{}, reported(time.Second), false},
		"never answered":                         {ProbeHistory{Failing: true, FailingSince: ago(time.Minute)}, reported(time.Second), false},
		"answers":                                {ProbeHistory{HasAnswer: true, LastAnswer: ago(time.Second)}, reported(5 * time.Second), true},
		"silent since the last report":           {silent(20*time.Second, 10*time.Second), reported(15 * time.Second), true},
		"silent just before the last report":     {silent(20*time.Second, 17*time.Second), reported(15 * time.Second), true},
		"silent well before the last report":     {silent(30*time.Second, 20*time.Second), reported(15 * time.Second), false},
		"no longer probed, and reports continue": {ProbeHistory{HasAnswer: true, LastAnswer: ago(10 * time.Minute)}, reported(time.Second), false},
		"silent, and no report was seen":         {silent(30*time.Second, 20*time.Second), Lease{Read: true, At: now, Age: 10 * time.Second}, true},
		"recorded by an earlier process":         {ProbeHistory{Recorded: true, Failing: true, FailingSince: ago(20 * time.Second)}, Lease{Read: true, At: now, Age: 20 * time.Second}, true},
		"recorded by an earlier process, silent while the kubelet reports": {ProbeHistory{Recorded: true, Failing: true, FailingSince: ago(20 * time.Second)}, reported(10 * time.Second), false},
	} {
		if got := (&Snapshot{At: now, Lease: c.lease}).WasReachable(c.history); got != c.want {
			t.Errorf("%s: reachable %v, want %v", name, got, c.want)
		}
	}
}

// TestProbeHistoryAnyOrder: several probes may be under way at the same time.
func TestProbeHistoryAnyOrder(t *testing.T) {
	var c ProbeHistory
	for _, check := range []struct {
		answered bool
		sent     Instant
	}{{true, 10}, {false, 9}, {false, 30}, {true, 20}, {false, 40}} {
		c.AddProbe(check.answered, check.sent)
	}
	if want := (ProbeHistory{HasAnswer: true, LastAnswer: 20, Failing: true, FailingSince: 30}); c != want {
		t.Errorf("got %+v, want %+v", c, want)
	}
}
