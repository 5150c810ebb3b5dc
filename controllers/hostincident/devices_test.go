// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/controllers/observation"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// TestTaintAgeNeedsLiveReads checks that the taint's age counts only live reads of one Node in one boot.
func TestTaintAgeNeedsLiveReads(t *testing.T) {
	source := clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0))
	clock := observation.NewClock(source)
	r := &Reconciler{Clock: clock, Timers: observation.NewTimers(clock)}
	since := func(how readMode, uid, boot string, fenced bool) time.Duration {
		source.Step(time.Second)
		w := &hostState{}
		w.snapshot.Node = evidence.Node{Read: true, UID: uid, BootID: boot, FencedTaint: fenced}
		r.gatherTaintAge(w, how)
		return time.Duration(w.snapshot.Node.FencedTaintSince)
	}
	for i, c := range []struct {
		what      string
		how       readMode
		uid, boot string
		fenced    bool
		want      time.Duration
	}{
		{"the cache has the taint", fromCache, "u1", "b1", true, 1 * time.Second},
		{"a live read has the taint", live, "u1", "b1", true, 2 * time.Second},
		{"the next live read has it too", live, "u1", "b1", true, 2 * time.Second},
		{"a live read has no taint", live, "u1", "b1", false, 0},
		{"the taint is back", live, "u1", "b1", true, 5 * time.Second},
		{"in the next boot", live, "u1", "b2", true, 6 * time.Second},
		{"on another Node of the same name", live, "u2", "b2", true, 7 * time.Second},
	} {
		if got := since(c.how, c.uid, c.boot, c.fenced); got != c.want {
			t.Errorf("read %d, %s: the taint is known since %s, want %s", i+1, c.what, got, c.want)
		}
	}
}
