// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/controllers/observation"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// forgetUnusedAfter is how long after its last use a key of a PowerHistory is forgotten. While an incident is open, its
// keys are used every few seconds.
const forgetUnusedAfter = time.Hour

// PowerHistory remembers since when each device has read Off or Gone without interruption, and its last readings of Off
// and On.
type PowerHistory struct {
	clock *observation.Clock

	mu       sync.Mutex
	devices  map[string]*deviceHistory
	prunedAt evidence.Instant
}

// deviceHistory is the history of one device's readings.
type deviceHistory struct {
	used evidence.Instant
	// offSince is the start of the present period of Off, and firstOff the first reading of Off. A false Off counts
	// against the device for forgetDeviceAfter, also in the next incident of that boot.
	offSince, firstOff, lastOff, lastOn evidence.Instant
	hasOff, hasOn                       bool
	lastState                           evidence.PowerState
}

// NewPowerHistory returns an empty history.
func NewPowerHistory(c *observation.Clock) *PowerHistory {
	return &PowerHistory{clock: c, devices: map[string]*deviceHistory{}}
}

// Observe takes a reading that was complete at the given instant, and adds the device's history to it. An unreadable
// device does not interrupt a period of Off.
func (p *PowerHistory) Observe(key string, reading *evidence.Power, complete evidence.Instant) {
	p.mu.Lock()
	defer p.mu.Unlock()
	d := p.device(key)
	state := reading.State
	if reading.Identity != evidence.IdentityMatches {
		state = evidence.PowerUnread // the device belongs to another machine
	}
	switch state {
	case evidence.PowerOff, evidence.PowerGone:
		if !d.hasOff || !d.lastState.OffOrGone() || reading.At.Sub(d.lastOff) > evidence.MaxOffGap {
			d.offSince = complete
		}
		if !d.hasOff || reading.At.Sub(d.lastOff) > forgetDeviceAfter {
			d.firstOff = complete // an earlier Off was of another boot, or of an earlier incident and wrong
		}
		d.lastOff, d.hasOff = complete, true
	case evidence.PowerUnread:
	default:
		d.lastOn, d.hasOn = reading.At, true
	}
	if state != evidence.PowerUnread {
		d.lastState = state
	}
	d.addTo(reading)
}

// AddHistory adds the device's history to a reading that was observed before, or that failed.
func (p *PowerHistory) AddHistory(key string, reading *evidence.Power) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.device(key).addTo(reading)
}

func (d *deviceHistory) addTo(reading *evidence.Power) {
	reading.LastState, reading.OffSince, reading.FirstOff = d.lastState, d.offSince, d.firstOff
	reading.LastOff, reading.HasOff, reading.LastOn, reading.HasOn = d.lastOff, d.hasOff, d.lastOn, d.hasOn
}

// device returns the history under the key. p.mu must be held.
func (p *PowerHistory) device(key string) *deviceHistory {
	now := p.clock.Instant()
	p.prune(now)
	d, ok := p.devices[key]
	if !ok {
		d = &deviceHistory{}
		p.devices[key] = d
	}
	d.used = now
	return d
}

// prune forgets what was not used for a long time. p.mu must be held.
func (p *PowerHistory) prune(now evidence.Instant) {
	if now.Sub(p.prunedAt) < forgetUnusedAfter {
		return
	}
	p.prunedAt = now
	for key, d := range p.devices {
		if now.Sub(d.used) >= forgetUnusedAfter {
			delete(p.devices, key)
		}
	}
}
