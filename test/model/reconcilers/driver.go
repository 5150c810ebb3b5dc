// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package reconcilers

import (
	"cmp"
	"context"
	"errors"

	"github.com/holdfast-dev/holdfast/engine/drill"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/internal/host/power"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

// driver is the fence driver of one of the world's devices.
type driver struct {
	*process
	device *world.Device
}

var (
	errNoAnswer = errors.New("no answer")
	powerStates = map[evidence.PowerState]fencing.Power{evidence.PowerOn: fencing.PowerOn,
		evidence.PowerOff: fencing.PowerOff, evidence.PowerGone: fencing.PowerGone}
	failures = map[evidence.AttemptState]error{evidence.AttemptFailed: errNoAnswer, evidence.AttemptUnclear: fencing.ErrUnclear}
)

func (d driver) Describe() fencing.Description {
	return fencing.Description{Name: d.device.Method, Strength: fencing.StrengthPowerOff, SecretOptional: true, KeepsOff: d.device.KeepsOff,
		Coverage: fencing.Coverage{Host: d.device.CoversHost, Drivers: d.device.CoversDrivers}}
}

func (d driver) identity(t fencing.Target) string {
	if d.device.Identity == evidence.IdentityDiffers {
		return "another-machine"
	}
	return when(d.device.Identity == evidence.IdentityMatches, t.Identity)
}

// session returns when a session that begins now is over. In a drill and in a check, devices take no time.
func (d driver) session(ctx context.Context, awaited bool) {
	if isOf(ctx, drillController) || isOf(ctx, regularCheck) {
		return
	}
	over := make(chan struct{})
	d.mu.Lock()
	d.InSession(d.device, awaited, func() { close(over) })
	d.mu.Unlock()
	select {
	case <-over:
	case <-ctx.Done():
	}
}

func (d driver) Observe(ctx context.Context, t fencing.Target) (fencing.Reading, error) {
	says := d.Reading(d.device)
	if t.Node == world.SwappedHost {
		says.State = d.ReadingOfSwapped(d.device)
	}
	reading := fencing.Reading{Power: powerStates[says.State], Identity: d.identity(t), Stopping: says.Stopping,
		Partly: says.State == evidence.PowerOn && says.Identity == evidence.IdentityNeverOn}
	slow, _ := d.slow.Load(d.device.Method)
	d.session(ctx, slow != true)
	return reading, when(says.State == evidence.PowerUnread, errNoAnswer)
}

func (d driver) Isolate(ctx context.Context, t fencing.Target, permit func(identity string) error) (fencing.Receipt, error) {
	if isOf(ctx, drillController) {
		if err := permit(d.identity(t)); err != nil {
			return fencing.Receipt{}, err
		}
		return fencing.Receipt{}, failures[d.CommandInDrill(drill.SwitchOff, t.Node, d.device)]
	}
	var refusal error
	answered := make(chan memory.Answer, 1)
	d.CommandOff(d.device, func() error { refusal = permit(d.identity(t)); return refusal }, func(a memory.Answer) { answered <- a })
	select {
	case answer := <-answered:
		return fencing.Receipt{Before: when(answer.FoundOn, fencing.PowerOn)}, cmp.Or(refusal, failures[answer.State])
	case <-d.ctx.Done():
		return fencing.Receipt{}, fencing.ErrUnclear
	}
}

func (d driver) Erases(fencing.Target) string { return d.device.Erases }

// rebooter is the driver of a device that can reboot the host.
type rebooter struct{ driver }

func (d rebooter) Reboot(ctx context.Context, t fencing.Target, permit func(identity string) error) (fencing.Receipt, error) {
	defer d.session(ctx, true)
	var refusal error
	answer := d.CommandReboot(d.device, func() error { refusal = permit(d.identity(t)); return refusal })
	return fencing.Receipt{}, cmp.Or(refusal, failures[answer.State])
}

func (d driver) Release(ctx context.Context, t fencing.Target) (fencing.Receipt, error) {
	if isOf(ctx, drillController) {
		return fencing.Receipt{}, failures[d.CommandInDrill(drill.SwitchOn, t.Node, d.device)]
	}
	defer d.session(ctx, true)
	return fencing.Receipt{}, failures[d.CommandOn(d.device)]
}

func (d driver) CleanUp(context.Context, fencing.Target) error {
	return failures[d.World.CleanUp(d.device)]
}

// awaitedDevices tells the process when a reconcile waits for a reading.
type awaitedDevices struct {
	*power.Devices
	process *process
}

func (d awaitedDevices) Read(ctx context.Context, device power.Device, q memory.Query) evidence.Power {
	d.process.slow.Store(device.Method, d.Slow(device, q.Wait))
	defer d.process.waits()()
	return d.Devices.Read(ctx, device, q)
}
