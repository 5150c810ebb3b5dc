// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"k8s.io/utils/clock"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/controllers/observation"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

const (
	// SessionPause is the pause between two sessions with a device that once refused a session because it came too
	// soon.
	SessionPause = 5 * time.Second
	// forgetDeviceAfter is how long after its last query a device's readings and its need for a pause are forgotten.
	forgetDeviceAfter = 5 * time.Minute
)

// DeviceSessions runs the sessions with fence devices in the background, one at a time for each device. A caller does
// not wait for a slow device: onAnswer is called when the reading is there. Before Start, every session runs in the
// caller's goroutine.
type DeviceSessions struct {
	clock *observation.Clock
	// onAnswer is called with the name of a host when its device has answered after the caller gave up waiting, or when
	// a command has ended.
	onAnswer func(host string)

	mu      sync.Mutex
	ctx     context.Context
	running sync.WaitGroup
	devices map[string]*device
}

// device is the state of one device.
type device struct {
	// open is closed when the open session ends; nil while none is open.
	open chan struct{}
	// waitingCommands counts the commands that wait for a session. Readings start after them.
	waitingCommands int
	// ended is when the last session ended, and took is its duration.
	ended      evidence.Instant
	took       time.Duration
	hadSession bool
	// needsPause is true once the device has refused a session that came too soon.
	needsPause bool
	// callerGaveUp is true when a caller has given up waiting for the open session.
	callerGaveUp bool
	asked        evidence.Instant
	readings     map[string]evidence.Power
}

// PowerQuery asks for a reading of a device.
type PowerQuery struct {
	Host string
	// Device is the address of the device. Key identifies the query: a reading under another key is not used for it.
	Device, Key string
	// MaxAge is the maximum age of the reading. Zero asks for one that starts now. Of a slow device, zero also accepts
	// a fresh reading that started at NotBefore or later.
	MaxAge    time.Duration
	NotBefore evidence.Instant
	// Wait is how long to wait for the reading.
	Wait time.Duration
	// Ask runs one session with the device, and limits its duration.
	Ask func(context.Context) (evidence.Power, error)
}

// NewDeviceSessions returns sessions without any device. answered becomes onAnswer.
func NewDeviceSessions(c *observation.Clock, answered func(host string)) *DeviceSessions {
	return &DeviceSessions{clock: c, onAnswer: answered, devices: map[string]*device{}}
}

// Start serves until the context ends, and returns when no session is open any more: no session outlives leadership. It
// implements manager.Runnable.
func (s *DeviceSessions) Start(ctx context.Context) error {
	s.mu.Lock()
	s.ctx = ctx
	s.mu.Unlock()
	<-ctx.Done()
	s.mu.Lock()   // a session that starts later sees that the context has ended
	s.mu.Unlock() //nolint:staticcheck // see above
	s.running.Wait()
	return nil
}

// NeedLeaderElection is true: standbys do not query devices.
func (s *DeviceSessions) NeedLeaderElection() bool { return true }

// Read returns a new reading of the device, or the last one while that may be used instead.
func (s *DeviceSessions) Read(ctx context.Context, q PowerQuery) evidence.Power {
	asked := s.clock.Instant()
	timer := s.clock.NewTimer(q.Wait)
	defer timer.Stop()
	for {
		answer, ends := s.tryRead(ctx, q, asked)
		if ends == nil {
			return answer
		}
		select {
		case <-ends:
		case <-timer.C():
			return s.fallbackReading(q)
		case <-ctx.Done():
			return s.fallbackReading(q)
		}
	}
}

// Last returns the latest reading for that key, if there is one.
func (s *DeviceSessions) Last(device, key string) (evidence.Power, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d, ok := s.devices[device]; ok {
		last, has := d.readings[key]
		return last, has
	}
	return evidence.Power{}, false
}

// Store stores a reading that was taken in the open session of a command.
func (s *DeviceSessions) Store(address, key string, reading evidence.Power) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.device(address, s.clock.Instant()).readings[key] = reading
}

// Slow reports whether the last session with the device took at least as long as given, or whether the device needs a
// pause between two sessions.
func (s *DeviceSessions) Slow(device string, than time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	d, ok := s.devices[device]
	return ok && d.slow(than)
}

func (d *device) slow(than time.Duration) bool { return d.needsPause || d.hadSession && d.took >= than }

// tryRead returns a reading that is new enough, or the last one if the device is too slow to wait for. Otherwise it
// returns a channel that is closed when the open session ends.
func (s *DeviceSessions) tryRead(ctx context.Context, q PowerQuery, asked evidence.Instant) (evidence.Power, <-chan struct{}) {
	s.mu.Lock()
	now := s.clock.Instant()
	d := s.device(q.Device, now)
	last, has := d.readings[q.Key]
	slow := d.slow(q.Wait)
	switch {
	case has && q.MaxAge > 0 && now.Sub(last.At) < q.MaxAge, has && last.At >= asked, has && slow && q.MaxAge == 0 && last.Fresh(now) && last.At >= q.NotBefore:
		s.mu.Unlock()
		return last, nil
	case d.open == nil && d.waitingCommands == 0 && d.pauseOver(now):
		if s.ctx == nil {
			s.mu.Unlock()
			s.runInline(ctx, q)
			return s.tryRead(ctx, q, asked)
		}
		s.startSession(ctx, d, q)
	}
	if ends := d.open; ends != nil && !slow {
		s.mu.Unlock()
		return evidence.Power{}, ends
	}
	s.mu.Unlock()
	return s.fallbackReading(q), nil
}

