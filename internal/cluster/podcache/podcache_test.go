// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podcache

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	toolscache "k8s.io/client-go/tools/cache"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

func pod(name, ip string, change ...func(*corev1.Pod)) *corev1.Pod {
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "web", Name: name, UID: types.UID(name)}, Spec: corev1.PodSpec{NodeName: "a"}, Status: corev1.PodStatus{PodIP: ip}}
	p.Spec.Containers = []corev1.Container{{Ports: []corev1.ContainerPort{{ContainerPort: 80}}}}
	for _, c := range change {
		c(p)
	}
	return p
}

func withClaim(p *corev1.Pod) {
	source := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}
	p.Spec.Volumes = []corev1.Volume{{Name: "data", VolumeSource: source}}
}

func withHold(p *corev1.Pod) { p.Labels = map[string]string{v1alpha1.LabelHold: "incident"} }

func withHostNetwork(p *corev1.Pod) { p.Spec.HostNetwork = true }

// TestCached has one case for each property that keeps a pod in the cache.
func TestCached(t *testing.T) {
	for says, c := range map[string]struct {
		change func(*corev1.Pod)
		want   bool
	}{
		"unguarded, without a claim": {func(*corev1.Pod) {}, false},
		"uses a claim":               {withClaim, true},
		"held":                       {withHold, true},
		"has the label of an app":    {func(p *corev1.Pod) { p.Labels = map[string]string{v1alpha1.LabelApp: "db"} }, true},
		"has the scheduling gate": {func(p *corev1.Pod) {
			p.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: v1alpha1.GateNewcomer}}
		}, true},
		"on its host's network": {withHostNetwork, false},
	} {
		if got := Cached(pod("p", "", c.change)); got != c.want {
			t.Errorf("%s: cached is %v", says, got)
		}
	}
}

func names(pods []UncachedPod) (out []string) {
	for _, p := range pods {
		out = append(out, p.Name)
	}
	slices.Sort(out)
	return out
}

// server is an API server with a list and a watch of pods.
type server struct {
	pods   []corev1.Pod
	events *watch.FakeWatcher
}

func (s *server) ListWithContext(context.Context, metav1.ListOptions) (runtime.Object, error) {
	if s.pods == nil {
		return nil, errors.New("no list")
	}
	return &corev1.PodList{Items: slices.Clone(s.pods)}, nil
}

func (s *server) WatchWithContext(context.Context, metav1.ListOptions) (watch.Interface, error) {
	return s.events, nil
}

func initialEventsEnd() *corev1.Pod {
	return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{ResourceVersion: "9", Annotations: map[string]string{metav1.InitialEventsAnnotationKey: "true"}}}
}

// TestFilter sends events to the filter and checks the events that the cache gets.
func TestFilter(t *testing.T) {
	type told struct {
		kind watch.EventType
		pod  *corev1.Pod
	}
	for says, c := range map[string]struct {
		events []told
		want   string // events that the cache gets
		at     []string
	}{
		"an uncached pod is added":                {[]told{{watch.Added, pod("a", "10.0.0.1")}}, "", []string{"a"}},
		"an uncached pod gets another address":    {[]told{{watch.Added, pod("a", "10.0.0.1")}, {watch.Modified, pod("a", "10.0.0.2")}}, "", nil},
		"an uncached pod is deleted":              {[]told{{watch.Added, pod("a", "10.0.0.1")}, {watch.Deleted, pod("a", "10.0.0.1")}}, "", nil},
		"a pod with a claim is added and deleted": {[]told{{watch.Added, pod("a", "10.0.0.1", withClaim)}, {watch.Deleted, pod("a", "10.0.0.1", withClaim)}}, "ADDED a, DELETED a", nil},
		"an uncached pod is held":                 {[]told{{watch.Added, pod("a", "10.0.0.1")}, {watch.Modified, pod("a", "10.0.0.1", withHold)}}, "MODIFIED a", nil},
		"a held pod is released": {[]told{{watch.Added, pod("a", "10.0.0.1", withHold)}, {watch.Modified, pod("a", "10.0.0.1")}, {watch.Deleted, pod("a", "10.0.0.1")}},
			"ADDED a, DELETED a", nil},
		"a bookmark":                {[]told{{watch.Bookmark, &corev1.Pod{}}}, "BOOKMARK ", nil},
		"two pods have one address": {[]told{{watch.Added, pod("a", "10.0.0.1")}, {watch.Added, pod("b", "10.0.0.1")}}, "", []string{"a", "b"}},
	} {
		t.Run(says, func(t *testing.T) {
			o, s := &UncachedPods{}, &server{events: watch.NewFakeWithChanSize(10, false)}
			w, err := o.filter(s).WatchWithContext(t.Context(), metav1.ListOptions{})
			if err != nil {
				t.Fatal(err)
			}
			for _, e := range c.events {
				s.events.Action(e.kind, e.pod)
			}
			s.events.Stop()
			var got []string
			for e := range w.ResultChan() {
				got = append(got, fmt.Sprintf("%s %s", e.Type, e.Object.(*corev1.Pod).Name))
			}
			if strings.Join(got, ", ") != c.want || !slices.Equal(names(o.ByAddress("10.0.0.1")), c.at) {
				t.Errorf("the cache gets %q, want %q; the address belongs to %v, want %v", strings.Join(got, ", "), c.want, names(o.ByAddress("10.0.0.1")), c.at)
			}
		})
	}
}

