// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"maps"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// Recent has answers that are too expensive to ask for in every reconcile. The zero value is ready to use.
type Recent[T any] struct {
	mu  sync.Mutex
	all map[string]recentAnswer[T]
}

type recentAnswer[T any] struct {
	value T
	at    evidence.Instant
}

// Get returns an answer that is younger than maxAge, or asks for a new one. The caller must not change it.
func (r *Recent[T]) Get(key string, now evidence.Instant, maxAge time.Duration, ask func() T) T {
	old := func(_ string, a recentAnswer[T]) bool { return now.Sub(a.at) >= maxAge }
	r.mu.Lock()
	a, known := r.all[key]
	r.mu.Unlock()
	if known && !old(key, a) {
		return a.value
	}
	a = recentAnswer[T]{ask(), now}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.all == nil {
		r.all = map[string]recentAnswer[T]{}
	}
	maps.DeleteFunc(r.all, old)
	r.all[key] = a
	return a.value
}
