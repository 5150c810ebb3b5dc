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

// mayLull keeps the state of a round after which a lull can begin. None follows the first turn, because the steps that speed up the
// storage come after that.
func (r *round) mayLull() {
	s := r.state
	resets := slices.ContainsFunc(s.Seen.Addresses, func(a evidence.Address) bool { return a.Resetting })
	awaitsSnapshot := slices.ContainsFunc(s.Seen.RestorePoints, evidence.RestorePoint.Awaited)
	if r.reconciler.Rush.Has(s.Seen.Host.Node) && s.OnlyReleases() && !resets && !awaitsSnapshot {
		r.reconciler.lulls.Store(s.Seen.Host.Node, s)
	}
}

// inLull reports whether a live look at the host can be left out.
func (r *Reconciler) inLull(ctx context.Context, host string) bool {
	stored, has := r.lulls.Load(host)
	if !has {
		return false
	}
	last := stored.(*hoststate.State)
	awaitsSuccessors := last.Seen.Journal.Step == evidence.StepRecovering
	if r.Hosts.StillStands(ctx, last) && (awaitsSuccessors || awaitsStorage(&r.Hosts.Cached(ctx, host).Seen)) {
		return true
	}
	r.lulls.Delete(host)
	return false
}

// awaitsStorage reports whether the next pods wait for the volumes of those before them, or only volumes are left.
func awaitsStorage(seen *evidence.Snapshot) bool {
	if len(seen.Writers) > 0 {
		return plan.DetachesLag(seen) > 0
	}
	stays := func(a evidence.Attachment) bool { return !a.BeingDetached() }
	return len(seen.Attachments) > 0 && !slices.ContainsFunc(seen.Attachments, stays)
}
