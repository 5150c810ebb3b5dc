// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package liveread

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// slowAPI takes a second for each list of pods. It names the one pod after the second in which the list began.
type slowAPI struct {
	client.Reader
	began time.Time
	mu    sync.Mutex
	// lists counts all, and mostAtOnce those that were under way together.
	lists, underway, mostAtOnce int
}

func (a *slowAPI) List(_ context.Context, list client.ObjectList, _ ...client.ListOption) error {
	if pods, are := list.(*corev1.PodList); are {
		pods.Items = []corev1.Pod{{ObjectMeta: metav1.ObjectMeta{Name: time.Since(a.began).String(), Labels: map[string]string{}}}}
	}
	a.count(1)
	defer a.count(-1)
	<-time.After(time.Second)
	return nil
}

func (a *slowAPI) count(n int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lists += max(n, 0)
	a.underway += n
	a.mostAtOnce = max(a.mostAtOnce, a.underway)
}

func withLists(t *testing.T, test func(*testing.T, *Lists, *slowAPI)) {
	synctest.Test(t, func(t *testing.T) {
		api := &slowAPI{began: time.Now()}
		test(t, &Lists{Reader: api, Clock: clock.RealClock{}}, api)
	})
}

func TestEqualListsAreShared(t *testing.T) {
	withLists(t, func(t *testing.T, live *Lists, api *slowAPI) {
		var all sync.WaitGroup
		all.Go(func() { _ = live.List(t.Context(), &corev1.PodList{}) })
		synctest.Wait()
		for i := range 50 {
			all.Go(func() {
				var pods corev1.PodList
				if err := live.List(t.Context(), &pods); err != nil || pods.Items[0].Name != "1s" || len(pods.Items[0].Labels) > 0 {
					t.Errorf("a caller gets a list that began before it asked, or another's objects: %v, %v", pods.Items, err)
					return
				}
				pods.Items[0].Labels["of"] = strconv.Itoa(i)
			})
		}
		if all.Wait(); api.lists != 2 {
			t.Errorf("%d lists, want 2", api.lists)
		}
	})
}

func TestListsOfOtherHostsAreNotShared(t *testing.T) {
	withLists(t, func(t *testing.T, live *Lists, api *slowAPI) {
		var all sync.WaitGroup
		for _, host := range []string{"a", "b", "c"} {
			all.Go(func() { _ = live.List(t.Context(), &storagev1.VolumeAttachmentList{}, onHost(host)) })
		}
		if all.Wait(); api.lists != 3 {
			t.Errorf("%d lists, want 3", api.lists)
		}
	})
}

func TestListsTakeTurnsButDelayNoLook(t *testing.T) {
	withLists(t, func(t *testing.T, live *Lists, api *slowAPI) {
		var all sync.WaitGroup
		for i := range 100 {
			all.Go(func() { _ = live.List(t.Context(), &corev1.PodList{}, client.InNamespace(strconv.Itoa(i))) })
		}
		synctest.Wait()
		look, done := context.WithTimeout(t.Context(), Timeout)
		defer done()
		var pods corev1.PodList
		if err := live.List(look, &pods, client.InNamespace("0")); err != nil || pods.Items[0].Name != "0s" {
			t.Errorf("a look has waited: %v, %v", pods.Items, err)
		}
		if all.Wait(); api.lists != 101 || api.mostAtOnce != listsAtOnce+1 {
			t.Errorf("%d lists, and %d at once", api.lists, api.mostAtOnce)
		}
	})
}
