// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"time"

	"github.com/holdfast-dev/holdfast/test/model/world"
)

// copyEvents make further pods with an application's program, and change what they are copies of.
var copyEvents = []string{"app db-0 is scaled up", "app db-0 is copied for debugging", "app db-0 is rolled out with other arguments", "copies are deleted"}

// copySequence is an everyday sequence in which somebody scales the application or copies its pod, before a fault or in its midst.
func copySequence(seed, number uint64) sequence {
	r := seeded(^seed, number)
	s := everydaySequence(seed, number)
	s.add(s.anyMoment(r), 0, chooseOne(r, "app db-0 is scaled up", "app db-0 is copied for debugging")...)
	for range r.IntN(3) {
		s.add(max(world.WarmUp, s.anyMoment(r))+time.Second, 0, chooseOne(r, copyEvents...)...)
	}
	return s
}
