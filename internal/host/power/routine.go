// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

// A routine session is one that no incident needs: a profile's check, or a reading for a drill. This file makes such
// sessions give way. An incident waits for at most the one that is already open with its own device.

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/fencing"
)

const (
	// asksAgainWithin is how long after its reading is due an incident has asked for it, if it still wants one.
	asksAgainWithin = 10 * time.Second
	// maxPutOff is how long the incidents of other hosts keep a check from a shared device. An incident may stay open for days.
	maxPutOff = 2 * time.Minute
	// maxHeavyRoutine leaves two of the six fence agents that run at a time to incidents.
	maxHeavyRoutine = 4
)

var errPutOff = errors.New("an incident needs the device")

// sharedDevice is what answers for several hosts at one address, such as a PDU or a hypervisor. It may accept only one
// session, or few requests a second.
type sharedDevice struct {
	// neededUntil is in the future while an incident reads the device often.
	neededUntil evidence.Instant
	// commands counts those that wait or are under way.
	commands int
}

// routineSession is an open session that gives way to incidents.
type routineSession struct {
	dev    Device
	logins []loginKey
	// interrupt is nil if the session is to run to its end.
	interrupt context.CancelCauseFunc
}

// sharedAddresses returns the addresses at which the method's devices answer for other hosts too.
func (d Device) sharedAddresses() (all []string) {
	if d.machine != "" || d.target.Options[fencing.OptionPlug] != "" {
		all = append(all, addressOf(d.target.Address, d.target.Port, ""))
	}
	for _, part := range d.parts {
		all = append(all, part.sharedAddresses()...)
	}
	return all
}

// claimShared keeps routine sessions from the shared devices of a method for a time, and changes their count of commands. It
// interrupts those of other hosts, except at a platform, which has many sessions. d.mu must be held.
func (d *Devices) claimShared(dev Device, lasts time.Duration, commands int) {
	for _, address := range dev.sharedAddresses() {
		s := d.shared[address]
		d.shared[address] = sharedDevice{max(s.neededUntil, d.Clock.Instant()+evidence.Instant(lasts)), s.commands + commands}
		for l, open := range d.routine {
			ofAnother := l != d.lines[dev.Address()] && slices.Contains(open.dev.sharedAddresses(), address)
			if ofAnother && open.interrupt != nil && !open.dev.onPlatform {
				open.interrupt(errPutOff)
			}
		}
	}
}

// givesWay reports whether a routine session must not begin now. One that is overdue waits only for commands, and for the
// incident of its own device. d.mu must be held.
func (d *Devices) givesWay(dev Device, l *line, overdue bool) bool {
	now := d.Clock.Instant()
	return l.waiting > 0 || now < l.wantedUntil || slices.ContainsFunc(dev.sharedAddresses(), func(address string) bool {
		return d.shared[address].commands > 0 || (!overdue && now < d.shared[address].neededUntil)
	})
}

// overdue reports whether a routine session has given way for long enough. So has the first reading in a boot, without which
// a plug or a platform cannot prove that its host is gone.
func (r *record) overdue(dev Device, now evidence.Instant) bool {
	return (r.putOff && now.Sub(r.putOffSince) >= maxPutOff) || (r.fingerprint == "" && !dev.wasOn)
}

// crowd returns the end of a routine session with a heavy device if there is no room for another one, or else nil. d.mu must
// be held.
func (d *Devices) crowd(dev Device) (ends <-chan struct{}) {
	weight := func(of Device) int { return max(1, len(of.parts)) }
	running := weight(dev)
	for l, open := range d.routine {
		if open.dev.driver.Describe().Heavy {
			running, ends = running+weight(open.dev), l.open
		}
	}
	if !dev.driver.Describe().Heavy || running <= maxHeavyRoutine {
		return nil
	}
	return ends
}

// inRoutineSession waits until the device is free, and calls do in a session, unless needless has become true meanwhile. It
// returns errPutOff if an incident needs the device. do's context then ends with that cause. While the credentials are paused,
// it returns their error. needless is called with d.mu held.
func (d *Devices) inRoutineSession(ctx context.Context, dev Device, needless func(*record) bool, do func(context.Context) (failed bool)) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for {
		now := d.Clock.Instant()
		l, r := d.lineOf(dev)
		overdue := r.overdue(dev, now)
		free := (<-chan struct{})(l.open)
		if free == nil {
			free = cmp.Or(d.crowd(dev), d.loginsAhead(dev))
		}
		paused := d.joinPause(dev)
		switch left := l.PauseLeft(now); {
		case needless(r):
			return nil
		case paused != nil:
			return paused
		case d.givesWay(dev, l, overdue):
			return r.notePutOff(now)
		case free == nil && (left == 0 || d.ctx == nil):
			if d.runRoutine(ctx, dev, overdue, do) {
				return r.notePutOff(now)
			}
			r.putOff = false
			return nil
		default:
			d.mu.Unlock()
			err := d.await(ctx, free, left)
			d.mu.Lock()
			if err != nil {
				return err
			}
		}
	}
}

// runRoutine opens a session, calls do, and ends the session. d.mu must be held, and is released meanwhile.
func (d *Devices) runRoutine(ctx context.Context, dev Device, overdue bool, do func(context.Context) (failed bool)) (interrupted bool) {
	l, _ := d.lineOf(dev)
	ctx, interrupt := context.WithCancelCause(ctx)
	defer interrupt(nil)
	l.open, d.routine[l] = make(chan struct{}), routineSession{dev, dev.loginKeys(), interrupt}
	if overdue {
		d.routine[l] = routineSession{dev: dev, logins: dev.loginKeys()}
	}
	begun, failed := d.Clock.Instant(), false
	d.mu.Unlock()
	defer d.mu.Lock()
	defer func() { d.endSession(l, dev.target.Node, begun, failed && !interrupted) }()
	failed = do(ctx)
	return isPutOff(ctx)
}

func isPutOff(ctx context.Context) bool { return errors.Is(context.Cause(ctx), errPutOff) }

// notePutOff notes that a routine session has given way, and returns errPutOff.
func (r *record) notePutOff(now evidence.Instant) error {
	if !r.putOff {
		r.putOff, r.putOffSince = true, now
	}
	return errPutOff
}
