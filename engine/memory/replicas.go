// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// replicasMaxAge is how long one reading of Longhorn serves the looks at an incident.
const replicasMaxAge = 5 * time.Second

// Replicas has the last reading of Longhorn's objects.
type Replicas struct {
	mu   sync.Mutex
	last *evidence.Replicas
	at   evidence.Instant
}

// Get returns the last reading if it is recent, and otherwise a new one. The look before a command always gets a new one.
func (r *Replicas) Get(now evidence.Instant, unsent Command, read func() evidence.Replicas) evidence.Replicas {
	r.mu.Lock()
	last, age := r.last, now.Sub(r.at)
	r.mu.Unlock()
	if last != nil && age < replicasMaxAge && unsent == "" {
		return *last
	}
	reading := read()
	r.mu.Lock()
	defer r.mu.Unlock()
	if reading.Unread != "" && last != nil {
		reading = reading.WithLastingOf(*last)
	}
	r.last, r.at = &reading, now
	return reading
}
