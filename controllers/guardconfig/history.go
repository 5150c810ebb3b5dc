// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardconfig

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/internal/cluster/history"
)

// writesAtOnce lets a lower retention take effect soon, even while the lists of a long history keep the API server busy.
const writesAtOnce = 16

// tidyHistory deletes the surplus incidents, and labels the others. Each write fails if the incident has changed since the cache was
// updated.
func (r *Reconciler) tidyHistory(ctx context.Context, spec v1alpha1.GuardConfigSpec) error {
	keep, window := spec.IncidentRetention, time.Duration(spec.FenceBudget.WindowSeconds)*time.Second
	if keep.PerNode == 0 || keep.MaxAgeSeconds == 0 || window == 0 {
		return nil // defaults are missing: the retention is unknown
	}
	incidents, err := history.List(ctx, r.Client)
	if err != nil {
		return err
	}
	now := r.Clock.Now()
	surplus := incidents.Surplus(spec, now)
	var writes errgroup.Group
	writes.SetLimit(writesAtOnce)
	for _, h := range incidents {
		due := marks{over: journal.ConcernsNoPolicy(h), settled: journal.Settled(h, window, now)}
		switch {
		case surplus[h]:
			writes.Go(func() error { return r.deleteIncident(ctx, h) })
		case due != marksOf(h):
			writes.Go(func() error { return r.labelIncident(ctx, h, due) })
		}
	}
	return writes.Wait()
}

// marks says which labels an incident has.
type marks struct{ over, settled bool }

func marksOf(h *v1alpha1.HostIncident) marks {
	return marks{over: metav1.HasLabel(h.ObjectMeta, v1alpha1.LabelOver), settled: metav1.HasLabel(h.ObjectMeta, v1alpha1.LabelSettled)}
}

func (r *Reconciler) deleteIncident(ctx context.Context, h *v1alpha1.HostIncident) error {
	gone := &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: h.Name}}
	return client.IgnoreNotFound(r.Client.Delete(ctx, gone, client.Preconditions{UID: &h.UID, ResourceVersion: &h.ResourceVersion}))
}

func (r *Reconciler) labelIncident(ctx context.Context, h *v1alpha1.HostIncident, due marks) error {
	changed := h.DeepCopy()
	for label, has := range map[string]bool{v1alpha1.LabelOver: due.over, v1alpha1.LabelSettled: due.settled} {
		delete(changed.Labels, label)
		if has {
			metav1.SetMetaDataLabel(&changed.ObjectMeta, label, "true")
		}
	}
	return client.IgnoreNotFound(r.Client.Patch(ctx, changed, client.MergeFromWithOptions(h, client.MergeFromWithOptimisticLock{})))
}
