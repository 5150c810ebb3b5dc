// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"time"

	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/internal/manager/liveread"
)

// nextRecovery is how often a closed incident is looked at while one of its applications does not serve.
const nextRecovery = 10 * time.Second

// followRecoveries keeps the host's closed incidents up to date until their applications serve. It reports whether there is one.
func (r *round) followRecoveries(ctx context.Context) (following bool) {
	for i := range r.Incidents {
		h := &r.Incidents[i]
		if h.Spec.NodeName != r.Seen.Host.Node || !report.ClosedUnrecovered(&h.Status) {
			continue
		}
		following = true
		if err := r.recordRecovery(ctx, h); err != nil {
			logf.FromContext(ctx).Info("Cannot update a closed incident, retrying", "incident", h.Name, "because", err.Error())
		}
	}
	return following
}

func (r *round) recordRecovery(ctx context.Context, closed *v1alpha1.HostIncident) error {
	ctx, done := context.WithTimeout(ctx, liveread.Timeout+evidence.MaxLag)
	defer done()
	found, err := r.Hosts.RecoveryAfter(ctx, closed)
	if err != nil {
		return err
	}
	changed := journal.WithRecovery(closed, found.Apps, found.Obstacle, r.Hosts.Now())
	if changed == nil {
		return nil
	}
	return r.Client.Status().Update(ctx, changed)
}
