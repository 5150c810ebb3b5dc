// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"errors"
	"fmt"
	"time"

	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
)

// line has the sessions with one device, of which one is open at a time.
type line struct {
	memory.Sessions
	// open is closed when the open session ends; nil while none is open.
	open chan struct{}
	// reads is the key of the record that the open session reads. It is empty in any other session.
	reads string
	// waiting counts the commands that wait for their session. Every reading starts after them.
	waiting int
	// wantedUntil is in the future while an incident waits for its turn to read. No routine session starts then.
	wantedUntil evidence.Instant
	// callerGaveUp is true when a caller has given up waiting for the open session.
	callerGaveUp bool
}

// Start lets sessions run in the background; before, each runs in its caller's goroutine. It returns when the context has
// ended and no session is open any more, so that none outlives leadership. It implements manager.Runnable.
func (d *Devices) Start(ctx context.Context) error {
	d.mu.Lock()
	d.ctx = ctx
	d.mu.Unlock()
	<-ctx.Done()
	d.mu.Lock()   // a session that starts later sees that the context has ended
	d.mu.Unlock() //nolint:staticcheck // see above
	d.running.Wait()
	return nil
}

// NeedLeaderElection is true: standbys do not query devices.
func (d *Devices) NeedLeaderElection() bool { return true }

// lineOf returns the sessions with a device, and its record. d.mu must be held.
func (d *Devices) lineOf(dev Device) (*line, *record) {
	r := d.record(dev)
	l := d.lines[dev.Address()]
	if l == nil {
		l = &line{}
		d.lines[dev.Address()] = l
	}
	return l, r
}

// Slow reports whether the last session with the device took at least as long as given, or whether the device needs a
// pause between two sessions.
func (d *Devices) Slow(dev Device, than time.Duration) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	l, _ := d.lineOf(dev)
	return l.Slow(d.Clock.Instant(), than)
}

// endSession closes the open session.
func (d *Devices) endSession(l *line, host string, begun evidence.Instant, failed bool) {
	d.mu.Lock()
	now := d.Clock.Instant()
	l.End(begun, now, failed)
	if l.wantedUntil > begun { // the incident keeps its turn however long the session has taken
		l.wantedUntil = max(l.wantedUntil, now+evidence.Instant(memory.SessionPause+asksAgainWithin))
	}
	close(l.open)
	delete(d.routine, l)
	missed := l.callerGaveUp
	l.open, l.reads, l.callerGaveUp = nil, "", false
	d.mu.Unlock()
	if missed && d.OnAnswer != nil {
		d.OnAnswer(host)
	}
}

// openSession opens the session of a command, when no other one is open and the device's pause is over. The caller calls
// end exactly once.
func (d *Devices) openSession(ctx context.Context, dev Device) (end func(failed bool), err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	l, _ := d.lineOf(dev)
	l.waiting++
	d.claimShared(dev, 0, +1)
	defer func() {
		if l.waiting--; err != nil {
			d.claimShared(dev, 0, -1)
		}
	}()
	for {
		now := d.Clock.Instant()
		free, left := l.open, l.PauseLeft(now)
		if free == nil && (left == 0 || d.ctx == nil) {
			l.open = make(chan struct{})
			return func(failed bool) {
				d.mu.Lock()
				d.claimShared(dev, 0, -1)
				d.mu.Unlock()
				d.endSession(l, dev.target.Node, now, failed)
			}, nil
		}
		d.mu.Unlock()
		err := d.await(ctx, free, left)
		d.mu.Lock()
		if err != nil {
			return nil, err
		}
	}
}

// await waits until free is closed, or for the time that is left if it is nil.
func (d *Devices) await(ctx context.Context, free <-chan struct{}, left time.Duration) error {
	var over <-chan time.Time
	if free == nil {
		timer := d.Clock.NewTimer(left)
		defer timer.Stop()
		over = timer.C()
	}
	select {
	case <-free:
	case <-over:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

// errNotLeader is returned for a command that would start after leadership has ended.
var errNotLeader = errors.New("this process does not lead any more")

// Go runs a command to a device in the background, and calls OnAnswer with the host when the command has ended.
func (d *Devices) Go(ctx context.Context, host string, do func(context.Context)) error {
	d.mu.Lock()
	if d.ctx == nil {
		d.mu.Unlock()
		do(ctx)
		return nil
	}
	defer d.mu.Unlock()
	if d.ctx.Err() != nil {
		return errNotLeader
	}
	log := logf.FromContext(ctx)
	background := logf.IntoContext(d.ctx, log)
	d.running.Go(func() {
		defer d.OnAnswer(host)
		defer func() {
			if p := recover(); p != nil {
				log.Error(fmt.Errorf("panic: %v", p), "Command to a fence device panicked; its host is reconciled again", "host", host)
			}
		}()
		do(background)
	})
	return nil
}
