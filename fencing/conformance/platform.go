// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"errors"

	"github.com/holdfast-dev/holdfast/fencing"
)

// ofPlatform is a clause about a driver that finds machines by itself.
func ofPlatform(clause func(*bench, fencing.Platform)) func(*bench) {
	return func(b *bench) {
		if p, ok := b.driver.(fencing.Platform); ok {
			clause(b, p)
		}
	}
}

func namesMachine(b *bench, p fencing.Platform) {
	if machine, err := p.Machine(b.host.Target); err != nil || b.sameMachine(machine) != nil {
		b.Errorf("the target's machine is %q (%v), want %q", machine, err, b.host.Truth.Identity(b))
	}
	b.host.Target.ProviderID, b.host.Target.Identity = "elsewhere://machine", ""
	if machine, err := p.Machine(b.host.Target); !errors.Is(err, fencing.ErrInvalidTarget) {
		b.Errorf("with another provider's ID and no UUID the machine is %q (%v), want %v", machine, err, fencing.ErrInvalidTarget)
	}
	b.everyCall(b.context, func(call string, err error) { b.wantError(call, err, fencing.ErrInvalidTarget) })
	b.wantOff(0)
}

func unlisted(b *bench, _ fencing.Platform) {
	inventory, ok := b.host.Truth.(Inventory)
	if !ok {
		b.Fatal("the driver is a Platform, so its Truth needs the method UnknownMachine")
	}
	b.host.Target = inventory.UnknownMachine(b)
	b.everyCall(b.context, func(call string, err error) { b.wantError(call, err, fencing.ErrNotFound) })
	b.wantOff(0)
}

func neverUnlisted(b *bench, _ fencing.Platform) {
	for _, f := range faults {
		b.setFault(f)
		if _, err := b.observe(); errors.Is(err, fencing.ErrNotFound) {
			b.Errorf("%s: observe says %v of a machine that is listed", f, err)
		}
	}
}

func stopping(b *bench) {
	truth, ok := b.host.Truth.(SlowStopper)
	if !ok {
		return
	}
	truth.BeginStop(b)
	if r, err := b.observe(); err != nil || r.Power != fencing.PowerOn || !r.Stopping {
		b.Errorf("observe says %v, stopping: %v (%v), want On and stopping", r.Power, r.Stopping, err)
	}
	r, err := b.isolate(b.sameMachine)
	if err != nil || r.Before != fencing.PowerOn {
		b.Errorf("isolate: error %v, before %v; want no error, and On", err, r.Before)
	}
	b.wantOff(1) // a stop that somebody else has begun may be an orderly one, which a hung host never ends
}
