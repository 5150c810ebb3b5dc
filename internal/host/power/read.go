// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"errors"
	"fmt"
	"time"

	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/engine/drill"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/fencing"
)

// After a device has refused its credentials, it is left alone for these times, so that it does not lock the account.
// A change of the Secret or the profile ends the wait.
const (
	deniedPause       = 15 * time.Minute
	deniedPauseUrgent = 2 * time.Minute
)

// Last returns the device's last reading without asking the device.
func (d *Devices) Last(dev Device) evidence.Power {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.record(dev)
	if last, has := r.lastAnswer(dev); has {
		return r.evidence(dev, &last)
	}
	return r.evidence(dev, nil)
}

// Read returns a new reading of the device, or the last one while that may be used instead. It does not wait for a slow
// device: OnAnswer is called when the reading is there.
func (d *Devices) Read(ctx context.Context, dev Device, q memory.Query) evidence.Power {
	asked := d.Clock.Instant()
	if dev.Err != nil {
		out := d.Last(dev)
		out.At = asked
		return out
	}
	timer := d.Clock.NewTimer(q.Wait)
	defer timer.Stop()
	for {
		reading, ends := d.tryRead(ctx, dev, q, asked)
		if ends == nil {
			return reading
		}
		select {
		case <-ends:
			continue
		case <-timer.C():
		case <-ctx.Done():
		}
		d.mu.Lock()
		reading = d.fallbackReading(dev, q)
		d.mu.Unlock()
		return reading
	}
}

// tryRead returns a reading that is new enough, or the last one if the device is too slow to wait for. Otherwise it
// returns a channel that is closed when the open session ends.
func (d *Devices) tryRead(ctx context.Context, dev Device, q memory.Query, asked evidence.Instant) (evidence.Power, <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := d.Clock.Instant()
	l, r := d.lineOf(dev)
	l.Asked(now)
	r.readings.Queried(q)
	r.queriedUntil = now + evidence.Instant(q.Patience(asksAgainWithin))
	if q.MaxAge <= plan.MaxAgeSuspected {
		d.claimShared(dev, q.Patience(asksAgainWithin), 0)
	}
	last, has := r.lastAnswer(dev)
	slow, reading := l.Slow(now, q.Wait), r.evidence(dev, &last)
	switch {
	case has && last.urgent && l.Suffices(reading, q, asked, now),
		has && last.denied(now, deniedPauseUrgent):
		return reading, nil
	case l.reads == dev.key():
		delete(d.routine, l) // if the reading under way is a routine one, it is the incident's now
	case l.open != nil || l.waiting > 0 || l.PauseLeft(now) > 0:
		l.wantedUntil = r.queriedUntil
	case d.ctx == nil:
		l.openToRead(dev)
		d.mu.Unlock()
		last = d.readAndEnd(ctx, l, dev)
		d.mu.Lock()
		return r.evidence(dev, &last), nil
	case d.ctx.Err() == nil:
		background := logf.IntoContext(d.ctx, logf.FromContext(ctx))
		l.openToRead(dev)
		d.running.Go(func() { d.readAndEnd(background, l, dev) })
	}
	if l.open != nil && !slow {
		return evidence.Power{}, l.open
	}
	return d.fallbackReading(dev, q), nil
}

// openToRead opens the session of an incident's reading. Devices.mu must be held.
func (l *line) openToRead(dev Device) {
	l.open, l.reads, l.wantedUntil = make(chan struct{}), dev.key(), 0
}

// denied reports whether the device has refused its credentials within the given time.
func (a answer) denied(now evidence.Instant, within time.Duration) bool {
	return errors.Is(a.err, fencing.ErrDenied) && now.Sub(a.at) < within
}

