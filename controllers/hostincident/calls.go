// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/internal/host/power"
)

// send runs a journalled command in the background, because a device may take minutes. The command gets a round of its own,
// whose state is read anew. send must be called before anything else reconciles the host.
func (r *round) send(ctx context.Context, id memory.Command, command func(context.Context, *round) power.Result) error {
	host := r.state.Seen.Host.Node
	remembered := r.state.Journal.Memory()
	remembered.Calls.Begin(id)
	return r.reconciler.Devices.Go(ctx, host, func(ctx context.Context) {
		answer := memory.Answer{State: evidence.AttemptUnclear, Message: "the call was interrupted", Called: true}
		defer func() {
			answer.At = r.reconciler.Hosts.Clock.Now()
			remembered.Calls.End(id, answer)
		}()
		result := command(ctx, r.reconciler.roundFor(r.reconciler.Hosts.FreshBefore(ctx, host, id)))
		if answer = result.Answer; result.OffAt != 0 {
			remembered.Accepted.Since(id, result.OffAt)
		}
	})
}

// reportAnswers sends an event for each command that was answered since the last reconcile.
func (r *round) reportAnswers() {
	if r.state.Journal == nil {
		return
	}
	host := r.state.Seen.Host.Node
	calls := &r.state.Journal.Memory().Calls
	for _, a := range r.state.Journal.Incident().Status.Attempts {
		if answer, came := calls.TakeUnreported(memory.Command(a.ID)); came {
			r.event("Warning", "Isolate", "node %s: Off command %s by %s is %s: %s", host, a.ID, a.Method, answer.State, answer.Message)
		}
	}
	if answer, came := calls.TakeUnreported(journal.RebootCommand); came {
		r.event("Warning", "Reboot", "node %s is not switched off, because that would erase its disks. The command to reboot it is %s: %s",
			host, answer.State, answer.Message)
	}
	switch answer, _ := calls.TakeUnreported(journal.OnCommand); {
	case !answer.Called:
	case answer.State == evidence.AttemptAccepted:
		r.event("Normal", "SwitchOn", "node %s is switched on again: its device accepted the command", host)
		r.warnOfEarlierFence()
	default:
		r.event("Warning", "SwitchOn", "node %s: the command to switch it on is %s, and is repeated unless the node has power",
			host, answer.State)
	}
}
