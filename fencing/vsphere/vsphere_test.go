// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package vsphere_test

import (
	"context"
	"encoding/pem"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/vmware/govmomi/vim25/types"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/conformance"
	"github.com/holdfast-dev/holdfast/fencing/vsphere"
	h "github.com/holdfast-dev/holdfast/test/doubles/hypervisors"
	"github.com/holdfast-dev/holdfast/test/doubles/hypervisors/vcenter"
)

const (
	machineA        = "42112233-4455-6677-8899-aabbccddeeff"
	machineASwapped = "33221142-5544-7766-8899-AABBCCDDEEFF"
	machineB        = "421f3a52-d7c2-4c0e-9d1b-b0a1c2d3e4f5"
	machineUnknown  = "42aa0000-1234-4c0e-9d1b-000000000001"
)

func TestConformance(t *testing.T) {
	t.Parallel()
	c, d := vcenter.New(t, nil), vsphere.New()
	unknown := c.Target(machineUnknown, vcenter.Account)
	conformance.Run(t, conformance.Rig{TellsRejection: true, Driver: d, Protocol: conformance.HTTPS, Hosts: []conformance.Host{
		h.Host(d, c.AddVM(t, machineA, nil), unknown), h.Host(d, c.AddVM(t, machineB, nil), unknown)}})
}

// start returns a vCenter with a VM that runs, and a driver that has seen it so.
func start(t *testing.T) (*vcenter.Center, *vcenter.VM, vsphere.Driver) {
	c, d := vcenter.New(t, nil), vsphere.New()
	vm := c.AddVM(t, machineA, nil)
	h.WantPower(t, d, vm.Target(), fencing.PowerOn)
	return c, vm, d
}

func TestVMFollowsFromTheNode(t *testing.T) {
	c, vm, d := start(t)
	c.AddVM(t, machineB, nil).SetOn(t, false)
	for name, node := range map[string]struct{ uuid, providerID string }{
		"the UUID alone":                   {machineA, ""},
		"the UUID in the order of SMBIOS":  {machineASwapped, "vsphere://" + machineA},
		"the UUID without dashes":          {strings.ReplaceAll(machineA, "-", ""), ""},
		"the provider ID alone":            {"", "vsphere://" + strings.ToUpper(machineA)},
		"the provider ID of k3s":           {machineA, "k3s://worker"},
		"the provider ID of an earlier VM": {machineA, "vsphere://" + machineB},
	} {
		t.Run(name, func(t *testing.T) {
			target := vm.Target()
			target.Identity, target.ProviderID = node.uuid, node.providerID
			h.WantPower(t, d, target, fencing.PowerOn)
			if machine, err := d.Machine(target); err != nil || fencing.SameMachine(machine, machineA) != nil {
				t.Errorf("the machine is %q (%v), want %s", machine, err, machineA)
			}
		})
	}
}

func TestSuspendedOrStaleIsNotOff(t *testing.T) {
	const off = types.VirtualMachinePowerStatePoweredOff
	_, vm, d := start(t)
	for says, state := range map[string]vcenter.State{
		"suspended":      {Power: types.VirtualMachinePowerStateSuspended},
		`"disconnected"`: {Power: off, Connection: types.VirtualMachineConnectionStateDisconnected},
		`"orphaned"`:     {Power: off, Connection: types.VirtualMachineConnectionStateOrphaned},
		`"inaccessible"`: {Power: off, Connection: types.VirtualMachineConnectionStateInaccessible},
		`"invalid"`:      {Power: off, Connection: types.VirtualMachineConnectionStateInvalid},
		`"standby"`:      {Power: "standby"},
	} {
		vm.SetState(state)
		h.WantPower(t, d, vm.Target(), fencing.PowerUnreadable, says, vm.Target().Address)
	}
}

func TestDisconnectedHostTakesNoCommand(t *testing.T) {
	_, vm, d := start(t)
	vm.SetState(vcenter.State{Connection: types.VirtualMachineConnectionStateDisconnected})
	_, err := d.Isolate(h.Within(t), vm.Target(), h.Permit(vm.Target()))
	h.WantError(t, err, fencing.ErrUnreachable, "plan-for-a-dead-hypervisor")
}

