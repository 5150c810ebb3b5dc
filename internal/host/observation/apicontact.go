// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// APIContact remembers when the API server last answered a live read of this process.
type APIContact struct {
	clock *monotonic.Clock

	mu   sync.Mutex
	last evidence.Instant
}

// NewAPIContact returns an APIContact that starts as if the API server had just answered.
func NewAPIContact(c *monotonic.Clock) *APIContact { return &APIContact{clock: c, last: c.Instant()} }

// Answered records an answer.
func (a *APIContact) Answered() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.last = a.clock.Instant()
}

// SilentFor returns for how long the API server has not answered.
func (a *APIContact) SilentFor() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.clock.Instant().Sub(a.last)
}
