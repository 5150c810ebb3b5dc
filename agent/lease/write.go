// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package lease

import (
	"context"
	"errors"
	"slices"
	"time"
)

const (
	// patience is how long a write may hold up the next one, which may find a better connection.
	patience = time.Second
	// writeTimeout ends a write. It leaves room above the 5 s that a slow API server may take.
	writeTimeout = 7 * time.Second
)

var errNoAnswer = errors.New("the API server has not answered within " + patience.String())

// request is one write.
type request struct {
	Renewal
	cancel func()
	// outdated is true once a later renewal is taken, or the state of the shutdown has changed.
	outdated bool
	err      error
}

// write sends a renewal, and reports whether it or an earlier one is taken within patience. If not, it stays open: were it
// cancelled, a slow API server would take no write at all, and every host with a watchdog would reset itself.
func (k *renewer) write(ctx context.Context, w Renewal) (taken bool) {
	k.lastTried, w.BootID, w.Shutdown = k.Clock.Now(), k.BootID, k.shutdown
	ended := func(bool) {}
	if k.hurried = false; k.hasHeartbeat() {
		w.ResetWithin, ended = k.Heartbeat.Begin()
	}
	call, cancel := context.WithTimeout(ctx, writeTimeout)
	sent := &request{Renewal: w, cancel: cancel}
	k.open = append(k.open, sent)
	go func() {
		defer cancel()
		sent.err = k.Write(call, w)
		ended(sent.err == nil)
		k.answers <- sent
	}()
	for over := time.After(patience); ; {
		select {
		case r := <-k.answers:
			if taken = k.noteAnswer(ctx, r) || taken; r == sent {
				return taken
			}
		case <-over:
			if !taken {
				k.noteFailure(ctx, errNoAnswer)
			}
			return taken
		}
	}
}

// noteAnswer reports whether a write is taken, and is the latest that is.
func (k *renewer) noteAnswer(ctx context.Context, r *request) bool {
	i := slices.Index(k.open, r)
	k.open = slices.Delete(k.open, i, i+1)
	if r.outdated {
		return false
	}
	if r.err != nil {
		k.noteFailure(ctx, r.err)
		return false
	}
	outdate(k.open[:i])
	k.failed, k.lastWritten, k.lastRenewal = false, r.At, r.Renewal
	if k.unwritten != nil {
		close(k.unwritten)
		k.unwritten = nil
	}
	return true
}

func (k *renewer) noteFailure(ctx context.Context, err error) {
	if ctx.Err() == nil && !k.failed {
		k.Log.Error(err, "Cannot write the agent's Lease; it is tried again. The Lease matters only if the agent is cut off from all others")
	}
	k.failed = true
}

// outdate cancels writes, so that they do not replace what a later one says.
func outdate(all []*request) {
	for _, r := range all {
		r.outdated = true
		r.cancel()
	}
}

// awaitOpen returns when no write is left that could still count as a contact.
func (k *renewer) awaitOpen(ctx context.Context) {
	for len(k.open) > 0 {
		k.noteAnswer(ctx, <-k.answers)
	}
}
