// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package monotonic has the clock of the process, which gives the instants of all evidence.
package monotonic

import (
	"time"

	"k8s.io/utils/clock"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// Clock counts from the start of this process. The zero value cannot be used; see NewClock.
type Clock struct {
	clock.WithTicker
	start time.Time
}

// NewClock starts counting now. The time source must be monotonic, as the real clock of package time is.
func NewClock(source clock.WithTicker) *Clock {
	return &Clock{WithTicker: source, start: source.Now()}
}

// Instant returns the present instant.
func (c *Clock) Instant() evidence.Instant { return evidence.Instant(c.Since(c.start)) }

// Wall converts an instant into the time of day, for people.
func (c *Clock) Wall(i evidence.Instant) time.Time { return c.start.Add(time.Duration(i)) }