// TestFilterReplacesIndexWhenListIsComplete checks that, after a reconnect, the old index is used until all pods have
// been received again.
func TestFilterReplacesIndexWhenListIsComplete(t *testing.T) {
	o := &UncachedPods{}
	s := &server{pods: []corev1.Pod{*pod("gone", "10.0.0.1"), *pod("a", "10.0.0.2"), *pod("db", "10.0.0.3", withClaim)}, events: watch.NewFakeWithChanSize(10, false)}
	filter := o.filter(s)
	list, err := filter.ListWithContext(t.Context(), metav1.ListOptions{})
	if err != nil || len(list.(*corev1.PodList).Items) != 1 {
		t.Fatalf("the cache gets %v, %v; want only db", list, err)
	}
	yes := true
	w, err := filter.WatchWithContext(t.Context(), metav1.ListOptions{SendInitialEvents: &yes})
	if err != nil {
		t.Fatal(err)
	}
	s.events.Add(pod("a", "10.0.0.2"))
	s.events.Add(pod("db", "10.0.0.3", withClaim))
	<-w.ResultChan()
	if got := names(o.ByAddress("10.0.0.1")); !slices.Equal(got, []string{"gone"}) {
		t.Errorf("before the new list is complete, the address belongs to %v", got)
	}
	s.events.Action(watch.Bookmark, initialEventsEnd())
	<-w.ResultChan()
	if gone, there := names(o.ByAddress("10.0.0.1")), names(o.ByAddress("10.0.0.2")); len(gone) != 0 || len(there) != 1 {
		t.Errorf("with the new list, the addresses belong to %v and %v", gone, there)
	}
	w.Stop()
}

func TestByHostPort(t *testing.T) {
	o := &UncachedPods{}
	takes := func(port int32) func(*corev1.Pod) {
		return func(p *corev1.Pod) { p.Spec.Containers[0].Ports[0].HostPort = port }
	}
	for _, p := range []*corev1.Pod{pod("proxy", "192.0.2.1", withHostNetwork), pod("web", "10.0.0.1"), pod("mapped", "10.0.0.2", takes(8080))} {
		o.current().update(p)
	}
	for port, want := range map[int32][]string{80: {"proxy"}, 8080: {"mapped"}, 443: nil} {
		if got := names(o.ByHostPort("a", []int32{port})); !slices.Equal(got, want) {
			t.Errorf("%v use port %d of the host, want %v", got, port, want)
		}
	}
	if got := o.ByAddress("192.0.2.1"); len(got) != 0 {
		t.Errorf("%v have the host's address as their own", names(got))
	}
	if got := o.ByHostPort("b", []int32{80}); len(got) != 0 {
		t.Errorf("%v use a port of a host that they do not run on", names(got))
	}
}

