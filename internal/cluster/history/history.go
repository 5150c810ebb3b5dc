// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package history lists incidents, of which there may be thousands. Decoding them all takes longer than a live read may, and a
// copy of them for each host that is reconciled takes more memory than the manager has.
package history

import (
	"context"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/journal"
)

// Lister is a reader that has a cheaper way to all incidents than its method List.
type Lister interface {
	Incidents(context.Context) (journal.Incidents, error)
}

// List returns all incidents that a reader has. They may be a cache's own objects, so nobody may change them.
func List(ctx context.Context, from client.Reader) (journal.Incidents, error) {
	if lister, is := from.(Lister); is {
		return lister.Incidents(ctx)
	}
	return list(ctx, from, client.UnsafeDisableDeepCopy)
}

func list(ctx context.Context, from client.Reader, opts ...client.ListOption) (journal.Incidents, error) {
	var found v1alpha1.HostIncidentList
	if err := from.List(ctx, &found, opts...); err != nil {
		return nil, err
	}
	return journal.IncidentsIn(found.Items), nil
}

// NewClient creates a manager's client, which is a [Lister].
func NewClient(config *rest.Config, options client.Options) (client.Client, error) {
	c, err := client.New(config, options)
	return cachedClient{Client: c, informers: options.Cache.Reader.(cache.Informers)}, err
}

// cachedClient reads from these informers.
type cachedClient struct {
	client.Client
	informers cache.Informers
}

// Incidents implements [Lister]. Even with client.UnsafeDisableDeepCopy, List would copy a kilobyte of each incident.
func (c cachedClient) Incidents(ctx context.Context) (journal.Incidents, error) {
	informer, err := c.informers.GetInformer(ctx, &v1alpha1.HostIncident{})
	if err != nil {
		return nil, err
	}
	if !informer.HasSynced() { // its store would look as if no incident were open
		return nil, &cache.ErrCacheNotStarted{}
	}
	stored := informer.(toolscache.SharedInformer).GetStore().List()
	all := make(journal.Incidents, len(stored))
	for i, o := range stored {
		all[i] = o.(*v1alpha1.HostIncident)
	}
	return all, nil
}

// Reader reads past the cache. Only [List] takes some incidents from the cache, namely those that are [journal.Settled].
type Reader struct {
	// Reader has no cache.
	client.Reader
	Cache client.Reader
	Clock clock.PassiveClock
}

// Incidents implements [Lister]. It lists the incidents without the label live, and adds the others from the cache. It trusts no
// label: it lists all live if it would have to add one that is not settled, by its own content. So a wrong label or a stale cache
// only costs time. A budget's window of more than a day is left to the label. Until that follows, the budget counts copies that
// no longer change.
//
// The cache is read first, because a later one would often have a new incident that the live list lacks.
func (r Reader) Incidents(ctx context.Context) (journal.Incidents, error) {
	cached, err := List(ctx, r.Cache)
	if err != nil {
		return list(ctx, r.Reader)
	}
	unlabelled, err := labels.NewRequirement(v1alpha1.LabelSettled, selection.DoesNotExist, nil)
	if err != nil {
		return nil, err
	}
	all, err := list(ctx, r.Reader, client.MatchingLabelsSelector{Selector: labels.NewSelector().Add(*unlabelled)})
	if err != nil {
		return nil, err
	}
	listed, now := map[string]bool{}, r.Clock.Now()
	for _, h := range all {
		listed[h.Name] = true
	}
	for _, h := range cached {
		switch {
		case listed[h.Name]:
		case journal.Settled(h, 0, now):
			all = append(all, h)
		default:
			return list(ctx, r.Reader)
		}
	}
	slices.SortFunc(all, func(a, b *v1alpha1.HostIncident) int { return strings.Compare(a.Name, b.Name) }) // as the API server does
	return all, nil
}
