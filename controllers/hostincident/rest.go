// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"cmp"
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/host/hoststate"
)

// An incident that only waits rests: between two live looks it is watched by peeks, which make no request of their own.

const (
	// restPeriod is the time between two live looks. All rests end at its multiples, so that those looks share their lists. It is
	// longer than the interval of the status, so each of them writes that.
	restPeriod = evidence.Instant(40 * time.Second)
	// peekInterval is the longest time between two peeks. Events and renewals of the host's Lease cause one at once.
	peekInterval = plan.MaxAgeSuspected
)

// rest is the time after a live look that has found nothing to do.
type rest struct {
	kept  *hoststate.Kept
	until evidence.Instant
	// node is the fingerprint that the Node had, and renewal when its Lease was last seen to be renewed.
	node    string
	renewal evidence.Instant
}

// mayRest begins a rest if the live look allows that.
func (r *round) mayRest() {
	if r.state.Journal == nil || r.state.SourceJustFailed() {
		return
	}
	if r.state.Node != nil && len(r.done) == 0 && r.state.OnlyWaits() {
		r.reconciler.rests.Store(r.state.Seen.Host.Node, rest{kept: r.state.Keep(), until: (r.state.Seen.At/restPeriod + 1) * restPeriod,
			node: nodeFingerprint(r.state.Node), renewal: r.state.Seen.Lease.RenewalSeen()})
	}
}

// restsFor returns the time until the next peek. It is zero if the host needs a live look.
func (r *Reconciler) restsFor(ctx context.Context, host string) time.Duration {
	stored, has := r.rests.Load(host)
	if !has {
		return 0
	}
	begun := stored.(rest)
	node, next := r.Hosts.Peek(ctx, begun.kept)
	if left := begun.until.Sub(r.Hosts.Clock.Instant()); left > 0 && node != nil && nodeFingerprint(node) == begun.node {
		return min(left, peekInterval, cmp.Or(next, left))
	}
	r.rests.Delete(host)
	return 0
}

// renewedAtRest returns the hosts whose kubelet has renewed its Lease since their rest began.
func (r *Reconciler) renewedAtRest() (hosts []string) {
	for host, begun := range r.rests.Range {
		if r.Hosts.Leases.Lease(host.(string), true, false).RenewalSeen() != begun.(rest).renewal {
			hosts = append(hosts, host.(string))
		}
	}
	return hosts
}
