// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"errors"
	"fmt"
	"time"

	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// restartKubelet has the host's agent restart the kubelet: journal the intent, read the state again, plan again, ask
// the agent, journal the answer. The call ends after CallDeadline, because nothing else reconciles the host meanwhile.
func (r *round) restartKubelet(ctx context.Context, action plan.Action) error {
	id, err := r.recordRestartIntent(ctx, action)
	if err != nil {
		return err
	}
	call, done := context.WithTimeout(ctx, r.reconciler.Hosts.CallDeadline)
	defer done()
	logf.FromContext(ctx).Info("Asking the agent to restart the kubelet", "host", r.state.Seen.Host.Node,
		"boot", r.state.Seen.Host.BootID, "because", r.why(action))
	request := wire.RestartRequest{BootID: r.state.Seen.Host.BootID, Reason: foreign.Cut(r.why(action), wire.MaxReasonBytes),
		WindowMillis: (plan.RepairWindow - restartWindowMargin).Milliseconds()}
	answer, err := r.reconciler.Agents.Restart(call, r.state.Seen.Host.Node, request)
	switch {
	case err == nil:
		r.recordRestartResult(id, v1alpha1.RepairDone, fmt.Sprintf("%s: %s", answer.By, answer.State))
	case errors.Is(err, wire.ErrNothingDone):
		r.recordRestartResult(id, v1alpha1.RepairFailed, err.Error())
	default:
		r.recordRestartResult(id, v1alpha1.RepairUnclear, err.Error())
	}
	return nil // record writes the result
}

// recordRestartIntent journals a restart and plans again. It does so for one host at a time, so that each sees the
// restarts that the others have journalled.
func (r *round) recordRestartIntent(ctx context.Context, action plan.Action) (memory.Command, error) {
	r.reconciler.restartMu.Lock()
	defer r.reconciler.restartMu.Unlock()
	id := r.state.Journal.IntendRestart(r.why(action), r.reconciler.Hosts.Now())
	if _, err := r.writeJournal(ctx, journal.EqualStatus); err != nil {
		return id, err
	}
	err := r.reconciler.roundFor(r.reconciler.Hosts.FreshBefore(ctx, r.state.Seen.Host.Node, id)).checkStillPlanned(r.state.Journal.Name(), action)
	if err != nil {
		r.recordRestartResult(id, v1alpha1.RepairWithdrawn, err.Error())
	}
	return id, err
}

// recordRestartResult notes the result of a restart, which record writes.
func (r *round) recordRestartResult(id memory.Command, state v1alpha1.RepairState, words string) {
	words = r.state.Journal.AnswerRestart(id, state, words, r.reconciler.Hosts.Now())
	r.event("Warning", "RestartKubelet", "node %s: restart %s of the kubelet is %s: %s", r.state.Seen.Host.Node, id, state, words)
}

// restartWindowMargin is by how much the agent's window is shorter than the journal's, so that the agent accepts the
// next restart that the journal allows.
const restartWindowMargin = time.Minute