// TestPodIndexMatchesPods checks that after random changes the index equals one that is built from the existing pods.
func TestPodIndexMatchesPods(t *testing.T) {
	draw := rand.New(rand.NewPCG(1, 2)) //nolint:gosec // random test data
	changes := []func(*corev1.Pod){func(*corev1.Pod) {}, withClaim, withHold, withHostNetwork, func(p *corev1.Pod) { p.Status.Phase = corev1.PodSucceeded }}
	for range 200 {
		all, there := newPodIndex(), map[string]*corev1.Pod{}
		for range 50 {
			name := fmt.Sprint("pod-", draw.IntN(5))
			if draw.IntN(4) == 0 {
				all.remove(types.UID(name))
				delete(there, name)
				continue
			}
			there[name] = pod(name, fmt.Sprint("10.0.0.", draw.IntN(3)), changes[draw.IntN(len(changes))])
			all.update(there[name])
		}
		want := newPodIndex()
		for _, p := range there {
			want.update(p)
		}
		for _, list := range []*podIndex{all, want} {
			for _, by := range []map[string][]*UncachedPod{list.byAddress, list.byNode} {
				for _, pods := range by {
					slices.SortFunc(pods, func(a, b *UncachedPod) int { return strings.Compare(a.Name, b.Name) })
				}
			}
		}
		if !reflect.DeepEqual(all, want) {
			t.Fatalf("after the changes the index is %+v, want %+v", all, want)
		}
	}
}

// TestNewInformer checks that the store of the real informer has only the pods to cache.
func TestNewInformer(t *testing.T) {
	o := &UncachedPods{}
	s := &server{events: watch.NewFakeWithChanSize(10, false)}
	s.events.Add(pod("a", "10.0.0.1"))
	s.events.Add(pod("db", "10.0.0.2", withClaim))
	s.events.Action(watch.Bookmark, initialEventsEnd())
	informer := o.NewInformer(&toolscache.ListWatch{ListWithContextFunc: s.ListWithContext, WatchFuncWithContext: s.WatchWithContext}, &corev1.Pod{}, 0, toolscache.Indexers{})
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	go informer.RunWithContext(ctx)
	if !toolscache.WaitForCacheSync(ctx.Done(), informer.HasSynced) {
		t.Fatal("the informer does not sync")
	}
	if got := informer.GetStore().ListKeys(); !slices.Equal(got, []string{"web/db"}) {
		t.Errorf("the cache has %v, want only web/db", got)
	}
	if got := names(o.ByAddress("10.0.0.1")); !slices.Equal(got, []string{"a"}) {
		t.Errorf("the address of the uncached pod belongs to %v", got)
	}
}

// An API server that cannot stream the first list sends all pods at once for the version "0".
func TestFirstListComesInPages(t *testing.T) {
	pages := map[string]*corev1.PodList{
		"":     {ListMeta: metav1.ListMeta{Continue: "next"}, Items: []corev1.Pod{*pod("a", "10.0.0.1"), *pod("db-0", "10.0.0.2", withClaim)}},
		"next": {ListMeta: metav1.ListMeta{ResourceVersion: "9"}, Items: []corev1.Pod{*pod("db-1", "10.0.0.3", withClaim)}},
	}
	o := &UncachedPods{}
	list, err := o.filter(&toolscache.ListWatch{ListWithContextFunc: func(_ context.Context, asked metav1.ListOptions) (runtime.Object, error) {
		if asked.ResourceVersion != "" || asked.Limit == 0 {
			t.Errorf("the request has no effective limit: %+v", asked)
		}
		return pages[asked.Continue], nil
	}}).ListWithContext(t.Context(), metav1.ListOptions{ResourceVersion: "0", Limit: 500})
	if all, _ := list.(*corev1.PodList); err != nil || len(all.Items) != 2 || all.ResourceVersion != "9" || len(o.ByAddress("10.0.0.1")) != 1 {
		t.Errorf("the cache gets %v, %v", list, err)
	}
}
