// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"maps"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// forgetTimerAfter is how long after its last use a key of Timers is forgotten. While an incident is open, its keys are
// used every few seconds.
const forgetTimerAfter = time.Hour

// Timers remembers when this process first saw something, by a key.
type Timers struct {
	clock *Clock

	mu        sync.Mutex
	firstSeen map[string]*firstUse
	prunedAt  evidence.Instant
}

// firstUse is when a key was first used, and when last.
type firstUse struct{ at, used evidence.Instant }

// NewTimers returns timers of which none runs.
func NewTimers(c *Clock) *Timers { return &Timers{clock: c, firstSeen: map[string]*firstUse{}} }

// prune forgets what was not used for a long time. t.mu must be held.
func (t *Timers) prune(now evidence.Instant) {
	if now.Sub(t.prunedAt) >= forgetTimerAfter {
		t.prunedAt = now
		maps.DeleteFunc(t.firstSeen, func(_ string, s *firstUse) bool { return now.Sub(s.used) >= forgetTimerAfter })
	}
}

// KnownFor returns how long ago FirstSeen was first called for the key.
func (t *Timers) KnownFor(key string) time.Duration {
	first := t.FirstSeen(key)
	return t.clock.Instant().Sub(first)
}

// FirstSeen returns when it was first called for the key: now, at the first call.
func (t *Timers) FirstSeen(key string) evidence.Instant {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.clock.Instant()
	t.prune(now)
	s, ok := t.firstSeen[key]
	if !ok {
		s = &firstUse{at: now}
		t.firstSeen[key] = s
	}
	s.used = now
	return s.at
}

// SetFirstSeen sets what FirstSeen returns for the key, unless that is earlier already.
func (t *Timers) SetFirstSeen(key string, at evidence.Instant) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s, ok := t.firstSeen[key]; !ok || at < s.at {
		t.firstSeen[key] = &firstUse{at: at, used: t.clock.Instant()}
	}
}

// Forget makes the next call of FirstSeen start anew.
func (t *Timers) Forget(key string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.firstSeen, key)
}
