// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podcache

import (
	"context"
	"slices"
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

func (o *UncachedPods) filter(from toolscache.ListerWatcherWithContext) *toolscache.ListWatch {
	var listed *podIndex // the pods of the pages so far
	return &toolscache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
			list, err := from.ListWithContext(ctx, options)
			pods, ok := list.(*corev1.PodList)
			if err != nil || !ok {
				return list, err
			}
			if options.Continue == "" || listed == nil {
				listed = newPodIndex()
			}
			pods.Items = slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool { keeps, _ := listed.update(&p); return !keeps })
			if pods.Continue == "" {
				o.replace(listed)
			}
			return pods, nil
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
