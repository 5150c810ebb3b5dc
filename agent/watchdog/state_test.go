// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package watchdog

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// systemd is the other program that may take the device over. It also notes what the feeder reports.
type systemd struct {
	mu       sync.Mutex
	answer   func(context.Context) error
	bound    time.Duration
	takeover error
}

func (s *systemd) set(answer func(context.Context) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answer = answer
}

func (s *systemd) configure(c *Config) {
	c.CheckTakeover = func(ctx context.Context) error {
		s.mu.Lock()
		answer := s.answer
		s.mu.Unlock()
		return answer(ctx)
	}
	c.OnChange = func(now State) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.bound, s.takeover = now.ResetWithin, now.NoProof
	}
}

func (s *systemd) reported() (time.Duration, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bound, s.takeover
}

func TestNoBoundWhileDeviceCanBeTakenOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		errSet := errors.New("RebootWatchdogSec is set")
		takes := func(context.Context) error { return errSet }
		leaves := func(context.Context) error { return nil }
		hangs := func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
		s := &systemd{answer: hangs}
		h := newHostWith(t, newFakeDriver(), s.configure)
		defer h.leave(t)
		h.answerFor(takeoverTimeout / 2)
		if got := h.State().ResetWithin; got != 0 || h.driver.opened != 1 {
			t.Errorf("before the first answer the bound is %s, and the device was opened %d times", got, h.driver.opened)
		}
		for _, step := range []struct {
			name   string
			answer func(context.Context) error
			bound  time.Duration
			why    error
		}{
			{"it is set", takes, 0, errSet},
			{"it was switched off", leaves, span + 3*timeout, nil},
			{"it was set again", takes, 0, errSet},
			{"it was switched off again", leaves, span + 3*timeout, nil},
			{"systemd does not answer", hangs, 0, context.DeadlineExceeded},
		} {
			s.set(step.answer)
			h.answerFor(takeoverPeriod + takeoverTimeout + time.Second)
			if bound, why := s.reported(); h.State().ResetWithin != step.bound || bound != step.bound || !errors.Is(why, step.why) {
				t.Errorf("%s: the bound is %s, and reported are %s, %v", step.name, h.State().ResetWithin, bound, why)
			}
		}
		if !h.driver.resetAt().IsZero() {
			t.Error("the host was reset although the API answered")
		}
	})
}
