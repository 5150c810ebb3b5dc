// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"context"

	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/internal/cluster/inventory"
)

// whyNotStarted says why a pod of the app is missing or has never started, or returns "". The usual waits of a new pod count only
// after a failover whose incident has closed, because no open incident then shows that the app is still down.
func (r *Reconciler) whyNotStarted(ctx context.Context, s *state) string {
	var failed inventory.FailedCreates
	if s.Guarded.LacksPods() {
		failed = r.recentFailedCreates(ctx, s.App.Namespace)
	}
	var lost []string
	for i := range s.allIncidents {
		h := &s.allIncidents[i]
		awaited := journal.AwaitedPods(h, s.Guarded.Key())
		if len(awaited) > 0 && report.ClosedUnrecovered(&h.Status) {
			return s.Guarded.SuccessorObstacle(ctx, r.Client, awaited, failed)
		}
		lost = append(lost, awaited...)
	}
	return s.Guarded.StartFailure(ctx, r.Client, lost, failed)
}

func (r *Reconciler) recentFailedCreates(ctx context.Context, namespace string) inventory.FailedCreates {
	return r.failedCreates.Get(namespace, r.Clock.Instant(), inventory.FailedCreatesMaxAge, func() inventory.FailedCreates {
		return inventory.ReadFailedCreates(ctx, r.Live, namespace)
	})
}
