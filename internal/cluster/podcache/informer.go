// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podcache

import (
	"context"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"
)

// NewInformer is [toolscache.NewSharedIndexInformer] for [sigs.k8s.io/controller-runtime/pkg/cache.Options]. The
// informer for pods receives only those that are [Cached].
func (o *UncachedPods) NewInformer(from toolscache.ListerWatcher, example runtime.Object, resync time.Duration, indexers toolscache.Indexers) toolscache.SharedIndexInformer {
	if _, ofPods := example.(*corev1.Pod); ofPods {
		from = o.filter(toolscache.ToListerWatcherWithContext(from))
	}
	return toolscache.NewSharedIndexInformer(from, example, resync, indexers)
}

// podsPerPage is how many pods are in memory before they are filtered, if the API server cannot stream the first list.
const podsPerPage = 500

// listInPages names no version, because for the informer's "0" the API server ignores the limit.
func (o *UncachedPods) listInPages(ctx context.Context, from toolscache.ListerWithContext) (runtime.Object, error) {
	kept, listed := &corev1.PodList{}, newPodIndex()
	for {
		list, err := from.ListWithContext(ctx, metav1.ListOptions{Limit: podsPerPage, Continue: kept.Continue})
		page, ok := list.(*corev1.PodList)
		if err != nil || !ok {
			return list, err
		}
		for i := range page.Items {
			if keeps, _ := listed.update(&page.Items[i]); keeps {
				kept.Items = append(kept.Items, page.Items[i])
			}
		}
		if kept.ListMeta = page.ListMeta; kept.Continue == "" {
			o.replace(listed)
			return kept, nil
		}
	}
}

func (o *UncachedPods) filter(from toolscache.ListerWatcherWithContext) *toolscache.ListWatch {
	return &toolscache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, _ metav1.ListOptions) (runtime.Object, error) {
			return o.listInPages(ctx, from)
		},
		WatchFuncWithContext: func(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
			events, err := from.WatchWithContext(ctx, options)
			if err != nil {
				return nil, err
			}
			f := &filteredWatch{from: events, out: make(chan watch.Event), done: make(chan struct{})}
			if ptr.Deref(options.SendInitialEvents, false) {
				f.index, f.onListed = newPodIndex(), o.replace
			} else {
				f.index = o.current()
			}
			go f.run()
			return f, nil
		},
	}
}

// filteredWatch is a watch of pods that passes on only those that the cache keeps.
type filteredWatch struct {
	from watch.Interface
	out  chan watch.Event
	done chan struct{}
	stop sync.Once

	index *podIndex
	// onListed is called once, with the index, when all existing pods were received. It is nil afterwards, and for a
	// watch without initial events.
	onListed func(*podIndex)
}

// Stop implements watch.Interface.
func (f *filteredWatch) Stop() {
	f.stop.Do(func() { close(f.done) })
	f.from.Stop()
}

// ResultChan implements watch.Interface.
func (f *filteredWatch) ResultChan() <-chan watch.Event { return f.out }

func (f *filteredWatch) run() {
	defer close(f.out)
	for event := range f.from.ResultChan() {
		event, keep := f.filterEvent(event)
		if !keep {
			continue
		}
		select {
		case f.out <- event:
		case <-f.done:
			return
		}
	}
}

// filterEvent returns the event to pass on, and whether there is one. If the cache has a pod that it no longer keeps,
// the event becomes a deletion.
func (f *filteredWatch) filterEvent(event watch.Event) (watch.Event, bool) {
	pod, ok := event.Object.(*corev1.Pod)
	switch event.Type {
	case watch.Added, watch.Modified:
		if !ok {
			return event, true
		}
		keeps, had := f.index.update(pod)
		if !keeps {
			event.Type = watch.Deleted
		}
		return event, keeps || had
	case watch.Deleted:
		return event, !ok || f.index.remove(pod.UID)
	case watch.Bookmark:
		if all, err := meta.Accessor(event.Object); err == nil && all.GetAnnotations()[metav1.InitialEventsAnnotationKey] == "true" && f.onListed != nil {
			f.onListed(f.index)
			f.onListed = nil
		}
	}
	return event, true
}
