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
		got := Neighbourly(scenario.Direct, seed.Value(), number)
		if got.Noted != "" {
			t.Log(got.Noted)
		}
		if got.Broken != "" {
			t.Errorf("%s\n\nThe whole sequence %d:\n%s", got.Broken, number, got.Story)
			if reported++; reported == maxReported {
				return
			}
		}
	}
}
