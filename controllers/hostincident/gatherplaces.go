// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"slices"
	"time"

	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/controllers/inventory"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// placeMaxAge is how long an answer to the question whether a pod has another host to go to is used.
const placeMaxAge = 5 * time.Second

// gatherPlaces finds out whether a fence of a silent host would move anything. It stops at the first pod that has another
// host to go to. In doubt a pod has one: a needless fence costs one boot, and a needless wait ten minutes.
func (r *Reconciler) gatherPlaces(ctx context.Context, w *hostState) {
	answers := func(a evidence.App) bool { return a.Exclusive && a.Answered > 0 }
	if w.profile == nil || w.snapshot.Journal.ProofRecorded || w.snapshot.PortRank() > evidence.RankRefused || slices.ContainsFunc(w.snapshot.Apps, answers) {
		return
	}
	others := inventory.OtherHosts{Cache: r.Client, Live: r.Live, HasIncident: w.hasIncident}
	for i := range w.snapshot.Writers {
		writer := &w.snapshot.Writers[i]
		if writer.Finished || w.policy.Stays(writer.App) {
			continue
		}
		writer.NoOtherHost = r.places.Get(writer.UID, r.Clock.Instant(), placeMaxAge, func() (why string) {
			if _, err := r.read(ctx, func(c context.Context) (err error) {
				why, err = others.WhyNone(c, w.pods[writer.UID], w.workloadOf(writer.App))
				return err
			}); err != nil {
				logf.FromContext(ctx).Info("Cannot tell whether a pod could run on another host; assuming that it could", "pod", writer.Namespace+"/"+writer.Name, "because", err.Error())
			}
			return why
		})
		if writer.NoOtherHost == "" && !r.observing { // an Observer records for each pod whether it would move
			return
		}
	}
}

func (w *hostState) workloadOf(app string) *inventory.Workload {
	for i := range w.apps {
		if w.apps[i].Key() == app {
			return w.apps[i].Workload
		}
	}
	return nil
}
