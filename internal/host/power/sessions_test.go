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

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/fencing"
)

// sessionsFixture is a bench whose sessions run in the background. told receives the hosts passed to OnAnswer.
type sessionsFixture struct {
	*bench
	told    chan string
	answers chan error
}

// newSessionsFixture returns sessions that run until the test ends. The device answers when the test sends to answers.
func newSessionsFixture(t *testing.T, prepared int) sessionsFixture {
	t.Helper()
	s := sessionsFixture{newBench(t), make(chan string, 100), make(chan error, prepared)}
	s.OnAnswer = func(host string) { s.told <- host }
	s.driver.observe = func(ctx context.Context) (fencing.Reading, error) {
		s.asked.Add(1)
		select {
		case err := <-s.answers:
			return fencing.Reading{Power: fencing.PowerOff, Identity: uuidA}, err
		case <-ctx.Done():
			return fencing.Reading{}, ctx.Err()
		}
	}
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

func question(age time.Duration) memory.Query {
	return memory.Query{MaxAge: age, Wait: 2500 * time.Millisecond}
}

// TestSessionsDoNotWaitForSlowDevice: only the first caller waits, for a limited time. OnAnswer reports the reading
// when it is there, and the next query returns it.
func TestSessionsDoNotWaitForSlowDevice(t *testing.T) {
	s := newSessionsFixture(t, 0)
	first := make(chan evidence.Power)
	go func() { first <- s.Read(t.Context(), s.dev, question(0)) }()
	s.until(func() bool { return s.asked.Load() == 1 && s.source.HasWaiters() })
	s.source.Step(2500 * time.Millisecond)
	if p := <-first; p.State != evidence.PowerUnread || p.UnreadReason == "" {
		t.Errorf("reading without an answer: %s (%s)", p.State, p.UnreadReason)
	}
	s.source.Step(30 * time.Second)
	s.answers <- nil
	if host := <-s.told; host != "a" {
		t.Errorf("answer reported for %s, want a", host)
	}
	p := s.Read(t.Context(), s.dev, question(0)) // no answer is prepared for a second session: Read returns, so it started none
	if p.State != evidence.PowerOff || p.Took != 32500*time.Millisecond || s.asked.Load() != 1 {
		t.Errorf("reading %s after %s, %d sessions", p.State, p.Took, s.asked.Load())
	}
	s.source.Step(evidence.FreshFor + time.Millisecond)
	if p := s.Read(t.Context(), s.dev, question(0)); p.State != evidence.PowerUnread {
		t.Errorf("an old reading was used: %s", p.State)
	}
	s.until(func() bool { return s.asked.Load() == 2 })
	later := question(0)
	later.NotBefore = s.Clock.Instant() + 1
	s.source.Step(10 * time.Second)
	s.answers <- nil
	<-s.told
	if p := s.Read(t.Context(), s.dev, later); p.At >= later.NotBefore {
		t.Errorf("reading started at %v, before any session that could have", p.At)
	}
	s.until(func() bool { return s.asked.Load() == 3 }) // the reading started before NotBefore, so another session is needed
	s.answers <- nil
	<-s.told
}

// TestSessionsReuseRecentReading: a device is not read more often than MaxAge requires.
func TestSessionsReuseRecentReading(t *testing.T) {
	s := newSessionsFixture(t, 100)
	for range 100 {
		s.answers <- nil
	}
	for range 60 {
		if p := s.Read(t.Context(), s.dev, question(30*time.Second)); p.State != evidence.PowerOff {
			t.Fatalf("reading %s, want Off", p.State)
		}
		s.source.Step(time.Second)
	}
	if n := s.asked.Load(); n != 2 {
		t.Errorf("%d sessions in a minute, want 2", n)
	}
	s.Read(t.Context(), s.dev, question(0))
	s.source.Step(time.Millisecond)
	s.Read(t.Context(), s.dev, question(0))
	if n := s.asked.Load(); n != 4 {
		t.Errorf("%d sessions for 2 queries without MaxAge, want 2", n-2)
	}
}

// TestSessionsPauseBetweenSessions: a device that accepts one session in 5 s can be read and commanded.
func TestSessionsPauseBetweenSessions(t *testing.T) {
	s, last, refused := newSessionsFixture(t, 0), time.Time{}, 0
	begin := func() error {
		now := s.source.Now()
		if !last.IsZero() && now.Sub(last) < memory.SessionPause {
			refused++
			return errors.New("no free session")
		}
		last = now
		return nil
	}
	q := memory.Query{Wait: time.Second}
	s.driver.observe = func(context.Context) (fencing.Reading, error) {
		return fencing.Reading{Power: fencing.PowerOn}, begin()
	}
	for range 40 {
		s.Read(t.Context(), s.dev, q)
		s.source.Step(500 * time.Millisecond)
	}
	if refused != 1 {
		t.Errorf("%d sessions refused, want 1", refused)
	}
	opened := make(chan error)
	go func() {
		end, err := s.openSession(t.Context(), s.dev)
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
			s.Read(t.Context(), s.dev, q) // a waiting command comes before readings
			s.source.Step(100 * time.Millisecond)
			runtime.Gosched()
		}
	}
}

// TestSessionsEndWithLeadership: Start returns when every command has ended, and no command starts after that.
func TestSessionsEndWithLeadership(t *testing.T) {
	s := &Devices{OnAnswer: func(string) {}}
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
