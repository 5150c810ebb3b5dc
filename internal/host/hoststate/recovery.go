// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"

	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/report"
)

// Recovery is the state of the apps that a closed incident still waits for.
type Recovery struct {
	// Apps serve again, or want no successor any more.
	Apps []string
	// Obstacle says what keeps one of the others from serving. It is empty if nothing is known.
	Obstacle string
}

// RecoveryAfter looks at the successors of the pods that a closed incident has released. They may be on its own host.
func (r *Reader) RecoveryAfter(ctx context.Context, closed *v1alpha1.HostIncident) (Recovery, error) {
	var found Recovery
	l := r.newLook(closed.Spec.NodeName, fromCache, r.Cache)
	asked := map[types.NamespacedName]bool{}
	for _, p := range closed.Status.Pods {
		key := types.NamespacedName{Namespace: p.Namespace, Name: p.App}
		if !report.AwaitsSuccessor(p) || asked[key] {
			continue
		}
		asked[key] = true
		app, err := l.lostApp(ctx, key, nil)
		if err != nil {
			return Recovery{}, err
		}
		lost := journal.AwaitedPods(closed, key.String())
		if app == nil || app.ServesAgain(lost, r.successorServes) {
			found.Apps = append(found.Apps, key.String())
		} else if found.Obstacle == "" {
			found.Obstacle = app.SuccessorObstacle(ctx, r.Cache, lost, r.failedCreatesOf(ctx, app))
		}
	}
	return found, nil
}
