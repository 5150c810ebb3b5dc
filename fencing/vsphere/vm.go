// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package vsphere

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/vmware/govmomi/vim25/methods"
	"github.com/vmware/govmomi/vim25/types"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/internal/hypervisor"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

func reference(id string) types.ManagedObjectReference {
	return types.ManagedObjectReference{Type: "VirtualMachine", Value: id}
}

// Find implements hypervisor.Session.
func (s *session) Find(ctx context.Context) (hypervisor.VM, error) {
	began := time.Now()
	if err := s.login(ctx); err != nil {
		return hypervisor.VM{}, err
	}
	ids, err := s.search(ctx)
	if err != nil {
		return hypervisor.VM{}, s.failure(err)
	}
	if len(ids) > 1 {
		return hypervisor.VM{}, s.memory.Several(s.key, ids)
	}
	if len(ids) == 0 {
		if last, seen := s.memory.Last(s.key); seen && s.destroyed(ctx, last) {
			return last.Destroyed(), nil
		}
		return hypervisor.VM{}, fmt.Errorf("%w: the account sees no VM with the BIOS UUID %s: give it a role on the VM or its folder, or set address to the vCenter that has the VM%s",
			fencing.ErrNotFound, s.key.UUID, hypervisor.ForeignAdvice(s.target, Name))
	}
	vm, err := s.read(ctx, ids[0])
	if err != nil {
		return hypervisor.VM{}, s.failure(err)
	}
	return s.memory.Note(s.key, hypervisor.Observation{VM: vm, At: began}, true), nil
}

// search returns the IDs of all VMs with the host's UUID, in either order of its bytes.
func (s *session) search(ctx context.Context) ([]string, error) {
	var ids []string
	for _, uuid := range []string{s.key.UUID, swapped(s.key.UUID)} {
		found, err := answer(methods.FindAllByUuid(ctx, s.client, &types.FindAllByUuid{This: *s.service.SearchIndex, Uuid: uuid, VmSearch: true}))
		if err != nil {
			return nil, err
		}
		for _, vm := range found.Returnval {
			if len(vm.Value) > hypervisor.MaxName {
				return nil, errEmpty
			}
			ids = append(ids, vm.Value)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// swapped reverses the bytes of the first three fields of a UUID. Linux reads them so from SMBIOS 2.6 on, and vSphere does not.
func swapped(u string) string {
	return u[6:8] + u[4:6] + u[2:4] + u[:2] + "-" + u[11:13] + u[9:11] + "-" + u[16:18] + u[14:16] + u[18:]
}

func (s *session) read(ctx context.Context, id string) (hypervisor.VM, error) {
	p, err := s.properties(ctx, reference(id), "name", "config.uuid", "runtime.powerState", "runtime.connectionState")
	if err != nil {
		return hypervisor.VM{}, err
	}
	name, _ := p["name"].(string)
	uuid, _ := p["config.uuid"].(string)
	vm := hypervisor.VM{ID: id, Name: foreign.ID(name, hypervisor.MaxName), UUID: foreign.ID(uuid, hypervisor.MaxName), Power: fencing.PowerUnreadable}
	power, _ := p["runtime.powerState"].(types.VirtualMachinePowerState)
	connection, _ := p["runtime.connectionState"].(types.VirtualMachineConnectionState)
	vm.SavedMemory = power == types.VirtualMachinePowerStateSuspended
	switch {
	case connection != types.VirtualMachineConnectionStateConnected:
		vm.UUID = cmp.Or(vm.UUID, s.key.UUID) // such a VM may have no configuration, and the search has found it
		vm.State = fmt.Sprintf("has the connection state %q, so vCenter does not know its power: repair its ESXi host or datastore (docs/guides/vsphere-proxmox.md#5-plan-for-a-dead-hypervisor)", s.quote(string(connection)))
	case power == types.VirtualMachinePowerStatePoweredOn:
		vm.Power, vm.State = fencing.PowerOn, "is powered on"
	case power == types.VirtualMachinePowerStatePoweredOff:
		vm.Power, vm.State = fencing.PowerOff, "is powered off"
	case vm.SavedMemory:
		vm.State = "is suspended, and would go on writing when it is resumed: resume it, or power it off"
	default:
		vm.State = fmt.Sprintf("has the unknown power state %q", s.quote(string(power)))
	}
	return vm, nil
}
