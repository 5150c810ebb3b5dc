// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package history keeps old incidents from slowing down live reads. Decoding a few thousand takes longer than a read may.
package history

import (
	"context"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/journal"
)

// Reader reads past the cache. Only its list of all incidents takes some objects from the cache, namely those that are
// [journal.Settled]. Nobody may change that list.
type Reader struct {
	// Reader has no cache.
	client.Reader
	Cache client.Reader
	Clock clock.PassiveClock
}

// List implements client.Reader.
func (r Reader) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	incidents, is := list.(*v1alpha1.HostIncidentList)
	if o := (&client.ListOptions{}).ApplyOptions(opts); is && o.LabelSelector == nil && o.FieldSelector == nil && o.Limit == 0 {
		if whole, err := r.listQuickly(ctx, incidents); whole || err != nil {
			return err
		}
	}
	return r.Reader.List(ctx, list, opts...)
}

// listQuickly lists the incidents without the label live, and adds the others from the cache. It trusts no label: it gives up
// if it would have to add one that is not settled, by its own content. So a wrong label or a stale cache only costs time.
// A budget's window of more than a day is left to the label. Until that follows, the budget counts copies that no longer change.
//
// The cache is read first, because a later one would often have a new incident that the live list lacks.
func (r Reader) listQuickly(ctx context.Context, list *v1alpha1.HostIncidentList) (whole bool, err error) {
	var cached, live v1alpha1.HostIncidentList
	if r.Cache.List(ctx, &cached, client.UnsafeDisableDeepCopy) != nil {
		return false, nil
	}
	unlabelled, err := labels.NewRequirement(v1alpha1.LabelSettled, selection.DoesNotExist, nil)
	if err != nil {
		return false, err
	}
	if err := r.Reader.List(ctx, &live, client.MatchingLabelsSelector{Selector: labels.NewSelector().Add(*unlabelled)}); err != nil {
		return false, err
	}
	var all []*v1alpha1.HostIncident
	listed, now := map[string]bool{}, r.Clock.Now()
	for i := range live.Items {
		all, listed[live.Items[i].Name] = append(all, &live.Items[i]), true
	}
	for i := range cached.Items {
		switch h := &cached.Items[i]; {
		case listed[h.Name]:
		case journal.Settled(h, 0, now):
			all = append(all, h)
		default:
			return false, nil
		}
	}
	slices.SortFunc(all, func(a, b *v1alpha1.HostIncident) int { return strings.Compare(a.Name, b.Name) }) // as the API server does
	*list = v1alpha1.HostIncidentList{Items: make([]v1alpha1.HostIncident, len(all))}
	for i, h := range all {
		list.Items[i] = *h
	}
	return true, nil
}
