// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardconfig

import (
	"context"
	"slices"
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

// tidyHistory deletes incidents that are over: for each Node all but the newest, and those that are too old. Of the others, it
// labels those that are settled. Each write fails if the incident has changed since the cache was updated.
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
	slices.SortFunc(incidents, func(a, b *v1alpha1.HostIncident) int { return journal.EndedAt(b).Compare(journal.EndedAt(a)) })
	var writes errgroup.Group
	writes.SetLimit(writesAtOnce)
	type series struct {
		node        string
		observeOnly bool
	}
	newer := map[series]int32{}
	for _, h := range incidents {
		surplus := false
		if h.Status.Step.Over() {
			its := series{h.Spec.NodeName, h.Spec.ObserveOnly}
			newer[its]++
			surplus = newer[its] > keep.PerNode || now.Sub(journal.EndedAt(h)) > time.Duration(keep.MaxAgeSeconds)*time.Second
		}
		switch settled := journal.Settled(h, window, now); {
		case surplus && !incidents.StillNeed(h, spec.FenceBudget, now):
			writes.Go(func() error { return r.deleteIncident(ctx, h) })
		case settled != metav1.HasLabel(h.ObjectMeta, v1alpha1.LabelSettled):
			writes.Go(func() error { return r.labelIncident(ctx, h, settled) })
		}
	}
	return writes.Wait()
}

func (r *Reconciler) deleteIncident(ctx context.Context, h *v1alpha1.HostIncident) error {
	gone := &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: h.Name}}
	return client.IgnoreNotFound(r.Client.Delete(ctx, gone, client.Preconditions{UID: &h.UID, ResourceVersion: &h.ResourceVersion}))
}

func (r *Reconciler) labelIncident(ctx context.Context, h *v1alpha1.HostIncident, settled bool) error {
	changed := h.DeepCopy()
	if settled {
		metav1.SetMetaDataLabel(&changed.ObjectMeta, v1alpha1.LabelSettled, "true")
	} else {
		delete(changed.Labels, v1alpha1.LabelSettled)
	}
	return client.IgnoreNotFound(r.Client.Patch(ctx, changed, client.MergeFromWithOptions(h, client.MergeFromWithOptimisticLock{})))
}