// pauseOver reports whether the device may have its next session.
func (d *device) pauseOver(now evidence.Instant) bool {
	return !d.needsPause || now.Sub(d.ended) >= SessionPause
}

// fallbackReading returns the last reading, while no newer one could have been had, or else one that is unread.
func (s *DeviceSessions) fallbackReading(q PowerQuery) evidence.Power {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.clock.Instant()
	d := s.device(q.Device, now)
	d.callerGaveUp = d.callerGaveUp || d.open != nil
	last, has := d.readings[q.Key]
	if has && (last.Fresh(now) || q.MaxAge > 0 && now.Sub(last.Ended()) <= q.MaxAge+d.took+evidence.FreshFor) {
		return last
	}
	return evidence.Power{At: now, UnreadReason: "it has not answered yet", BeingRead: d.open != nil && (!has || last.State != evidence.PowerUnread)}
}

// device returns the state of the device at that address, and forgets devices that were not queried lately. The caller
// holds the lock.
func (s *DeviceSessions) device(address string, now evidence.Instant) *device {
	for other, d := range s.devices {
		if d.open == nil && d.waitingCommands == 0 && now.Sub(d.asked) > forgetDeviceAfter {
			delete(s.devices, other)
		}
	}
	d, ok := s.devices[address]
	if !ok {
		d = &device{readings: map[string]evidence.Power{}}
		s.devices[address] = d
	}
	d.asked = now
	return d
}

// startSession runs a session in the background. The caller holds the lock.
func (s *DeviceSessions) startSession(ctx context.Context, d *device, q PowerQuery) {
	if s.ctx.Err() != nil {
		return
	}
	background := logf.IntoContext(s.ctx, logf.FromContext(ctx))
	d.open = make(chan struct{})
	s.running.Go(func() { s.runSession(background, d, q) })
}

func (s *DeviceSessions) runInline(ctx context.Context, q PowerQuery) {
	s.mu.Lock()
	d := s.device(q.Device, s.clock.Instant())
	d.open = make(chan struct{})
	s.mu.Unlock()
	s.runSession(ctx, d, q)
}

// runSession queries the device and stores the reading.
func (s *DeviceSessions) runSession(ctx context.Context, d *device, q PowerQuery) {
	begun := s.clock.Instant()
	answer, err := q.askRecovered(ctx)
	now := s.clock.Instant()
	answer.At, answer.Took = begun, now.Sub(begun)
	if err != nil {
		answer.State, answer.UnreadReason = evidence.PowerUnread, err.Error()
	}
	s.mu.Lock()
	d.readings[q.Key] = answer
	missed := d.callerGaveUp
	d.callerGaveUp = false
	s.mu.Unlock()
	s.endSession(d, begun, err != nil)
	if missed {
		s.onAnswer(q.Host)
	}
}

// askRecovered turns a panic of the driver into an error.
func (q PowerQuery) askRecovered(ctx context.Context) (answer evidence.Power, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the fence driver panicked: %v", p)
		}
	}()
	return q.Ask(ctx)
}

// endSession closes the open session. A session that failed soon after another one shows that the device needs a pause.
func (s *DeviceSessions) endSession(d *device, begun evidence.Instant, failed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.clock.Instant()
	d.needsPause = d.needsPause || failed && d.hadSession && begun.Sub(d.ended) < SessionPause
	d.ended, d.took, d.hadSession = now, now.Sub(begun), true
	close(d.open)
	d.open = nil
}

// Open opens a session for a command, once no other session with the device is open and its pause is over. The caller
// calls end exactly once.
func (s *DeviceSessions) Open(ctx context.Context, address string) (end func(failed bool), err error) {
	s.mu.Lock()
	d := s.device(address, s.clock.Instant())
	d.waitingCommands++
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		d.waitingCommands--
		s.mu.Unlock()
	}()
	for {
		free, left := s.tryOpen(d)
		if free == nil && left == 0 {
			begun := s.clock.Instant()
			return func(failed bool) { s.endSession(d, begun, failed) }, nil
		}
		if err := awaitDevice(ctx, s.clock, free, left); err != nil {
			return nil, err
		}
	}
}

// tryOpen opens a session for a command. If it cannot, it returns either a channel that is closed when the open session
// ends, or the rest of the pause.
func (s *DeviceSessions) tryOpen(d *device) (free <-chan struct{}, left time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.clock.Instant()
	switch {
	case d.open != nil:
		return d.open, 0
	case s.ctx != nil && !d.pauseOver(now):
		return nil, SessionPause - now.Sub(d.ended)
	}
	d.open = make(chan struct{})
	return nil, 0
}

func awaitDevice(ctx context.Context, c clock.WithTicker, free <-chan struct{}, left time.Duration) error {
	var over <-chan time.Time
	if free == nil {
		timer := c.NewTimer(left)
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
var errNotLeader = errors.New("this process is no longer the leader")

// Go runs a command to a device in the background, and calls onAnswer with the host when the command has ended.
func (s *DeviceSessions) Go(ctx context.Context, host string, do func(context.Context)) error {
	s.mu.Lock()
	if s.ctx == nil {
		s.mu.Unlock()
		do(ctx)
		return nil
	}
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return errNotLeader
	}
	log := logf.FromContext(ctx)
	background := logf.IntoContext(s.ctx, log)
	s.running.Go(func() {
		defer s.onAnswer(host)
		defer func() {
			if p := recover(); p != nil {
				log.Error(fmt.Errorf("panic: %v", p), "Command to a fence device panicked; its host is reconciled again", "host", host)
			}
		}()
		do(background)
	})
	return nil
}
