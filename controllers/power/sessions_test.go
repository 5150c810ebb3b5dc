// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"errors"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/controllers/observation"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

const bmc = "10.0.0.9:623"

// sessionsFixture is a DeviceSessions with a fake clock. told receives the hosts passed to onAnswer.
type sessionsFixture struct {
	*DeviceSessions
	*testing.T
	clock *clocktesting.FakeClock
	told  chan string
}

// newSessionsFixture returns sessions that run until the test ends.
func newSessionsFixture(t *testing.T) sessionsFixture {
	t.Helper()
	source := clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0))
	told := make(chan string, 100)
	s := sessionsFixture{NewDeviceSessions(observation.NewClock(source), func(host string) { told <- host }), t, source, told}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Start(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	s.until(func() bool { s.mu.Lock(); defer s.mu.Unlock(); return s.ctx != nil })
	return s
}

// until waits for a change made by another goroutine.
func (s sessionsFixture) until(is func() bool) {
	s.Helper()
	for deadline := time.Now().Add(20 * time.Second); !is(); runtime.Gosched() {
		if time.Now().After(deadline) {
			s.Fatal("waited for 20 s")
		}
	}
}

// slowDevice answers when the test sends to answers.
type slowDevice struct {
	asked   atomic.Int32
	answers chan error
}

func (d *slowDevice) question(age time.Duration) PowerQuery {
	return PowerQuery{Host: "host-1", Device: bmc, Key: "power", MaxAge: age, Wait: 2500 * time.Millisecond, Ask: func(ctx context.Context) (evidence.Power, error) {
		d.asked.Add(1)
		select {
		case err := <-d.answers:
			return evidence.Power{State: evidence.PowerOff}, err
		case <-ctx.Done():
			return evidence.Power{}, ctx.Err()
		}
	}}
}

// TestSessionsDoNotWaitForSlowDevice: only the first caller waits, for a limited time. onAnswer reports the reading
// when it is there, and the next query returns it.
func TestSessionsDoNotWaitForSlowDevice(t *testing.T) {
	s, d := newSessionsFixture(t), &slowDevice{answers: make(chan error)}
	first := make(chan evidence.Power)
	go func() { first <- s.Read(t.Context(), d.question(0)) }()
	s.until(func() bool { return d.asked.Load() == 1 && s.clock.HasWaiters() })
	s.clock.Step(2500 * time.Millisecond)
	if p := <-first; p.State != evidence.PowerUnread || p.UnreadReason == "" {
		t.Errorf("reading without an answer: %s (%s)", p.State, p.UnreadReason)
	}
	s.clock.Step(30 * time.Second)
	d.answers <- nil
	if host := <-s.told; host != "host-1" {
		t.Errorf("answer reported for %s, want host-1", host)
	}
	p := s.Read(t.Context(), d.question(0)) // no answer is prepared for a second session: Read returns, so it started none
	if p.State != evidence.PowerOff || p.Took != 32500*time.Millisecond || d.asked.Load() != 1 {
		t.Errorf("reading %s after %s, %d sessions", p.State, p.Took, d.asked.Load())
	}
	s.clock.Step(evidence.FreshFor + time.Millisecond)
	if p := s.Read(t.Context(), d.question(0)); p.State != evidence.PowerUnread {
		t.Errorf("an old reading was used: %s", p.State)
	}
	s.until(func() bool { return d.asked.Load() == 2 })
	later := d.question(0)
	later.NotBefore = s.DeviceSessions.clock.Instant() + 1
	s.clock.Step(10 * time.Second)
	d.answers <- nil
	<-s.told
	if p := s.Read(t.Context(), later); p.At >= later.NotBefore {
		t.Errorf("reading started at %v, before any session that could have", p.At)
	}
	s.until(func() bool { return d.asked.Load() == 3 }) // the reading started before NotBefore, so another session is needed
	d.answers <- nil
	<-s.told
}

// TestSessionsReuseRecentReading: a device is not read more often than MaxAge requires.
func TestSessionsReuseRecentReading(t *testing.T) {
	s, d := newSessionsFixture(t), &slowDevice{answers: make(chan error, 100)}
	for range 100 {
		d.answers <- nil
	}
	for range 60 {
		if p := s.Read(t.Context(), d.question(30*time.Second)); p.State != evidence.PowerOff {
			t.Fatalf("reading %s, want Off", p.State)
		}
		s.clock.Step(time.Second)
	}
	if n := d.asked.Load(); n != 2 {
		t.Errorf("%d sessions in a minute, want 2", n)
	}
	s.Read(t.Context(), d.question(0))
	s.clock.Step(time.Millisecond)
	s.Read(t.Context(), d.question(0))
	if n := d.asked.Load(); n != 4 {
		t.Errorf("%d sessions for 2 queries without MaxAge, want 2", n-2)
	}
}

// TestSessionsPauseBetweenSessions: a device that accepts one session in 5 s can be read and commanded.
func TestSessionsPauseBetweenSessions(t *testing.T) {
	s, last, refused := newSessionsFixture(t), time.Time{}, 0
	begin := func() error {
		now := s.clock.Now()
		if !last.IsZero() && now.Sub(last) < SessionPause {
			refused++
			return errors.New("no free session")
		}
		last = now
		return nil
	}
	q := PowerQuery{Host: "host-1", Device: bmc, Key: "power", Wait: time.Second, Ask: func(context.Context) (evidence.Power, error) {
		return evidence.Power{State: evidence.PowerOn}, begin()
	}}
	for range 40 {
		s.Read(t.Context(), q)
		s.clock.Step(500 * time.Millisecond)
	}
	if refused != 1 {
		t.Errorf("%d sessions refused, want 1", refused)
	}
	opened := make(chan error)
	go func() {
		end, err := s.Open(t.Context(), bmc)
		if err == nil {
			err = begin()
			end(err != nil)
		}
		opened <- err
	}()
	for {
		select {
		case err := <-opened:
			if err != nil {
				t.Error(err)
			}
			return
		default:
			s.Read(t.Context(), q) // a waiting command comes before readings
			s.clock.Step(100 * time.Millisecond)
			runtime.Gosched()
		}
	}
}

// TestSessionsEndWithLeadership: Start returns when every command has ended, and no command starts after that.
func TestSessionsEndWithLeadership(t *testing.T) {
	s := NewDeviceSessions(observation.NewClock(clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0))), func(string) {})
	ctx, stop := context.WithCancel(t.Context())
	over := make(chan error)
	go func() { over <- s.Start(ctx) }()
	for started := false; !started; runtime.Gosched() {
		s.mu.Lock()
		started = s.ctx != nil
		s.mu.Unlock()
	}
	var ended atomic.Bool
	if err := s.Go(t.Context(), "host-1", func(ctx context.Context) { <-ctx.Done(); ended.Store(true) }); err != nil {
		t.Fatal(err)
	}
	stop()
	<-over
	if !ended.Load() {
		t.Error("Start returned before the command had ended")
	}
	if err := s.Go(t.Context(), "host-1", func(context.Context) { t.Error("a command ran after the end of leadership") }); err == nil {
		t.Error("a command was accepted after the end of leadership")
	}
}
