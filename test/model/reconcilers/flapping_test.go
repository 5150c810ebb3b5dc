// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package reconcilers

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestFlappingNodeDoesNotFloodTheEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, api := newStory(t)
		s.setUp("3 more apps; device ipmi")
		flap := func(lasts time.Duration) (events int) {
			clear(api().requests)
			s.say("kubelet dies")
			s.await("the incident", time.Minute, func() bool { return s.Journal.Open() })
			s.run(lasts)
			s.say("kubelet returns")
			s.await("its end", time.Minute, func() bool { return !s.Journal.Open() })
			s.run(10 * time.Second)
			return api().requests["create Event"]
		}
		first := flap(5 * time.Second)
		flap(5 * time.Second)
		for range 3 {
			events := flap(5 * time.Second)
			s.check(events == 1, fmt.Sprintf("a repeated flap causes %d Events, and the first one %d", events, first))
		}
		s.check(flap(3*time.Minute) > 1, "nobody is told of the end of a longer failure")
		s.run(11 * time.Minute)
		s.check(flap(5*time.Second) == first, "a failure after a quiet time is not told in full")
	})
}
