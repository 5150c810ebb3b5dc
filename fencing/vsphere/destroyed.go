// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package vsphere

import (
	"context"
	"slices"
	"time"

	"github.com/vmware/govmomi/vim25/methods"
	"github.com/vmware/govmomi/vim25/types"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/internal/hypervisor"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

const (
	// clockSlack is how far vCenter's clock may be behind. With more, no VM is Gone.
	clockSlack = 5 * time.Minute
	// maxRecords is the most tasks or events that vCenter returns at once.
	maxRecords = 1000
)

// destroyed reports whether vCenter's history shows that the VM of an observation was powered off and then deleted from disk.
// Absence from the inventory shows nothing: a VM runs on when it moves to another vCenter, when its ESXi host is removed,
// and when the account loses its role. A deletion alone shows too little, because an orphaned VM can be deleted while
// another host runs it. What cannot be read is not shown.
func (s *session) destroyed(ctx context.Context, last hypervisor.Observation) bool {
	since := last.At.Add(-clockSlack)
	return s.deleted(ctx, last.VM, since) && (last.Power == fencing.PowerOff || s.poweredOff(ctx, last.VM, since))
}

// deleted reports whether a task has deleted the VM. The name counts too, because a vCenter that was restored from a
// backup gives IDs out again.
func (s *session) deleted(ctx context.Context, vm hypervisor.VM, since time.Time) bool {
	if s.service.TaskManager == nil {
		return false
	}
	// A filter cannot name an entity that exists no more. The collector ends with the session.
	collector, err := answer(methods.CreateCollectorForTasks(ctx, s.client, &types.CreateCollectorForTasks{This: *s.service.TaskManager, Filter: types.TaskFilterSpec{
		Time:  &types.TaskFilterSpecByTime{TimeType: types.TaskFilterSpecTimeOptionQueuedTime, BeginTime: &since},
		State: []types.TaskInfoState{types.TaskInfoStateSuccess},
	}}))
	if err != nil {
		return false
	}
	for {
		page, err := answer(methods.ReadNextTasks(ctx, s.client, &types.ReadNextTasks{This: collector.Returnval, MaxCount: maxRecords}))
		if err != nil || len(page.Returnval) == 0 {
			return false
		}
		if slices.ContainsFunc(page.Returnval, func(t types.TaskInfo) bool {
			return t.DescriptionId == "VirtualMachine.destroy" && t.State == types.TaskInfoStateSuccess &&
				t.Entity != nil && t.Entity.Value == vm.ID && foreign.ID(t.EntityName, hypervisor.MaxName) == vm.Name
		}) {
			return true
		}
	}
}

// poweredOff reports whether the last event about the VM's power says that it went off.
func (s *session) poweredOff(ctx context.Context, vm hypervisor.VM, since time.Time) bool {
	if s.service.EventManager == nil {
		return false
	}
	found, err := answer(methods.QueryEvents(ctx, s.client, &types.QueryEvents{This: *s.service.EventManager, Filter: types.EventFilterSpec{
		Time:        &types.EventFilterSpecByTime{BeginTime: &since},
		EventTypeId: []string{"VmPoweredOffEvent", "VmPoweredOnEvent", "DrsVmPoweredOnEvent", "VmRestartedOnAlternateHostEvent"},
	}}))
	if err != nil || len(found.Returnval) >= maxRecords {
		return false
	}
	var last types.BaseEvent
	for _, event := range found.Returnval {
		if e := event.GetEvent(); e.Vm != nil && e.Vm.Vm.Value == vm.ID && (last == nil || e.Key > last.GetEvent().Key) {
			last = event
		}
	}
	_, off := last.(*types.VmPoweredOffEvent)
	return off
}
