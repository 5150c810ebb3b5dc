// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package selffence

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"

	"github.com/holdfast-dev/holdfast/agent/gossip"
	"github.com/holdfast-dev/holdfast/agent/lease"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// TestEngineWaitsForEveryWriteOfAnIsolatedAgent runs the real agent's renewals for longer than it keeps its first interval. None may come
// after the engine has taken it for overdue, even if its request takes half a second longer than the last.
func TestEngineWaitsForEveryWriteOfAnIsolatedAgent(t *testing.T) {
	for _, others := range []int{2, 450, 4999} {
		t.Run(fmt.Sprint(others+1, " agents"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, stop := context.WithTimeout(t.Context(), 3*time.Minute)
				defer stop()
				cutOff := gossip.Reachability{Others: others, LastAnswer: time.Now()}
				var last lease.Renewal
				lease.Run(ctx, lease.Config{Clock: clock.RealClock{}, Reachability: func() gossip.Reachability { return cutOff },
					Write: func(_ context.Context, next lease.Renewal) error {
						seen := evidence.AgentLease{Interval: last.Interval, Age: next.At.Sub(last.At) + time.Second/2}
						if !last.At.IsZero() && seen.NextDueIn(0) == 0 {
							t.Errorf("a write follows %s after one that has announced %s", next.At.Sub(last.At), last.Interval)
						}
						last = next
						return nil
					}})
				if last.Interval <= time.Second {
					t.Errorf("the agent has not slowed down, and its last write is %+v", last)
				}
			})
		})
	}
}
