// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// A fenced node may await its repair for weeks. Between two live readings it is watched through the cache, which costs no request.

// restPoll is the time between two such looks.
const restPoll = time.Second

// rest is the time after a live reading that has found nothing to do.
type rest struct {
	since evidence.Instant
	// node is the fingerprint that the Node had.
	node string
}

// beginRest notes that a host awaits its repair.
func (r *Reconciler) beginRest(ctx context.Context, host string) {
	if cached := r.Hosts.Cached(ctx, host); cached.Node != nil {
		r.rests.Store(host, rest{since: cached.Seen.At, node: nodeFingerprint(cached.Node)})
	}
}

// restsOn reports whether a host needs no live reading yet. Otherwise its rest is over.
func (r *Reconciler) restsOn(ctx context.Context, host string) bool {
	stored, has := r.rests.Load(host)
	if !has {
		return false
	}
	begun, cached := stored.(rest), r.Hosts.Cached(ctx, host)
	unchanged := cached.Node != nil && nodeFingerprint(cached.Node) == begun.node
	if unchanged && cached.StaysSilent() && cached.Seen.At.Sub(begun.since) < plan.RestFor {
		return true
	}
	r.rests.Delete(host)
	return false
}
