// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"testing"

	"github.com/holdfast-dev/holdfast/test/model/reconcilers"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
	"github.com/holdfast-dev/holdfast/test/seed"
)

// TestOddNeighbourCostsNothing is the third property: beside a tenant whose objects are odd or whose writes fail, every other app
// ends as it does without that tenant, at most 30 s later.
func TestOddNeighbourCostsNothing(t *testing.T) {
	t.Parallel()
	reported := 0
	for number := range sequenceCount() / 20 {
		var broken, noted string
		reconcilers.Play(t, func(start scenario.Start) { broken, noted = neighbourly(start, seed.Value(), number) })
		if noted != "" {
			t.Log(noted)
		}
		if broken != "" {
			t.Errorf("sequence %d: %s", number, broken)
			if reported++; reported == maxReported {
				return
			}
		}
	}
}
