// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"

	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/host/power"
)

// switchOn journals the command that switches the host on, and sends it in the background if a new plan still has it.
func (r *round) switchOn(ctx context.Context, action plan.Action) error {
	incident, undo := r.Journal.Name(), r.Journal.IntendOn(action.Target, r.Hosts.Now())
	if _, err := r.writeJournal(ctx, journal.EqualStatus); err != nil {
		undo()
		return err
	}
	return r.send(ctx, journal.OnCommand, func(ctx context.Context, fresh *round) power.Result {
		if err := fresh.checkStillPlanned(incident, action); err != nil {
			return power.Withdraw(err)
		}
		return fresh.command(ctx, action.Target, r.Devices.SwitchOn)
	})
}

// cleanUp has a method's driver remove what keeps the host off.
func (r *round) cleanUp(ctx context.Context, method string) {
	r.Journal.NoteCleanUp(method, r.Methods, r.command(ctx, method, r.Devices.CleanUp).Answer)
}

func (r *round) command(ctx context.Context, method string, give func(context.Context, power.Device) power.Result) power.Result {
	if d, usable := r.Device(method); usable {
		return give(ctx, d)
	}
	return power.Withdraw(errNoMethod)
}
