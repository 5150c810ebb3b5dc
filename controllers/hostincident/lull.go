// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/host/hoststate"
)

// A full host that is proven off spends most of its rush waiting: for the storage between two turns of releases and after the
// last, and then for the successors. Such a lull needs a live look only when the last one has got too old, or the watches show its end.

// lullPeriod is how often a host in a lull is checked.
const lullPeriod = 500 * time.Millisecond

// lull is the time after a round in which the host may have nothing to do.
type lull struct {
	last *hoststate.State
	// until is when the next turn is due although volumes are still being detached.
	until evidence.Instant
}

// mayLull begins a lull if the round allows that. None follows the first turn, because the steps that speed up the storage come
// after that.
func (r *round) mayLull() {
	s := r.state
	resets := slices.ContainsFunc(s.Seen.Addresses, func(a evidence.Address) bool { return a.Resetting })
	awaitsSnapshot := slices.ContainsFunc(s.Seen.RestorePoints, evidence.RestorePoint.Awaited)
	allDone := len(r.done) >= len(s.Plan.Actions)
	if !r.reconciler.Rush.Has(s.Seen.Host.Node) || !s.OnlyReleases() || !allDone || resets || awaitsSnapshot {
		return
	}
	lasts := evidence.FreshFor
	if len(s.Seen.Writers) > 0 {
		lasts = plan.NextTurnDueIn(s.Seen.Journal, len(s.Plan.Only(plan.DeletePod)))
	}
	r.reconciler.lulls.Store(s.Seen.Host.Node, lull{last: s, until: s.Seen.At + evidence.Instant(lasts)})
}

// inLull reports whether a live look at the host can be left out.
func (r *Reconciler) inLull(ctx context.Context, host string) bool {
	stored, has := r.lulls.Load(host)
	if !has {
		return false
	}
	begun := stored.(lull)
	waits := begun.last.Seen.Journal.Step == evidence.StepRecovering || r.Hosts.IsBeingDetached(ctx, begun.last)
	if waits && r.Hosts.Clock.Instant() < begun.until && r.Hosts.StillStands(ctx, begun.last) {
		return true
	}
	r.lulls.Delete(host)
	return false
}
