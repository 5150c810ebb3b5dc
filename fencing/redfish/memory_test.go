// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package redfish

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// TestRemovedHostsAreForgotten replaces a machine every hour.
func TestRemovedHostsAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, kept := New(), 0
		for machine := range 100 {
			time.Sleep(time.Hour)
			d.keep(memoryKey{"bmc", fmt.Sprint(machine)}, memory{})
		}
		d.memories.Range(func(any, any) bool { kept++; return true })
		if want := int(memoryLasts/time.Hour) + 1; kept != want {
			t.Errorf("%d hosts are remembered, want %d", kept, want)
		}
	})
}
