// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
)

// A live look takes the apps from the cache, and then reads from the API server those that its plan rests on. So its requests do
// not grow with the apps of a host unless its actions do (docs/adr/0027-releases-share-a-reading.md).

// appVersion is all of an app that a decision depends on. The zero value stands for an app that does not exist.
type appVersion struct {
	uid             types.UID
	generation      int64
	guards, deleted bool
}

func versionOf(g *v1alpha1.GuardedStatefulApp) appVersion {
	return appVersion{uid: g.UID, generation: g.Generation, guards: guardedapp.Guards(g), deleted: g.DeletionTimestamp != nil}
}

// cachedApps reads apps from the cache, and notes their versions. One that the cache lacks is asked of the embedded reader.
type cachedApps struct {
	client.Reader
	cache client.Reader
	// current returns the apps that go before those of the cache.
	current func() (currentApps, error)
	read    map[types.NamespacedName]appVersion
}

// Get implements client.Reader for apps. Nobody may change the result.
func (c cachedApps) Get(ctx context.Context, key client.ObjectKey, app client.Object, _ ...client.GetOption) error {
	current, err := c.current()
	switch known, asked := current[key]; {
	case err != nil:
	case asked:
		*app.(*v1alpha1.GuardedStatefulApp) = *known
	default:
		if err = c.cache.Get(ctx, key, app, client.UnsafeDisableDeepCopy); apierrors.IsNotFound(err) {
			err = c.Reader.Get(ctx, key, app)
			trim.ForCache(app)
		}
	}
	c.read[key] = versionOf(app.(*v1alpha1.GuardedStatefulApp))
	return err
}

// planRestsOn returns the apps whose settings permit the actions of the plan.
func (s *State) planRestsOn() (keys []types.NamespacedName) {
	onTargets := false
	for _, action := range s.Plan.Actions {
		switch action.Kind.RestsOn() {
		case plan.OnNoApp:
		case plan.OnAppsOfTarget:
			keys, onTargets = append(keys, s.appsOf(action.Target)...), true
		case plan.OnAllApps:
			keys = keys[:0]
			for key := range s.appsRead {
				keys = append(keys, key)
			}
			return keys
		}
	}
	for key, read := range s.appsRead {
		if onTargets && !read.guards { // it names a volume of the host, and may have begun to guard
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, func(a, b types.NamespacedName) int { return strings.Compare(a.String(), b.String()) })
	return slices.Compact(keys)
}

// appsOf returns the apps that guard the pod with this UID, or the attachment with this name.
func (s *State) appsOf(target string) (keys []types.NamespacedName) {
	var apps []*guardedapp.App
	if p := s.Pods[target]; p != nil {
		apps = s.guards.OfPod(p)
	}
	for i := range s.Attached {
		if a := &s.Attached[i]; a.Name == target {
			apps = s.guards.OfVolume(*a.Spec.Source.PersistentVolumeName)
		}
	}
	for _, app := range apps {
		keys = append(keys, client.ObjectKeyFromObject(&app.GuardedStatefulApp))
	}
	return keys
}

// confirms reports whether the apps that the plan rests on are current, and nothing has overtaken the plan while they were read.
func (r *Reader) confirms(ctx context.Context, s *State) bool {
	keys := s.planRestsOn()
	return len(keys) == 0 || r.appsAreCurrent(ctx, s, keys) && !s.Overtaken(r.withNews(ctx, s))
}

// appsAreCurrent reports whether the API server has these apps as the cache has shown them.
func (r *Reader) appsAreCurrent(ctx context.Context, s *State, keys []types.NamespacedName) bool {
	now, err := r.readApps(ctx, keys)
	return err == nil && !slices.ContainsFunc(keys, func(key types.NamespacedName) bool { return versionOf(now[key]) != s.appsRead[key] })
}

// appHasChanged reports whether the cache has a later version of an app that guards a pod.
func (r *Reader) appHasChanged(ctx context.Context, s *State, pod string) bool {
	return slices.ContainsFunc(s.guards.OfPod(s.Pods[pod]), func(app *guardedapp.App) bool {
		var now v1alpha1.GuardedStatefulApp
		err := r.Cache.Get(ctx, client.ObjectKeyFromObject(&app.GuardedStatefulApp), &now, client.UnsafeDisableDeepCopy)
		return err != nil || now.UID != app.UID || now.Generation > app.Generation
	})
}
