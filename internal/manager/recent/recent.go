// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package recent keeps expensive answers for a short time.
package recent

import (
	"maps"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// Answers has answers that are too expensive to ask for in every reconcile. The zero value is ready to use.
type Answers[T any] struct {
	mu  sync.Mutex
	all map[string]answer[T]
}

type answer[T any] struct {
	// value asks at its first call, and makes the others wait for that.
	value func() T
	at    evidence.Instant
}

// Forget drops an answer, so that the next Get asks again.
func (r *Answers[T]) Forget(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.all, key)
}

// Get returns an answer that was asked for less than maxAge ago, or asks for a new one. The caller must not change it.
func (r *Answers[T]) Get(key string, now evidence.Instant, maxAge time.Duration, ask func() T) T {
	old := func(_ string, a answer[T]) bool { return now.Sub(a.at) >= maxAge }
	r.mu.Lock()
	a, known := r.all[key]
	if !known || old(key, a) {
		if r.all == nil {
			r.all = map[string]answer[T]{}
		}
		maps.DeleteFunc(r.all, old)
		a = answer[T]{sync.OnceValue(ask), now}
		r.all[key] = a
	}
	r.mu.Unlock()
	return a.value()
}
