// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hypervisor

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
)

func TestOnlyARecentObservationOfTheHostsVMCounts(t *testing.T) {
	const ours, other = "00112233-4455-4677-8899-aabbccddeeff", "6f1f3a52-d7c2-4c0e-9d1b-b0a1c2d3e4f5"
	for name, c := range map[string]struct {
		platform, uuid string
		age            time.Duration
		counts         bool
	}{
		"half an hour ago":    {"a:443", ours, 30 * time.Minute, true},
		"two hours ago":       {"a:443", ours, 2 * time.Hour, false},
		"with another UUID":   {"a:443", other, 0, false},
		"on another platform": {"b:443", ours, 0, false},
	} {
		var m Memory
		m.Note(Key{c.platform, ours}, Observation{VM{ID: "100", UUID: c.uuid, Power: fencing.PowerOn}, time.Now().Add(-c.age)}, true)
		if _, counts := m.Last(Key{"a:443", ours}); counts != c.counts {
			t.Errorf("a VM that was read %s counts: %v", name, counts)
		}
	}
}
