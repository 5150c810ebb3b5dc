// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package vcenter

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/vmware/govmomi/object"
	"github.com/vmware/govmomi/simulator"
	"github.com/vmware/govmomi/vim25/types"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/conformance"
	"github.com/holdfast-dev/holdfast/test/doubles/hypervisors"
)

// State is what vCenter says of a VM whatever its machine does. Empty fields are the machine's.
type State struct {
	Power      types.VirtualMachinePowerState
	Connection types.VirtualMachineConnectionState
}

// VM is a VM of vcsim with a machine in it.
type VM struct {
	*hypervisors.Machine
	center *Center

	mu sync.Mutex
	// object is nil while the VM is not in the inventory.
	object *object.VirtualMachine
	name   string
	state  State
}

// AddVM adds a VM with that BIOS UUID. With a nil power it runs nothing, and is on.
func (c *Center) AddVM(t testing.TB, uuid string, power hypervisors.Power) *VM {
	vm := &VM{Machine: c.NewMachine(uuid, power), center: c}
	vm.Restore(t)
	return vm
}

// Target reaches the VM.
func (vm *VM) Target() fencing.Target {
	target := vm.center.Target(vm.UUID, Account)
	target.ProviderID = "vsphere://" + vm.UUID
	return target
}

// SetState sets what vCenter says.
func (vm *VM) SetState(s State) {
	vm.mu.Lock()
	defer vm.mu.Unlock()
	vm.state = s
}

// refresh tells vcsim the state of the machine.
func (vm *VM) refresh(ctx *simulator.Context) types.BaseMethodFault {
	if vm.center.Blind.Load() {
		return &types.NoPermission{PrivilegeId: "System.Read"}
	}
	vm.mu.Lock()
	defer vm.mu.Unlock()
	on, err := vm.SeemsOn(ctx)
	if err != nil || vm.object == nil {
		return &types.SystemError{Reason: fmt.Sprint("the machine cannot be read: ", err)}
	}
	power, uuid := types.VirtualMachinePowerStatePoweredOff, vm.UUID
	if on {
		power = types.VirtualMachinePowerStatePoweredOn
	}
	switch vm.center.Fault() {
	case conformance.FaultUnreadable:
		power = types.VirtualMachinePowerStateSuspended
	case conformance.FaultWrongIdentity:
		uuid = hypervisors.OtherUUID
	}
	vm.update(ctx, types.PropertyChange{Name: "config.uuid", Val: uuid}, types.PropertyChange{Name: "runtime.powerState", Val: cmp.Or(vm.state.Power, power)},
		types.PropertyChange{Name: "runtime.connectionState", Val: cmp.Or(vm.state.Connection, types.VirtualMachineConnectionStateConnected)})
	return nil
}

// resetUUID lets a search find the VM by the UUID of its machine, also after a reading has had another.
func (vm *VM) resetUUID(ctx *simulator.Context) {
	vm.mu.Lock()
	defer vm.mu.Unlock()
	if vm.object != nil {
		vm.update(ctx, types.PropertyChange{Name: "config.uuid", Val: vm.UUID})
	}
}

func (vm *VM) update(ctx *simulator.Context, changes ...types.PropertyChange) {
	ctx.Map.AtomicUpdate(ctx, ctx.Map.Get(vm.object.Reference()), changes)
}

// command switches the machine. vcsim then runs the task.
func (vm *VM) command(ctx *simulator.Context, on bool) types.BaseMethodFault {
	vm.mu.Lock()
	defer vm.mu.Unlock()
	switch {
	case vm.center.ReadOnly.Load():
		return &types.NoPermission{PrivilegeId: "VirtualMachine.Interact.PowerOff"}
	case vm.state.Connection == types.VirtualMachineConnectionStateDisconnected:
		return &types.HostNotConnected{}
	}
	vm.state.Power = ""
	if err := vm.Command(ctx, on); err != nil {
		return &types.SystemError{Reason: err.Error()}
	}
	return nil
}

// Restore adds the VM to the inventory under a new ID, unless it is there.
func (vm *VM) Restore(t testing.TB) {
	vm.mu.Lock()
	defer vm.mu.Unlock()
	if vm.object != nil {
		return
	}
	c, ctx := vm.center, context.Background()
	folder := object.NewFolder(c.admin, c.model.Map().Any("Datacenter").(*simulator.Datacenter).VmFolder)
	pool := object.NewResourcePool(c.admin, c.model.Map().Any("ResourcePool").Reference())
	vm.name = fmt.Sprintf("worker-%d", c.made.Add(1))
	task, err := folder.CreateVM(ctx, types.VirtualMachineConfigSpec{Name: vm.name, Uuid: vm.UUID, GuestId: "otherGuest",
		Files: &types.VirtualMachineFileInfo{VmPathName: "[LocalDS_0]"}}, pool, nil)
	vm.object = object.NewVirtualMachine(c.admin, vm.await(t, task, err).Result.(types.ManagedObjectReference))
	c.vms.Store(vm.object.Reference(), vm)
}

// await waits until a task has succeeded.
func (vm *VM) await(t testing.TB, task *object.Task, err error) *types.TaskInfo {
	t.Helper()
	must(t, err)
	running := vm.center.model.Map().Get(task.Reference()).(*simulator.Task)
	running.Wait()
	if running.Info.Error != nil {
		t.Fatalf("%s: %T", running.Info.DescriptionId, running.Info.Error.Fault)
	}
	return &running.Info
}

func (vm *VM) setPower(power types.VirtualMachinePowerState) {
	vm.update(vm.center.model.Service.Context, types.PropertyChange{Name: "runtime.powerState", Val: power})
}

// Destroy powers the VM off and deletes it from disk, as Cluster API does.
func (vm *VM) Destroy(t testing.TB) {
	vm.SetOn(t, false)
	vm.Switch(t, false)
	vm.DeleteOrphan(t)
}

// Switch has an administrator switch the VM by a task, which leaves an event. The machine stays as it is.
func (vm *VM) Switch(t testing.TB, on bool) {
	vm.mu.Lock()
	defer vm.mu.Unlock()
	before, start := types.VirtualMachinePowerStatePoweredOn, vm.object.PowerOff
	if on {
		before, start = types.VirtualMachinePowerStatePoweredOff, vm.object.PowerOn
	}
	vm.setPower(before)
	task, err := start(context.Background())
	vm.await(t, task, err)
}

// DeleteOrphan deletes the VM without powering it off.
func (vm *VM) DeleteOrphan(t testing.TB) {
	vm.leave(func() {
		task, err := vm.object.Destroy(context.Background())
		vm.await(t, task, err).EntityName = vm.name // vcsim has the ID there
	})
}

// Unregister removes the VM from the inventory. Its machine runs on, as when its ESXi host is removed.
func (vm *VM) Unregister(t testing.TB) {
	vm.leave(func() { must(t, vm.object.Unregister(context.Background())) })
}

func (vm *VM) leave(remove func()) {
	vm.mu.Lock()
	defer vm.mu.Unlock()
	vm.setPower(types.VirtualMachinePowerStatePoweredOff) // vcsim removes no other VM
	remove()
	vm.center.vms.Delete(vm.object.Reference())
	vm.object = nil
}
