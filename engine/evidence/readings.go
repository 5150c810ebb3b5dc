// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import "time"

// FreshFor is how long after its end a reading of a fence device may be acted on. How long the reading took does not
// matter.
const FreshFor = 5 * time.Second

// Ended is when the reading was complete.
func (p Power) Ended() Instant { return p.At + Instant(p.Took) }

// Fresh reports whether the reading may be acted on now.
func (p Power) Fresh(now Instant) bool { return now.Sub(p.Ended()) <= FreshFor }

// ReadingValidFrom is the instant from which a new reading of the method can count as proof: after Holdfast's taint was
// seen on the Node, and after the device was known to have accepted the Off command.
func (s *Snapshot) ReadingValidFrom(method string) Instant {
	from := Instant(0)
	if s.Node.FencedTaint {
		from = s.Node.FencedTaintSince
	}
	for _, a := range s.Journal.Attempts {
		if a.Method == method && (a.Unsettled() || a.Accepted()) {
			from = max(from, a.StateSince)
		}
	}
	return from
}

// PowerOf returns the state that a method reads.
func (s *Snapshot) PowerOf(method string) PowerState {
	for _, p := range s.Power {
		if p.Method == method {
			return p.State
		}
	}
	return PowerUnread
}
