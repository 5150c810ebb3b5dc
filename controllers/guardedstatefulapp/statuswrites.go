// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/appstate"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
	"github.com/holdfast-dev/holdfast/internal/manager/eventqueue"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// writtenStatuses has the version of each app after its last status update by this process, by key. Without it, a
// reconcile that reads the version before that update from the cache could find that its status needs no change.
type writtenStatuses struct{ sync.Map }

type writtenStatus struct {
	version string
	at      evidence.Instant
}

// updateStatus writes the status of an app.
func (r *Reconciler) updateStatus(ctx context.Context, app *v1alpha1.GuardedStatefulApp) error {
	if err := r.sendStatus(ctx, app); err != nil {
		eventqueue.TellRefusal(r.Events, app, fmt.Errorf("write the status of the app: %w", err))
		return err
	}
	r.statuses.Store(appstate.Key(app), writtenStatus{version: app.ResourceVersion, at: r.Clock.Instant()})
	return nil
}

// checkRead returns a conflict if an app was read from before the last status update.
func (w *writtenStatuses) checkRead(app *v1alpha1.GuardedStatefulApp, clock *monotonic.Clock) error {
	entry, ok := w.Load(appstate.Key(app))
	if !ok {
		return nil
	}
	last := entry.(writtenStatus)
	if !cacheLags(app.ResourceVersion, last.version, last.at, clock.Instant()) {
		return nil
	}
	return apierrors.NewConflict(v1alpha1.GroupVersion.WithResource("guardedstatefulapps").GroupResource(), app.Name, errors.New("the cache does not show the last status update yet"))
}

// statusMayWait reports whether the app is on its way off a full node, and its status has nothing new to say but a step on that
// way. A blocked incident is no rush, and an app that serves again has no current incident.
func (r *Reconciler) statusMayWait(s *state) bool {
	rushes := slices.ContainsFunc(s.Guarded.Pods, func(p corev1.Pod) bool { return r.Rush.Has(p.Spec.NodeName) })
	if incident := s.CurrentIncident(); incident != nil {
		rushes = r.Rush.Has(incident.Spec.NodeName)
	}
	// Other controllers learn from the status whether such an app guards, and which pods are its own.
	readByOthers := !hasFinalizer(&s.App) || trim.LacksSelector(&s.App) || !slices.Equal(s.App.Status.Owners, s.owners)
	// The hold can come before the probes have failed often enough.
	seemsHealthy := slices.ContainsFunc(s.App.Status.Members, func(m v1alpha1.Member) bool {
		return m.Held != "" && m.Healthy == evidence.ServingYes.String()
	})
	return rushes && !readByOthers && !seemsHealthy && s.App.Status.ObservedGeneration == s.App.Generation && s.showsAllHolds()
}

func (s *state) showsAllHolds() bool {
	for i := range s.Guarded.Pods {
		p := &s.Guarded.Pods[i]
		hold := p.Labels[v1alpha1.LabelHold]
		shows := func(m v1alpha1.Member) bool { return m.PodUID == string(p.UID) && m.Held == hold }
		if hold != "" && !slices.ContainsFunc(s.App.Status.Members, shows) {
			return false
		}
	}
	return slices.Equal(s.App.Status.HeldVolumes, s.HeldVolumes)
}
