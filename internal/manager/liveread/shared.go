// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package liveread

import (
	"context"
	"sync"
)

// Shared shares live reads between the reconciles of different hosts. A result goes to all who requested it before
// the API server was asked. So it is as new as a read of their own, and each thing is read only once at a time. Nobody
// may change a result. The zero value is ready to use.
type Shared struct {
	mu    sync.Mutex
	reads map[string]*sharedRead
}

// sharedRead is the state of one repeated read.
type sharedRead struct {
	busy bool
	next *pendingRead // for requests that came during the current read
}

// request returns the result of a read that starts now, or after the one that is under way.
func (s *Shared) request(ctx context.Context, what string, fresh func() any, do func(context.Context, any) error) *pendingRead {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reads == nil {
		s.reads = map[string]*sharedRead{}
	}
	r, known := s.reads[what]
	if !known {
		r = &sharedRead{}
		s.reads[what] = r
	}
	a := &pendingRead{done: make(chan struct{})}
	if r.busy {
		if r.next == nil {
			r.next = a
		}
		return r.next
	}
	r.busy = true
	go s.read(context.WithoutCancel(ctx), r, a, fresh, do)
	return a
}

// read repeats the read until no request is waiting.
func (s *Shared) read(ctx context.Context, r *sharedRead, a *pendingRead, fresh func() any, do func(context.Context, any) error) {
	for a != nil {
		call, done := context.WithTimeout(ctx, Timeout)
		a.object = fresh()
		a.err = do(call, a.object)
		done()
		close(a.done)
		s.mu.Lock()
		a, r.next = r.next, nil
		r.busy = a != nil
		s.mu.Unlock()
	}
}
