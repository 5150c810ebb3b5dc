// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/permit"
	"github.com/holdfast-dev/holdfast/fencing"
)

// orderFor returns an Off command for a device, which the permit and the last check allow.
func orderFor(dev Device) OffOrder {
	grant, _ := drillOf(dev).Cut(permit.DrillDevice{Node: dev.target.Node, Method: dev.Method, TurnedOff: true, ReadsOff: true})
	return OffOrder{Permit: grant, LastCheck: func(context.Context) error { return nil }}
}

func powerBackFor(dev Device) permit.PowerBack {
	grant, _ := drillOf(dev).PowerOn(permit.DrillDevice{Node: dev.target.Node, Method: dev.Method, TurnedOff: true})
	return grant
}

func drillOf(dev Device) permit.Drill {
	return permit.Drill{Node: dev.target.Node, BootID: dev.bootID, SameBoot: true, OutOfMaintenance: true, SilentFor: time.Minute}
}

func TestNothingIsCommandedWithAnotherPermit(t *testing.T) {
	b := newBench(t)
	b.answers(fencing.Receipt{})
	otherNode, otherBoot, otherMethod := b.dev, b.dev, b.dev
	otherNode.target.Node = "other"
	otherBoot.bootID = "other"
	otherMethod.Method = "other"
	for name, result := range map[string]Result{
		"Off without a permit":      b.SwitchOff(t.Context(), b.dev, OffOrder{}),
		"Off for another node":      b.SwitchOff(t.Context(), b.dev, orderFor(otherNode)),
		"Off for another boot":      b.SwitchOff(t.Context(), b.dev, orderFor(otherBoot)),
		"Off for another method":    b.SwitchOff(t.Context(), b.dev, orderFor(otherMethod)),
		"a reboot for another boot": b.Reboot(t.Context(), b.dev, orderFor(otherBoot).Permit, nil),
		"On without a permit":       b.SwitchOn(t.Context(), b.dev, permit.PowerBack{}),
		"On for another node":       b.SwitchOn(t.Context(), b.dev, powerBackFor(otherNode)),
		"a clean-up for another":    b.CleanUp(t.Context(), b.dev, powerBackFor(otherMethod)),
	} {
		if result.Called || !strings.Contains(result.Message, errNotGranted.Error()) {
			t.Errorf("%s: %+v", name, result)
		}
	}
}

// answers makes the device accept an Off command after 3 s.
func (b *bench) answers(receipt fencing.Receipt) {
	b.driver.isolate = func(_ context.Context, check func(string) error) (fencing.Receipt, error) {
		b.source.Step(3 * time.Second)
		return receipt, check(b.says.Identity)
	}
}

// TestSwitchOffCountsOnlyOffReadAfterCommand checks that a reading of Off that began after the command counts as one
// for this command, and that any other receipt counts for nothing.
func TestSwitchOffCountsOnlyOffReadAfterCommand(t *testing.T) {
	off := fencing.Reading{Power: fencing.PowerOff, Identity: uuidA, Took: time.Second}
	for name, c := range map[string]struct {
		receipt      fencing.Receipt
		ifAlreadyOff error
		want         evidence.PowerState
	}{
		"off after the command":             {fencing.Receipt{Before: fencing.PowerOn, After: off}, nil, evidence.PowerOff},
		"on after the command":              {fencing.Receipt{Before: fencing.PowerOff, After: fencing.Reading{Power: fencing.PowerOn, Identity: uuidA}}, nil, evidence.PowerUnread},
		"off only before the command":       {fencing.Receipt{Before: fencing.PowerOff}, nil, evidence.PowerUnread},
		"off without a command, as allowed": {fencing.Receipt{AlreadyOff: true, After: off}, nil, evidence.PowerOff},
		"off without a command, too early":  {fencing.Receipt{AlreadyOff: true, After: off}, errors.New("no taint"), evidence.PowerUnread},
	} {
		b := newBench(t)
		b.answers(c.receipt)
		order := orderFor(b.dev)
		order.IfAlreadyOff = c.ifAlreadyOff
		result := b.SwitchOff(t.Context(), b.dev, order)
		last := b.Last(b.dev)
		if (result.State == evidence.AttemptAccepted) != (c.ifAlreadyOff == nil) || last.State != c.want || last.At != result.OffAt || (result.OffAt == at(2)) != (c.want == evidence.PowerOff) {
			t.Errorf("%s: result %+v, and the device reads %s at %v; want %s", name, result, last.State, last.At, c.want)
		}
	}
}

func TestNothingIsCommandedWithoutIdentityOrLeadership(t *testing.T) {
	b := newBench(t)
	b.answers(fencing.Receipt{})
	b.says.Identity = uuidB
	if result := b.SwitchOff(t.Context(), b.dev, orderFor(b.dev)); result.State != evidence.AttemptFailed {
		t.Errorf("Off by another machine's device: %+v", result)
	}
	b.says.Identity, b.IsLeader = uuidA, func() bool { return false }
	for _, result := range []Result{b.SwitchOff(t.Context(), b.dev, orderFor(b.dev)),
		b.SwitchOn(t.Context(), b.dev, powerBackFor(b.dev)), b.CleanUp(t.Context(), b.dev, powerBackFor(b.dev))} {
		if result.State != evidence.AttemptFailed || !strings.Contains(result.Message, errNotLeader.Error()) {
			t.Errorf("a command without leadership: %+v", result)
		}
	}
}

// TestCallsGetTheMethodsTimeout also if the caller waits for less.
func TestCallsGetTheMethodsTimeout(t *testing.T) {
	b, before := newBench(t), time.Now()
	var deadlines []time.Time
	note := func(ctx context.Context) { by, _ := ctx.Deadline(); deadlines = append(deadlines, by) }
	b.driver.observe = func(ctx context.Context) (fencing.Reading, error) { note(ctx); return fencing.Reading{}, nil }
	b.driver.isolate = func(ctx context.Context, _ func(string) error) (fencing.Receipt, error) {
		note(ctx)
		return fencing.Receipt{}, nil
	}
	b.Readiness(t.Context(), b.dev, Check{})
	b.Read(t.Context(), b.dev, memory.Query{Wait: time.Second})
	b.SwitchOff(t.Context(), b.dev, orderFor(b.dev))
	if len(deadlines) != 3 || slices.ContainsFunc(deadlines, func(by time.Time) bool {
		return by.Before(before.Add(time.Minute)) || by.After(time.Now().Add(time.Minute))
	}) {
		t.Errorf("deadlines %v, want three, a minute after %s", deadlines, before)
	}
}
