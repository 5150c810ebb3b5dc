// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"testing"
	"time"
)

// TestLatenessOfARenewal checks both directions. Too little lateness hides a dead host, and too much takes a firewall for one.
func TestLatenessOfARenewal(t *testing.T) {
	type renewal struct{ written, seen int }
	for name, c := range map[string]struct {
		renewals []renewal
		want     time.Duration
	}{
		"in time":                   {[]renewal{{0, 0}, {10, 10}, {20, 20}}, 0},
		"only the last is seen":     {[]renewal{{0, 0}, {30, 90}}, time.Minute},
		"a watch catches up":        {[]renewal{{0, 0}, {10, 90}, {20, 90}, {30, 90}}, time.Minute},
		"it reaches the present":    {[]renewal{{0, 0}, {10, 30}, {20, 30}, {30, 30}}, 0},
		"a slow clock":              {[]renewal{{0, 0}, {9, 10}, {18, 20}, {27, 30}}, time.Second},
		"a clock that was set back": {[]renewal{{0, 0}, {2, 10}, {12, 20}}, 0},
	} {
		var leases Leases
		for _, r := range c.renewals {
			leases.ObserveRenewal("h", time.Unix(int64(r.written), 0), 0, Read{Asked: second(r.seen)})
		}
		if got := leases.LeaseAt("h", second(100)).SeenLateBy; got != c.want {
			t.Errorf("%s: the last renewal was seen %s late, want %s", name, got, c.want)
		}
	}
}
