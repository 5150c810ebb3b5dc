// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package history_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta/testrestmapper"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/history"
)

// fakeSource lets an informer list and watch a fake client, which cannot stream a list.
type fakeSource struct{ api client.WithWatch }

func (s fakeSource) List(metav1.ListOptions) (runtime.Object, error) {
	list := &v1alpha1.HostIncidentList{}
	return list, s.api.List(context.Background(), list)
}

func (s fakeSource) Watch(metav1.ListOptions) (watch.Interface, error) {
	return s.api.Watch(context.Background(), &v1alpha1.HostIncidentList{})
}

func (fakeSource) IsWatchListSemanticsUnSupported() bool { return true }

// managersClient returns the client of a manager, and its cache, which has not started.
func managersClient(t *testing.T, api client.WithWatch) (client.Client, cache.Cache) {
	t.Helper()
	config, mapper := &rest.Config{}, testrestmapper.TestOnlyStaticRESTMapper(api.Scheme())
	informers, err := cache.New(config, cache.Options{Scheme: api.Scheme(), Mapper: mapper,
		NewInformer: func(_ toolscache.ListerWatcher, example runtime.Object, resync time.Duration, by toolscache.Indexers) toolscache.SharedIndexInformer {
			return toolscache.NewSharedIndexInformer(fakeSource{api}, example, resync, by)
		}})
	if err != nil {
		t.Fatal(err)
	}
	cached, err := history.NewClient(config, client.Options{Scheme: api.Scheme(), Mapper: mapper, Cache: &client.CacheOptions{Reader: informers}})
	if err != nil {
		t.Fatal(err)
	}
	return cached, informers
}

func TestUnfilledCacheIsNoEmptyHistory(t *testing.T) {
	cached, _ := managersClient(t, store(t, incident("a", v1alpha1.StepFencing, 0)))
	if all, err := history.List(t.Context(), cached); err == nil {
		t.Errorf("got %d incidents and no error", len(all))
	}
}

func TestListsShareSettledIncidents(t *testing.T) {
	api := store(t, labelled(incident("a", v1alpha1.StepClosed, time.Hour)))
	cached, informers := managersClient(t, api)
	go func() { _ = informers.Start(t.Context()) }() // the list below reports a failure
	informers.WaitForCacheSync(t.Context())
	first, err := history.List(t.Context(), cached)
	if err != nil || len(first) != 1 {
		t.Fatalf("got %d incidents: %v", len(first), err)
	}
	live := history.Reader{Reader: api, Cache: cached, Clock: clocktesting.NewFakePassiveClock(now)}
	for name, from := range map[string]client.Reader{"cached": cached, "live": live} {
		if again, err := history.List(t.Context(), from); err != nil || !slices.Equal(again, first) {
			t.Errorf("a %s list does not point to the cached incident: %v", name, err)
		}
	}
}