func TestSuspendedVMIsPoweredOffButNeverResumed(t *testing.T) {
	_, vm, d := start(t)
	vm.SetState(vcenter.State{Power: types.VirtualMachinePowerStateSuspended})
	_, err := d.Release(h.Within(t), vm.Target())
	h.WantError(t, err, fencing.ErrUnsupported, "saved memory")
	r, err := d.Isolate(h.Within(t), vm.Target(), h.Permit(vm.Target()))
	if got := vm.Commands(t); err != nil || r.Before != fencing.PowerUnreadable || got != (conformance.Commands{Off: 1}) {
		t.Errorf("receipt %+v (%v) after the commands %+v, want one Off", r, err, got)
	}
	h.WantPower(t, d, vm.Target(), fencing.PowerOff)
}

func TestCopyIsNotTakenForTheHost(t *testing.T) {
	for name, uuid := range map[string]string{"with the same UUID": machineA, "with its other byte order": strings.ToLower(machineASwapped)} {
		t.Run(name, func(t *testing.T) {
			c, vm, d := start(t)
			replica := c.AddVM(t, uuid, nil)
			replica.SetOn(t, false)
			h.WantRefused(t, d, vm.Target(), fencing.ErrIdentity, "new UUIDs", machineA)
			vm.Unregister(t)
			h.WantPower(t, d, vm.Target(), fencing.PowerUnreadable, "another VM with its UUID")
			if !vm.On(t) || replica.Commands(t) != (conformance.Commands{}) {
				t.Error("a VM was commanded")
			}
		})
	}
	t.Run("that appears when the VM has left", func(t *testing.T) {
		c, vm, d := start(t)
		vm.Unregister(t)
		restored := c.AddVM(t, machineA, nil)
		restored.SetOn(t, false)
		h.WantPower(t, d, vm.Target(), fencing.PowerUnreadable)
		restored.SetOn(t, true)
		h.WantPower(t, d, vm.Target(), fencing.PowerOn)
		restored.SetOn(t, false)
		h.WantPower(t, d, vm.Target(), fencing.PowerOff)
	})
}

func TestOnlyADestroyedVMIsGone(t *testing.T) {
	type world struct {
		*vcenter.Center
		vm *vcenter.VM
		d  vsphere.Driver
	}
	for name, c := range map[string]struct {
		happens func(*testing.T, *world)
		gone    bool
	}{
		"it is powered off and deleted": {func(t *testing.T, w *world) { w.vm.Destroy(t) }, true},
		"it is deleted after it has read Off": {func(t *testing.T, w *world) {
			w.vm.SetOn(t, false)
			h.WantPower(t, w.d, w.vm.Target(), fencing.PowerOff)
			w.vm.DeleteOrphan(t)
		}, true},
		"it leaves the inventory":        {func(t *testing.T, w *world) { w.vm.Unregister(t) }, false},
		"it is called off, and leaves":   {func(t *testing.T, w *world) { w.vm.Switch(t, false); w.vm.Unregister(t) }, false},
		"it is deleted as an orphan":     {func(t *testing.T, w *world) { w.vm.DeleteOrphan(t) }, false},
		"the orphan was off before that": {func(t *testing.T, w *world) { w.vm.Switch(t, false); w.vm.Switch(t, true); w.vm.DeleteOrphan(t) }, false},
		"it leaves, and another is destroyed": {func(t *testing.T, w *world) {
			w.vm.Switch(t, false)
			w.vm.Unregister(t)
			w.AddVM(t, machineB, nil).Destroy(t)
		}, false},
		"it was last seen as an orphan": {func(t *testing.T, w *world) {
			w.vm.SetState(vcenter.State{Connection: types.VirtualMachineConnectionStateOrphaned})
			h.WantPower(t, w.d, w.vm.Target(), fencing.PowerUnreadable)
			w.vm.Destroy(t)
		}, false},
		"the driver has never seen it": {func(t *testing.T, w *world) { w.vm.Destroy(t); w.d = vsphere.New() }, false},
	} {
		t.Run(name, func(t *testing.T) {
			var w world
			w.Center, w.vm, w.d = start(t)
			w.ReadOnly.Store(true)
			if c.happens(t, &w); c.gone {
				h.WantPower(t, w.d, w.vm.Target(), fencing.PowerGone, "destroyed")
			} else {
				h.WantRefused(t, w.d, w.vm.Target(), fencing.ErrNotFound)
			}
		})
	}
}

