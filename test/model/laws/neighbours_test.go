// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"testing"

	"github.com/holdfast-dev/holdfast/engine/scenario"
	"github.com/holdfast-dev/holdfast/test/seed"
)

// TestOddNeighbourCostsNothing is the third property: beside a tenant whose objects are odd or whose writes fail, every other app
// ends as it does without that tenant, at most 30 s later.
func TestOddNeighbourCostsNothing(t *testing.T) {
	reported := 0
	for number := range sequenceCount() / 20 {
		if told, _, broken := Neighbourly(scenario.Direct, seed.Value(), number); broken != "" {
			t.Errorf("sequence %d of seed %d: %s\n\n%s", number, seed.Value(), broken, told)
			if reported++; reported == maxReported {
				return
			}
		}
	}
}
