// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/permit"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/host/power"
)

// switchOn journals the command that switches the host on, and sends it in the background if a new plan still has it.
func (r *round) switchOn(ctx context.Context, action plan.Action) error {
	if err := r.heed(ctx, action, r.state.AskPermit(action)); err != nil {
		return err
	}
	incident := r.state.Journal.Name()
	undo := r.state.Journal.IntendOn(action.Target, r.reconciler.Hosts.Now())
	if _, err := r.writeJournal(ctx, journal.EqualStatus); err != nil {
		undo()
		return err
	}
	return r.send(ctx, journal.OnCommand, func(ctx context.Context, fresh *round) power.Result {
		if err := fresh.checkStillPlanned(incident, action); err != nil {
			return power.Withdraw(err)
		}
		grant, refusal := fresh.state.Case().PowerOn(action.Target)
		if err := fresh.heed(ctx, action, refusal); err != nil {
			return power.Withdraw(err)
		}
		return fresh.command(action.Target, func(d power.Device) power.Result { return r.reconciler.Devices.SwitchOn(ctx, d, grant) })
	})
}

// warnOfEarlierFence tells people of a node that may have a lasting fault. It gets pods again, as it would with Kubernetes alone.
func (r *round) warnOfEarlierFence() {
	if earlier := r.state.Journal.EarlierFence(r.state.Incidents); earlier != "" {
		r.tellerTo(nil)("Warning", "FencedAgain", "node %s was fenced less than %.0f hours before this, in incident %s. Find out why, and cordon it if its fault may last",
			r.state.Seen.Host.Node, evidence.RepeatedFenceWindow.Hours(), earlier)
	}
}

// cleanUp has a method's driver remove what keeps the host off. A failure is noted in the journal, and does not stop the plan.
func (r *round) cleanUp(ctx context.Context, grant permit.PowerBack, method string) error {
	result := r.command(method, func(d power.Device) power.Result { return r.reconciler.Devices.CleanUp(ctx, d, grant) })
	r.state.Journal.NoteCleanUp(method, r.state.Methods, result.Answer)
	return nil
}

func (r *round) command(method string, give func(power.Device) power.Result) power.Result {
	if d, usable := r.state.Device(method); usable {
		return give(d)
	}
	return power.Withdraw(errNoMethod)
}
