// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"cmp"
	"context"
	"time"

	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/internal/manager/liveread"
)

// A closed incident is looked at so often while one of its applications does not serve: at first, so that the outage ends on time,
// and later.
const nextRecoverySoon, nextRecovery = time.Second, 10 * time.Second

// followRecoveries keeps the host's closed incidents up to date until their applications serve. It returns the time until
// the next look, or zero if there is no such incident.
func (r *round) followRecoveries(ctx context.Context) (next time.Duration) {
	for _, h := range r.state.Incidents {
		if h.Spec.NodeName != r.state.Seen.Host.Node || !report.FollowsApps(&h.Status) {
			continue
		}
		if next = cmp.Or(next, nextRecovery); r.reconciler.Hosts.Clock.Now().Sub(journal.EndedAt(h)) < evidence.RecoveryWithin {
			next = nextRecoverySoon
		}
		if err := r.recordRecovery(ctx, h); err != nil {
			logf.FromContext(ctx).Info("Cannot update a closed incident, retrying", "incident", h.Name, "because", err.Error())
		}
	}
	return next
}

func (r *round) recordRecovery(ctx context.Context, closed *v1alpha1.HostIncident) error {
	ctx, done := context.WithTimeout(ctx, liveread.Timeout+evidence.MaxLag)
	defer done()
	found, err := r.reconciler.Hosts.RecoveryAfter(ctx, closed)
	if err != nil {
		return err
	}
	changed := r.reconciler.Hosts.WithRecovery(closed, found, r.reconciler.Hosts.Now())
	if changed == nil {
		return nil
	}
	if err := r.reconciler.Client.Status().Update(ctx, changed); err != nil {
		return err
	}
	if changed.Status.VolumeSetBack && !closed.Status.VolumeSetBack {
		tell := r.tellerTo(append(r.allApps(), changed))
		tell("Warning", "WritesAtRisk", "node %s: %s", closed.Spec.NodeName, report.DescribeWritesAtRisk(&changed.Status))
	}
	return nil
}
