// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package fake

import (
	"context"

	"github.com/holdfast-dev/holdfast/fencing"
)

// Keeper is a Driver whose accepted Off leaves a mark on the host until Release or CleanUp, as that of Metal3 does. The
// mark has no effect on the power.
type Keeper struct{ Driver }

var _ fencing.Cleaner = Keeper{}

// Keeper returns the driver of the world that leaves marks. It has the same name as Driver.
func (w *World) Keeper() Keeper { return Keeper{w.Driver()} }

// KeptOff reports whether the host has the mark of a Keeper.
func (h *Host) KeptOff() bool { return get(h, func() bool { return h.keptOff }) }

// SetCleanUpError has CleanUp fail with err and leave the mark. Nil ends that.
func (h *Host) SetCleanUpError(err error) { h.set(func() { h.cleanUpErr = err }) }

// Describe implements fencing.Driver.
func (k Keeper) Describe() fencing.Description {
	d := k.Driver.Describe()
	d.KeepsOff = "remove the mark from its fake device"
	return d
}

// Isolate implements fencing.Driver.
func (k Keeper) Isolate(ctx context.Context, t fencing.Target, permit func(identity string) error) (fencing.Receipt, error) {
	receipt, err := k.Driver.Isolate(ctx, t, permit)
	if err == nil {
		h := k.host(t)
		h.set(func() { h.keptOff = true })
	}
	return receipt, err
}

// CleanUp implements fencing.Cleaner. The faults of the device do not affect it.
func (k Keeper) CleanUp(_ context.Context, t fencing.Target) error {
	h := k.host(t)
	if h == nil {
		return nil
	}
	if err := get(h, func() error { return h.cleanUpErr }); err != nil {
		return err
	}
	k.world.perform(h, t.Address, CleanUp)
	return nil
}

func (k Keeper) host(t fencing.Target) *Host {
	k.world.mu.Lock()
	defer k.world.mu.Unlock()
	return k.world.hosts[t.Address]
}