func TestRightsOfTheAccount(t *testing.T) {
	c, vm, d := start(t)
	h.WantError(t, d.CheckRights(h.Within(t), vm.Target()), nil)
	c.ReadOnly.Store(true)
	h.WantError(t, d.CheckRights(h.Within(t), vm.Target()), fencing.ErrDenied, "add the privilege VirtualMachine.Interact.PowerOff")
	_, err := d.Isolate(h.Within(t), vm.Target(), h.Permit(vm.Target()))
	h.WantError(t, err, fencing.ErrDenied, "VirtualMachine.Interact.PowerOff")
	c.Blind.Store(true)
	h.WantRefused(t, d, vm.Target(), fencing.ErrDenied, "System.Read", "give it a role")
	if !vm.On(t) {
		t.Error("the VM is off")
	}
}

func TestBadInput(t *testing.T) {
	c, vm, d := start(t)
	authority := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Certificate().Raw}))
	for name, c := range map[string]struct {
		change func(*fencing.Target)
		want   error
		says   string
	}{
		"an authority in place of the fingerprint": {func(t *fencing.Target) { t.Options = map[string]string{"certificateAuthority": authority} }, nil, ""},
		"blanks around the user":                   {func(t *fencing.Target) { t.Credentials.Username += " " }, nil, ""},
		"nothing about the certificate":            {func(t *fencing.Target) { t.Options = nil }, fencing.ErrUnreachable, vm.Target().Options["certificateSHA256"]},
		"another certificate":                      {func(t *fencing.Target) { t.Options["certificateSHA256"] = strings.Repeat("ab", 32) }, fencing.ErrUnreachable, "not that of option certificateSHA256"},
		"an option of a fence agent":               {func(t *fencing.Target) { t.Options["ssl_insecure"] = "1" }, fencing.ErrInvalidTarget, `"ssl_insecure" is not known`},
		"a user without its domain":                {func(t *fencing.Target) { t.Credentials.Username = "fencer" }, fencing.ErrLoginRejected, "with its domain"},
		"no password":                              {func(t *fencing.Target) { t.Credentials.Password = "" }, fencing.ErrSecretMalformed, "password"},
		"a provider ID without a UUID":             {func(t *fencing.Target) { t.Identity, t.ProviderID = "", "vsphere://worker-1" }, fencing.ErrInvalidTarget, `spec.providerID ("vsphere://worker-1")`},
		"a VM of another vCenter":                  {func(t *fencing.Target) { t.Identity = machineUnknown }, fencing.ErrNotFound, "set address"},
		"a Node of a cloud":                        {func(t *fencing.Target) { t.Identity, t.ProviderID = machineUnknown, "aws:///eu-west-1a/i-1" }, fencing.ErrNotFound, "nodeSelector"},
	} {
		t.Run(name, func(t *testing.T) {
			target := vm.Target()
			if c.change(&target); c.want == nil {
				h.WantPower(t, d, target, fencing.PowerOn)
			} else {
				h.WantRefused(t, d, target, c.want, c.says)
			}
		})
	}
}

func TestAnotherServerIsNoVCenter(t *testing.T) {
	for _, page := range []string{"", "{}", `<Envelope xmlns="http://schemas.xmlsoap.org/soap/envelope/"><Body></Body></Envelope>`} {
		s := h.Serve(t, nil, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, page) }, nil)
		h.WantRefused(t, vsphere.New(), s.Target(machineA, vcenter.Account), fencing.ErrUnreachable, "check that address is that of vCenter")
	}
}

func TestEveryCallLogsOut(t *testing.T) {
	c, vm, d := start(t)
	ctx, cancel := context.WithCancel(h.Within(t))
	defer cancel()
	_, err := d.Isolate(ctx, vm.Target(), func(string) error {
		if n := c.Sessions(t); n != 1 {
			t.Errorf("%d sessions are open during a call, want its own", n)
		}
		cancel()
		return nil
	})
	h.WantError(t, err, fencing.ErrUnreachable)
	h.WantError(t, d.CheckRights(h.Within(t), vm.Target()), nil)
	_, err = d.Release(h.Within(t), vm.Target())
	h.WantError(t, err, nil)
	h.WantRefused(t, d, c.Target(machineUnknown, vcenter.Account), fencing.ErrNotFound)
	if n := c.Sessions(t); n != 0 {
		t.Errorf("%d sessions are still open", n)
	}
}
