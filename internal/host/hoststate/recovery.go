// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
)

// RecoveryAfter looks at the apps that an incident follows after its end. Their pods may be on its own host.
func (r *Reader) RecoveryAfter(ctx context.Context, closed *v1alpha1.HostIncident) (journal.Recovery, error) {
	found := journal.Recovery{SetBackTo: r.setBackTo(ctx, closed)}
	l := r.newLook(closed.Spec.NodeName, fromCache, r.Cache)
	for _, name := range slices.Sorted(maps.Keys(journal.Losses(&closed.Status))) {
		loss, awaited := journal.AwaitedLoss(closed, name)
		if !awaited && !slices.ContainsFunc(closed.Status.Outages, func(o v1alpha1.Outage) bool { return o.App == name && report.Lasts(o) }) {
			continue
		}
		app, err := l.lostApp(ctx, keyOf(name), nil)
		if err != nil {
			return journal.Recovery{}, err
		}
		service := evidence.Service{App: name}
		if app != nil {
			service = app.Service(loss, guardedapp.AnyHost, r.successorServes)
		}
		found.Services = append(found.Services, service)
		if service.Serving >= service.Wanted && (app == nil || !awaited || app.ServesAgain(loss, r.successorServes)) {
			found.Apps = append(found.Apps, name)
		} else if found.Obstacle == "" && closed.Status.Proof != nil {
			found.Obstacle = cmp.Or(app.SuccessorObstacle(ctx, r.Cache, loss.Pods, r.failedCreatesOf(ctx, app)), app.NotServing(guardedapp.AnyHost, r.successorServes))
		}
	}
	return found, nil
}
