// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package fencing

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// Part is one of several devices of a host that must all be off, such as the outlets of its two power supplies.
type Part struct {
	Driver Driver
	Target Target
	// Check returns an error if a device that reports this identity does not belong to the host.
	Check func(identity string) error
	// Observed gets the error of each Observe of this part, or nil after a success. It is optional.
	Observed func(error)
}

// Group returns a driver that commands all parts together. The host is off only if every part reads off. Its target is
// ignored.
func Group(parts []Part) Driver { return group(parts) }

type group []Part

// Describe implements Driver. The group proves as much as its weakest part.
func (g group) Describe() Description {
	out := Description{Coverage: Coverage{Host: true}}
	var names, keepsOff []string
	for _, p := range g {
		d := p.Driver.Describe()
		names = append(names, d.Name)
		out.Coverage.Host, out.Heavy = out.Coverage.Host && d.Coverage.Host, out.Heavy || d.Heavy
		if out.Strength == 0 || d.Strength < out.Strength {
			out.Strength = d.Strength
		}
		if d.KeepsOff != "" && !slices.Contains(keepsOff, d.KeepsOff) {
			keepsOff = append(keepsOff, d.KeepsOff)
		}
	}
	out.Name, out.KeepsOff = strings.Join(names, "+"), strings.Join(keepsOff, ", and ")
	return out
}

// all calls do for every part at the same time, and returns when all have returned.
func (g group) all(do func(i int, p Part)) {
	var calls sync.WaitGroup
	for i, p := range g {
		calls.Go(func() { do(i, p) })
	}
	calls.Wait()
}

// Observe implements Driver.
func (g group) Observe(ctx context.Context, _ Target) (Reading, error) {
	began := time.Now()
	readings, errs := make([]Reading, len(g)), make([]error, len(g))
	g.all(func(i int, p Part) {
		readings[i], errs[i] = p.Driver.Observe(ctx, p.Target)
		if p.Observed != nil {
			p.Observed(errs[i])
		}
		if errs[i] == nil {
			errs[i] = p.Check(readings[i].Identity)
		}
	})
	out := combine(readings)
	out.Took = time.Since(began)
	if err := join(errs); err != nil {
		return Reading{Power: PowerUnreadable, Took: out.Took}, err
	}
	return out, nil
}

// combine returns the power of a host with several devices. One that reads on is enough for the host to run.
func combine(readings []Reading) Reading {
	var out Reading
	var words, warnings []string
	count, stopping := map[Power]int{}, 0
	for _, r := range readings {
		if r.Stopping {
			stopping++
		}
		count[r.Power]++
		words = append(words, r.Power.String())
		if r.Warning != "" && !slices.Contains(warnings, r.Warning) {
			warnings = append(warnings, r.Warning)
		}
	}
	out.Detail, out.Warning = "the devices read "+strings.Join(words, ", "), strings.Join(warnings, "; ")
	switch n := len(readings); {
	case count[PowerOn] > 0:
		out.Power, out.Partly = PowerOn, count[PowerOn] < n
		out.Stopping = stopping == count[PowerOn]
	case count[PowerGone] == n:
		out.Power = PowerGone
	case count[PowerOff]+count[PowerGone] == n:
		out.Power = PowerOff
	default:
		out.Power = PowerUnreadable
	}
	return out
}

// Isolate implements Driver. No part is commanded before all are ready for it.
func (g group) Isolate(ctx context.Context, _ Target, permit func(identity string) error) (Receipt, error) {
	began := time.Now()
	receipts, errs, after := make([]Receipt, len(g)), make([]error, len(g)), make([]time.Time, len(g))
	ready := &barrier{missing: len(g), open: make(chan struct{}), permit: permit}
	g.all(func(i int, p Part) {
		receipts[i], errs[i] = p.Driver.Isolate(ctx, p.Target, func(identity string) error {
			if err := p.Check(identity); err != nil {
				return err
			}
			return ready.wait(ctx)
		})
		after[i] = time.Now().Add(-receipts[i].After.Took)
		if errs[i] != nil {
			ready.abort(errs[i])
		}
	})
	out := Receipt{Before: PowerUnreadable, Took: time.Since(began)}
	if err := commandError(errs); err != nil {
		return out, err
	}
	before, now, oldest := make([]Reading, len(g)), make([]Reading, len(g)), after[0]
	for i, r := range receipts {
		before[i], now[i] = Reading{Power: r.Before}, r.After
		out.AlreadyOff = out.AlreadyOff || r.AlreadyOff
		if after[i].Before(oldest) {
			oldest = after[i]
		}
	}
	out.Before, out.Detail = combine(before).Power, "all devices have taken the command"
	if !slices.ContainsFunc(now, func(r Reading) bool { return r.Power == 0 }) {
		out.After = combine(now)
		out.After.Took = time.Since(oldest)
	}
	return out, nil
}

// CheckRights implements RightsChecker.
func (g group) CheckRights(ctx context.Context, _ Target) error {
	errs := make([]error, len(g))
	g.all(func(i int, p Part) {
		if c, can := p.Driver.(RightsChecker); can {
			errs[i] = c.CheckRights(ctx, p.Target)
		}
	})
	return join(errs)
}

// CleanUp implements Cleaner. A part that fails does not keep the others from being cleaned up.
func (g group) CleanUp(ctx context.Context, _ Target) error {
	errs := make([]error, len(g))
	g.all(func(i int, p Part) {
		if c, can := p.Driver.(Cleaner); can {
			errs[i] = c.CleanUp(ctx, p.Target)
		}
	})
	return join(errs)
}

// Release implements Driver.
func (g group) Release(ctx context.Context, _ Target) (Receipt, error) {
	began := time.Now()
	errs := make([]error, len(g))
	g.all(func(i int, p Part) { _, errs[i] = p.Driver.Release(ctx, p.Target) })
	return Receipt{Before: PowerUnreadable, Took: time.Since(began), Detail: "all devices have taken the command"}, commandError(errs)
}

// join returns the errors on one line, each once.
func join(errs []error) error {
	var out error
	for _, err := range errs {
		switch {
		case err == nil || errors.Is(out, err):
		case out == nil:
			out = err
		default:
			out = fmt.Errorf("%w; %w", out, err)
		}
	}
	return out
}

// commandError returns the error of a command that all parts were given. It is unclear if some took it.
func commandError(errs []error) error {
	err := join(errs)
	if err == nil || errors.Is(err, ErrUnclear) {
		return err
	}
	for _, one := range errs {
		if one == nil {
			return fmt.Errorf("%w: not every device took it: %w", ErrUnclear, err)
		}
	}
	return err
}

// barrier lets the parts go on together. The last that is ready asks for the permit.
type barrier struct {
	permit func(identity string) error
	open   chan struct{}

	mu      sync.Mutex
	missing int
	closed  bool
	err     error
}

func (b *barrier) wait(ctx context.Context) error {
	b.mu.Lock()
	if b.missing--; b.missing == 0 && !b.closed {
		b.close(b.permit(""))
	}
	b.mu.Unlock()
	select {
	case <-b.open:
		b.mu.Lock()
		defer b.mu.Unlock()
		return b.err
	case <-ctx.Done():
		err := fmt.Errorf("%w: another device was not ready in time: %w", ErrUnreachable, context.Cause(ctx))
		b.abort(err)
		return err
	}
}

// abort has no part commanded, unless all were permitted already.
func (b *barrier) abort(err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.closed {
		b.close(err)
	}
}

// close decides for all parts. b.mu must be held.
func (b *barrier) close(err error) {
	b.closed, b.err = true, err
	close(b.open)
}
