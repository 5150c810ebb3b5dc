// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hypervisors

import (
	"context"
	"testing"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/conformance"
)

// VM is a VM of a double.
type VM interface {
	conformance.Truth
	Target() fencing.Target
	// Destroy stops the VM and deletes it. Restore makes it again if it was deleted.
	Destroy(t testing.TB)
	Restore(t testing.TB)
}

// Host returns a VM as a host of the conformance tests. unknown is a target without a VM.
func Host(driver fencing.Driver, vm VM, unknown fencing.Target) conformance.Host {
	return conformance.Host{Target: vm.Target(), Truth: provider{vm, driver, unknown}}
}

type provider struct {
	VM
	driver  fencing.Driver
	unknown fencing.Target
}

var _ conformance.Provider = provider{}

// Remove has the driver read the VM first, as the manager does while a host is healthy.
func (p provider) Remove(t testing.TB) {
	if _, err := p.driver.Observe(context.Background(), p.Target()); err != nil {
		t.Fatal(err)
	}
	p.Destroy(t)
}

func (p provider) SetOn(t testing.TB, on bool) {
	p.Restore(t)
	p.VM.SetOn(t, on)
}

// SetFault puts another machine in the place of one that was removed, for conformance.FaultWrongIdentity.
func (p provider) SetFault(t testing.TB, f conformance.Fault) {
	if f == conformance.FaultWrongIdentity {
		p.Restore(t)
	}
	p.VM.SetFault(t, f)
}

func (p provider) UnknownMachine(testing.TB) fencing.Target { return p.unknown }