// fallbackReading returns the last reading, while no newer one could have been had, or else one that is unread. d.mu must
// be held.
func (d *Devices) fallbackReading(dev Device, q memory.Query) evidence.Power {
	now := d.Clock.Instant()
	l, r := d.lineOf(dev)
	l.callerGaveUp = l.callerGaveUp || l.open != nil
	last, has := r.lastAnswer(dev)
	reading := r.evidence(dev, &last)
	if has = has && last.urgent; has && l.StandsIn(reading, q, now) {
		return reading
	}
	out := r.evidence(dev, nil)
	out.At, out.UnreadReason, out.Awaited = now, "it has not answered yet", !has || reading.State != evidence.PowerUnread
	out.BeingRead = out.Awaited && l.open != nil
	return out
}

// readAndEnd reads the device in a session that is open, and ends the session.
func (d *Devices) readAndEnd(ctx context.Context, l *line, dev Device) answer {
	a := d.ask(ctx, dev, true)
	d.endSession(l, dev.target.Node, a.at, a.err != nil)
	return a
}

// ask reads the device and stores the answer, unless an incident has interrupted the reading. The caller has a session.
func (d *Devices) ask(ctx context.Context, dev Device, urgent bool) (a answer) {
	a = answer{at: d.Clock.Instant(), urgent: urgent}
	defer func() {
		if p := recover(); p != nil {
			a.err = fmt.Errorf("the fence driver panicked: %v", p)
		}
		a.Reading, a.err, a.took = dev.cutReading(a.Reading), dev.cutError(a.err), d.Clock.Instant().Sub(a.at)
		if !isPutOff(ctx) {
			d.store(dev, a)
		}
	}()
	call, cancel := context.WithTimeout(ctx, dev.Timeout)
	defer cancel()
	a.Reading, a.err = dev.driver.Observe(call, dev.target)
	d.noteLogin(dev, a.err)
	a.err = dev.explainDenial(a.err)
	if errors.Is(a.err, fencing.ErrNotFound) {
		a.Reading, a.err = d.judgeNotFound(call, dev, a.err)
	}
	return a
}

// readUnless returns the last answer if that suffices. Otherwise it reads the device in a routine session. The answer's error
// is errPutOff if that has to give way.
func (d *Devices) readUnless(ctx context.Context, dev Device, suffices func(answer) bool) (a answer, isNew bool) {
	needless := func(r *record) (has bool) {
		a, has = r.lastAnswer(dev)
		return has && (suffices(a) || a.denied(d.Clock.Instant(), deniedPause))
	}
	err := d.inRoutineSession(ctx, dev, needless, func(ctx context.Context) bool {
		d.mu.Lock()
		d.lines[dev.Address()].reads = dev.key()
		d.mu.Unlock()
		a, isNew = d.ask(ctx, dev, false), true
		return a.err != nil
	})
	if err != nil {
		return answer{err: err}, false
	}
	return a, isNew
}

// ReadForDrill waits for a reading that is not older than maxAge. While an incident needs the device, that may be the
// incident's.
func (d *Devices) ReadForDrill(ctx context.Context, dev Device, maxAge time.Duration) drill.Reading {
	if dev.Err != nil {
		return drill.Reading{Problem: dev.Err.Error()}
	}
	asked := d.Clock.Instant()
	suffices := func(last answer) bool { return asked.Sub(last.at) < maxAge }
	a, _ := d.readUnless(ctx, dev, suffices)
	for errors.Is(a.err, errPutOff) && d.await(ctx, nil, time.Second) == nil {
		a, _ = d.readUnless(ctx, dev, suffices)
	}
	if a.err != nil {
		return drill.Reading{Problem: a.err.Error(), Foreign: errors.Is(a.err, fencing.ErrIdentity)}
	}
	if err := dev.checkIdentity(a.Identity); err != nil {
		return drill.Reading{Problem: err.Error(), Foreign: errors.Is(err, fencing.ErrIdentity)}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return drill.Reading{State: powerStates[a.Power], Problem: a.Detail, Partly: a.Partly, NamesHost: dev.namesHost(a.Identity), WasOn: d.record(dev).wasOn || dev.wasOn}
}
