// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"slices"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
)

// currentApps has apps in the [appVersion] that the API server has. One that does not exist is empty, and so guards nothing.
type currentApps map[types.NamespacedName]*v1alpha1.GuardedStatefulApp

const (
	// minListed is the number of apps from which one list takes the place of a request for each.
	minListed = 3
	// itemsPerGet is how many items of a list of metadata cost the API server as much as a request for one app.
	itemsPerGet = 20
	// listAgainAfter is how long single requests replace lists that keep failing.
	listAgainAfter = 30 * time.Second
)

// listFailures remembers whether the lists of apps fail. They cover the apps of other nodes too, so single requests may still
// succeed. After only one failure, another list is cheaper and likelier to succeed than all of those.
type listFailures struct {
	mu     sync.Mutex
	inARow int
	last   evidence.Instant
}

func (l *listFailures) note(err error, now evidence.Instant) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last = now
	if l.inARow++; err == nil {
		l.inARow = 0
	}
}

func (l *listFailures) keepFailing(now evidence.Instant) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.inARow >= 2 && now.Sub(l.last) < listAgainAfter
}

// willReadApps starts readApps, and returns the function that awaits its result.
func (r *Reader) willReadApps(ctx context.Context, keys []types.NamespacedName) func() (currentApps, error) {
	var apps currentApps
	var err error
	var reading sync.WaitGroup
	if len(keys) > 0 {
		reading.Go(func() { apps, err = r.readApps(ctx, keys) })
	}
	return func() (currentApps, error) {
		reading.Wait()
		return apps, err
	}
}

// readApps sends a request of its own only for an app that no list confirms.
func (r *Reader) readApps(ctx context.Context, keys []types.NamespacedName) (currentApps, error) {
	apps, err := r.confirmByList(ctx, keys)
	if err != nil {
		return nil, err
	}
	batch := r.sharedReads.Batch(r.Live)
	inDoubt := slices.DeleteFunc(slices.Clone(keys), func(key types.NamespacedName) bool { return apps[key] != nil })
	for _, key := range inDoubt {
		batch.WillGet(ctx, key, &v1alpha1.GuardedStatefulApp{})
	}
	for _, key := range inDoubt {
		apps[key] = &v1alpha1.GuardedStatefulApp{}
		if err := batch.Get(ctx, key, apps[key]); client.IgnoreNotFound(err) != nil {
			return nil, err
		}
		trim.ForCache(apps[key])
	}
	return apps, nil
}

// confirmByList returns those of the apps that the cache has as one consistent list of metadata shows them. Metadata tell the
// whole version of an app that has Holdfast's finalizer.
func (r *Reader) confirmByList(ctx context.Context, keys []types.NamespacedName) (currentApps, error) {
	apps := currentApps{}
	if len(keys) < minListed || r.appLists.keepFailing(r.Clock.Instant()) {
		return apps, nil
	}
	scope := client.InNamespace(keys[0].Namespace)
	if slices.ContainsFunc(keys, func(key types.NamespacedName) bool { return key.Namespace != keys[0].Namespace }) {
		scope = metav1.NamespaceAll
	}
	var cached v1alpha1.GuardedStatefulAppList
	if err := r.Cache.List(ctx, &cached, scope, client.UnsafeDisableDeepCopy); err != nil || len(cached.Items) > itemsPerGet*len(keys) {
		return apps, err
	}
	var list metav1.PartialObjectMetadataList
	list.SetGroupVersionKind(v1alpha1.GroupVersion.WithKind("GuardedStatefulAppList"))
	_, err := request(ctx, func(c context.Context) error { return r.Live.List(c, &list, scope) })
	if r.appLists.note(err, r.Clock.Instant()); err != nil {
		return nil, err
	}
	listed := map[types.NamespacedName]appVersion{}
	for i := range list.Items {
		listed[client.ObjectKeyFromObject(&list.Items[i])] = versionOf(&v1alpha1.GuardedStatefulApp{ObjectMeta: list.Items[i].ObjectMeta})
	}
	for i := range cached.Items {
		app := &cached.Items[i]
		if key := client.ObjectKeyFromObject(app); listed[key].guards && listed[key] == versionOf(app) {
			apps[key] = app
		}
	}
	return apps, nil
}
