// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package vsphere

import (
	"context"
	"fmt"
	"slices"

	"github.com/vmware/govmomi/vim25/methods"
	"github.com/vmware/govmomi/vim25/soap"
	"github.com/vmware/govmomi/vim25/types"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/internal/https"
	"github.com/holdfast-dev/holdfast/fencing/internal/hypervisor"
)

// Switch implements hypervisor.Session.
func (s *session) Switch(ctx context.Context, vm hypervisor.VM, on bool) error {
	task, err := s.startTask(ctx, reference(vm.ID), on)
	if err == nil {
		err = hypervisor.Refusal(ctx, func(ctx context.Context) (bool, error) { return s.readTask(ctx, task) })
	}
	if err == nil {
		return nil
	}
	wanted := types.VirtualMachinePowerStatePoweredOff
	if on {
		wanted = types.VirtualMachinePowerStatePoweredOn
	}
	switch fault := faultOf(err).(type) {
	case *types.InvalidPowerState:
		if fault.ExistingState == wanted {
			return nil
		}
		return fmt.Errorf("%w: it refuses the command, because VM %s is %s: switch it in vCenter", fencing.ErrUnreachable, vm.ID, s.quote(string(fault.ExistingState)))
	case *types.HostNotConnected:
		return fmt.Errorf("%w: the ESXi host of VM %s is not connected: repair it (docs/guides/vsphere-proxmox.md#5-plan-for-a-dead-hypervisor)", fencing.ErrUnreachable, vm.ID)
	case types.BaseNoPermission, types.BaseInvalidState, types.BaseTaskInProgress, *types.ManagedObjectNotFound, *types.MethodDisabled, *types.RestrictedVersion:
		return s.failure(err)
	case nil:
		return fmt.Errorf("%w: %s", fencing.ErrUnclear, s.quote(https.Explain(err, s.target.Credentials.Password).Error()))
	default: // vCenter may have passed the command on before it lost the ESXi host
		return fmt.Errorf("%w: it answers %s", fencing.ErrUnclear, faultName(fault))
	}
}

func (s *session) startTask(ctx context.Context, vm types.ManagedObjectReference, on bool) (task types.ManagedObjectReference, err error) {
	if on {
		started, err := answer(methods.PowerOnVM_Task(ctx, s.client, &types.PowerOnVM_Task{This: vm}))
		if err != nil {
			return task, err
		}
		return started.Returnval, nil
	}
	started, err := answer(methods.PowerOffVM_Task(ctx, s.client, &types.PowerOffVM_Task{This: vm}))
	if err != nil {
		return task, err
	}
	return started.Returnval, nil
}

func (s *session) readTask(ctx context.Context, task types.ManagedObjectReference) (running bool, refusal error) {
	p, _ := s.properties(ctx, task, "info") // see hypervisor.Refusal
	info, _ := p["info"].(types.TaskInfo)
	if info.Error != nil && info.Error.Fault != nil {
		return false, soap.WrapVimFault(info.Error.Fault)
	}
	return info.State == types.TaskInfoStateQueued || info.State == types.TaskInfoStateRunning, nil
}

const privilegePowerOff = "VirtualMachine.Interact.PowerOff"

// CheckRights implements hypervisor.Session.
func (s *session) CheckRights(ctx context.Context, vm hypervisor.VM) error {
	if s.service.AuthorizationManager == nil {
		return nil
	}
	has, err := answer(methods.HasPrivilegeOnEntities(ctx, s.client, &types.HasPrivilegeOnEntities{This: *s.service.AuthorizationManager,
		Entity: []types.ManagedObjectReference{reference(vm.ID)}, SessionId: s.id, PrivId: []string{privilegePowerOff}}))
	if err != nil { // an account that may not ask may still have the privilege
		return fmt.Errorf("%w: it does not tell the account's privileges: %s", fencing.ErrUnreachable, s.quote(err.Error()))
	}
	for _, on := range has.Returnval {
		if slices.ContainsFunc(on.PrivAvailability, func(p types.PrivilegeAvailability) bool { return !p.IsGranted }) {
			return fmt.Errorf("%w: the account may read VM %s, but not switch it off: add the privilege %s to its role", fencing.ErrDenied, vm.ID, privilegePowerOff)
		}
	}
	return nil
}
