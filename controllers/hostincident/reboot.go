// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"fmt"

	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/host/power"
)

// reboot journals the command that reboots the host, and sends it in the background if a new plan still has it.
func (r *round) reboot(ctx context.Context, action plan.Action) error {
	if err := r.heed(ctx, action, r.state.AskPermit(action)); err != nil {
		return err
	}
	incident := r.state.Journal.Name()
	if err := r.recordRebootIntent(ctx, action); err != nil {
		return err
	}
	return r.send(ctx, journal.RebootCommand, func(ctx context.Context, fresh *round) power.Result {
		if err := fresh.checkStillPlanned(incident, action); err != nil {
			return power.Withdraw(err)
		}
		grant, refusal := fresh.state.Case().Cut(action.Target)
		if err := fresh.heed(ctx, action, refusal); err != nil {
			return power.Withdraw(err)
		}
		return fresh.command(action.Target, func(d power.Device) power.Result { return r.reconciler.Devices.Reboot(ctx, d, grant, fresh.lastCheck) })
	})
}

// recordRebootIntent journals the command and counts the budget, for one host at a time as for an Off command.
func (r *round) recordRebootIntent(ctx context.Context, action plan.Action) error {
	r.reconciler.offMu.Lock()
	defer r.reconciler.offMu.Unlock()
	undo := r.state.Journal.IntendReboot(action.Target, r.reconciler.Hosts.Now())
	_, err := r.writeJournal(ctx, journal.EqualStatus)
	if err == nil && !r.reconciler.Hosts.CountBudget(ctx, r.state.Seen.Host.Node).Left() {
		err = fmt.Errorf("%w: the fence budget is spent", errPlanChanged)
	}
	if err != nil {
		undo()
	}
	return err
}
