// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/test/model/reconcilers"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
)

// failReadings lets those readings of the device fail that the function picks by their number.
func (w *run) failReadings(fails func(n int) bool) {
	readings := 0
	w.Device("ipmi").OnRead = func(truth evidence.PowerState) evidence.PowerState {
		if readings++; fails(readings) {
			return evidence.PowerUnread
		}
		return truth
	}
}

const behindFirewall = "device ipmi; firewall rejects for dead hosts"

func TestDeadNodeFailsOverAlthoughOneReadingInFiveFails(t *testing.T) {
	t.Parallel()
	for first := range 5 {
		inBubble(t, fmt.Sprint(first), func(t *testing.T) {
			w := after(t, behindFirewall)
			w.failReadings(func(n int) bool { return n%5 == first })
			if w.tell(t, "host loses power; 3m"); !w.Serves("shop/db-0") {
				t.Errorf("the pod is down, and the verdict is %s", w.Last.Found.Class)
			}
		})
	}
}

func TestDeviceThatReadsOffTooRarelyBlocksTheIncident(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := after(t, behindFirewall)
		w.failReadings(func(n int) bool { return n%4 != 0 })
		w.tell(t, "host loses power; 5m")
		w.Watch(5*time.Minute, func(at time.Duration, r scenario.Round) bool {
			if r.Advice().Blocked == "" {
				t.Fatalf("after %s the verdict is %s, and nobody is asked", 5*time.Minute+at, r.Found.Class)
			}
			return false
		})
	})
}

// TestBootBetweenTwoReadingsOfOff switches the node on at each moment of a run of Off with gaps. It is cut off from the API server,
// so that its pod starts unseen, and it may lose its power again before the next reading.
func TestBootBetweenTwoReadingsOfOff(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for _, then := range []string{"1s", "8s; host loses power"} {
			for at := time.Second; at < 70*time.Second; at += 2 * time.Second {
				w := newRun(reconcilers.Start(t.Context()), "b1")
				w.tell(t, "app db-0; "+behindFirewall+"; host needs 3s to boot; 1m")
				w.failReadings(func(n int) bool { return n%2 == 0 })
				w.tell(t, "host loses the API; host loses power; "+at.String()+"; host reboots; "+then+"; 2m; host reaches the API; 3m")
				if len(w.Violations) > 0 {
					t.Errorf("a boot at %s, and then %s: %v", at, then, w.Violations)
				}
			}
		}
	})
}
