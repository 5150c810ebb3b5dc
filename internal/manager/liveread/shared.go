// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package liveread

import (
	"context"
	"sync"
	"time"
)

// Shared shares live reads between the reconciles of different hosts. A result goes to all who requested it before
// the API server was asked. So it is as new as a read of their own, and each thing is read only once at a time. Nobody
// may change a result. The zero value is ready to use.
type Shared struct {
	mu    sync.Mutex
	reads map[string]*sharedRead
}

// sharedRead is the state of one repeated read, while it is under way.
type sharedRead struct {
	next *pendingRead // for requests that came during the current read
}

// readFunc reads one thing, and returns it even after an error.
type readFunc func(context.Context) (any, error)

// request returns the result of a read that starts now, or after the one that is under way. Each read may take the time limit.
func (s *Shared) request(ctx context.Context, what string, limit time.Duration, do readFunc) *pendingRead {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reads == nil {
		s.reads = map[string]*sharedRead{}
	}
	a := &pendingRead{done: make(chan struct{}), askers: 1}
	r, busy := s.reads[what]
	switch {
	case !busy:
		s.reads[what] = &sharedRead{}
		go s.read(context.WithoutCancel(ctx), what, a, limit, do)
		return a
	case r.next == nil:
		r.next = a
	default:
		r.next.askers++
	}
	return r.next
}

// read repeats the read until no request is waiting.
func (s *Shared) read(ctx context.Context, what string, a *pendingRead, limit time.Duration, do readFunc) {
	for a != nil {
		call, done := context.WithTimeout(ctx, limit)
		a.object, a.err = do(call)
		done()
		close(a.done)
		a = s.takeNext(what)
	}
}

// takeNext returns the read that has been requested meanwhile, or nil.
func (s *Shared) takeNext(what string) *pendingRead {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.reads[what].next
	s.reads[what].next = nil
	if next == nil {
		delete(s.reads, what)
	}
	return next
}
