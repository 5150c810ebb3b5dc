// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package watchdog

import (
	"context"
	"errors"
	"time"
)

const (
	// takeoverPeriod is the pause between two calls of CheckTakeover, whose answer can change while the host runs.
	takeoverPeriod = 5 * time.Second
	// takeoverTimeout bounds one call. A busy host must not lose its bound because it answers slowly.
	takeoverTimeout = 10 * time.Second
)

var errOutlived = errors.New("the node has kept running past its deadline; reboot it, and check that its watchdog resets it")

// State is what the agent tells others about its watchdog.
type State struct {
	// ResetWithin is the bound of the function [ResetWithin], or zero if no reset can be promised.
	ResetWithin time.Duration
	// Standby is true if the device seems usable, and no guarded pod needs it.
	Standby bool
	// NoProof says why even an armed device has no bound, or is nil.
	NoProof error
}

// State returns the present state.
func (l *Feeder) State() State {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state()
}

// state must be called with mu held.
func (l *Feeder) state() State {
	switch {
	case l.outlived:
		return State{NoProof: errOutlived}
	case !l.exclusive:
		return State{Standby: l.standby, NoProof: l.takeover}
	case l.standby:
		return State{Standby: true}
	default:
		return State{ResetWithin: l.bound}
	}
}

// update changes the fields that mu guards.
func (l *Feeder) update(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
	signal(l.changed)
}

// watchTakeover calls CheckTakeover until ctx ends. The device is fed whatever the answer: an earlier agent may have left
// it armed.
func (l *Feeder) watchTakeover(ctx context.Context) {
	for {
		check, done := context.WithTimeout(ctx, takeoverTimeout)
		err := l.config.CheckTakeover(check)
		done()
		if ctx.Err() != nil {
			return
		}
		l.update(func() { l.exclusive, l.takeover = err == nil, err })
		select {
		case <-time.After(takeoverPeriod):
		case <-ctx.Done():
			return
		}
	}
}

// reportChanges calls OnChange until ctx ends.
func (l *Feeder) reportChanges(ctx context.Context) {
	for last := (State{}); ; {
		select {
		case <-l.changed:
		case <-ctx.Done():
			return
		}
		s := l.State()
		if s.ResetWithin == last.ResetWithin && s.Standby == last.Standby && errorText(s.NoProof) == errorText(last.NoProof) {
			continue
		}
		switch {
		case s.NoProof != nil:
			l.config.Log.Error(s.NoProof, "The watchdog gives no proof: the time of the reset is not known")
		case s.Standby:
			l.config.Log.Info("The watchdog stands by until a persistent volume is mounted")
		case s.ResetWithin > 0:
			l.config.Log.Info("The time of the reset is known", "boundSeconds", s.ResetWithin.Seconds())
		}
		l.config.OnChange(s)
		last = s
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
