// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"maps"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// recentAnswers shares among all apps what was read past the cache.
type recentAnswers[T any] struct {
	mu    sync.Mutex
	byKey map[string]recentAnswer[T]
}

type recentAnswer[T any] struct {
	value T
	err   error
	at    evidence.Instant
}

// answerMaxAge is how long an answer is used. A failure is kept too, so that a missing right costs few requests.
const answerMaxAge = 2 * time.Minute

// get returns a recent answer for the key, or else that of read. The caller must not change it.
func (r *recentAnswers[T]) get(key string, now evidence.Instant, read func() (T, error)) (T, error) {
	old := func(_ string, a recentAnswer[T]) bool { return now.Sub(a.at) >= answerMaxAge }
	r.mu.Lock()
	a, known := r.byKey[key]
	r.mu.Unlock()
	if known && !old(key, a) {
		return a.value, a.err
	}
	a.at = now
	a.value, a.err = read()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byKey == nil {
		r.byKey = map[string]recentAnswer[T]{}
	}
	maps.DeleteFunc(r.byKey, old)
	r.byKey[key] = a
	return a.value, a.err
}
