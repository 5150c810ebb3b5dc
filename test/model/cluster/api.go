// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apimachinery/pkg/watch"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
)

// APIServer is an API server in memory. Its watches lose no change, and may be late.
type APIServer struct {
	client.WithWatch
	store client.WithWatch
	// OnWrite, if set, is shown each change while no other is made. One of the objects is nil if the write creates or removes it.
	OnWrite func(before, after client.Object)

	// mu puts writes and the lists of informers into one order.
	mu      sync.Mutex
	uids    int
	watches map[schema.GroupVersionKind][]*lateWatch
	// decoded has the objects of the store, which would encode and decode each for every read. They are replaced, and never changed.
	decoded map[schema.GroupVersionKind]map[client.ObjectKey]client.Object
}

func newAPIServer() *APIServer {
	scheme := runtime.NewScheme()
	kinds := meta.NewDefaultRESTMapper(nil)
	utilruntime.Must(errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)))
	for kind := range scheme.AllKnownTypes() {
		kinds.Add(kind, scopeOf(kind.Kind))
	}
	a := &APIServer{watches: map[schema.GroupVersionKind][]*lateWatch{}, decoded: map[schema.GroupVersionKind]map[client.ObjectKey]client.Object{}}
	a.store = fakeapi.NewClientBuilder(scheme).WithRESTMapper(kinds).WithGlobalResourceVersionCounter().
		WithStatusSubresource(&v1alpha1.GuardedStatefulApp{}, &v1alpha1.HostIncident{}, &v1alpha1.FencingProfile{}, &v1alpha1.HostRemediation{}).Build()
	a.WithWatch = interceptor.NewClient(a.store, aroundWrites(a.write))
	return a
}

func scopeOf(kind string) meta.RESTScope {
	switch kind {
	case "Node", "Namespace", "PersistentVolume", "VolumeAttachment", "CSIDriver", "HostIncident", "HostAttestation", "FencingProfile", "GuardConfig":
		return meta.RESTScopeRoot
	}
	return meta.RESTScopeNamespace
}

// aroundWrites returns hooks that pass every write to one function.
func aroundWrites(around func(ctx context.Context, o client.Object, do func() error) error) interceptor.Funcs {
	return interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			return around(ctx, o, func() error { return c.Create(ctx, o, opts...) })
		},
		Update: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.UpdateOption) error {
			return around(ctx, o, func() error { return c.Update(ctx, o, opts...) })
		},
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, p client.Patch, opts ...client.PatchOption) error {
			return around(ctx, o, func() error { return c.Patch(ctx, o, p, opts...) })
		},
		Delete: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.DeleteOption) error {
			return around(ctx, o, func() error { return c.Delete(ctx, o, opts...) })
		},
		SubResourceCreate: func(ctx context.Context, c client.Client, sub string, o, body client.Object, opts ...client.SubResourceCreateOption) error {
			return around(ctx, o, func() error { return c.SubResource(sub).Create(ctx, o, body, opts...) })
		},
		SubResourceUpdate: func(ctx context.Context, c client.Client, sub string, o client.Object, opts ...client.SubResourceUpdateOption) error {
			return around(ctx, o, func() error { return c.SubResource(sub).Update(ctx, o, opts...) })
		},
		SubResourcePatch: func(ctx context.Context, c client.Client, sub string, o client.Object, p client.Patch, opts ...client.SubResourcePatchOption) error {
			return around(ctx, o, func() error { return c.SubResource(sub).Patch(ctx, o, p, opts...) })
		},
	}
}

// write gives a new object its identity, carries a write out, and tells the watches.
func (a *APIServer) write(ctx context.Context, o client.Object, do func() error) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	kind, err := apiutil.GVKForObject(o, a.Scheme())
	if err != nil {
		return err
	}
	key := client.ObjectKeyFromObject(o)
	before := a.decoded[kind][key]
	if before == nil && o.GetResourceVersion() == "" {
		a.uids++
		o.SetUID(types.UID(fmt.Sprint("uid", a.uids)))
		o.SetGeneration(1)
		o.SetCreationTimestamp(metav1.Now())
	}
	if err := do(); err != nil {
		return err
	}
	after := a.read(ctx, kind, key)
	if needsGeneration(before, after) {
		after.SetGeneration(after.GetGeneration() + 1)
		if err := a.store.Update(ctx, after); err != nil {
			return err
		}
	}
	a.keep(kind, key, after)
	if a.OnWrite != nil {
		a.OnWrite(before, after)
	}
	change := watch.Event{Type: watch.Modified, Object: after}
	switch {
	case before == nil && after == nil: // a dry run
		return nil
	case after == nil:
		change = watch.Event{Type: watch.Deleted, Object: before}
	case before == nil:
		change.Type = watch.Added
	}
	for _, w := range a.watches[kind] {
		w.send(change)
	}
	return nil
}

// needsGeneration reports whether a write has changed the spec of an app or the GuardConfig, or has begun to delete an app.
func needsGeneration(before, after client.Object) bool {
	switch was := before.(type) {
	case *v1alpha1.GuardedStatefulApp:
		is, exists := after.(*v1alpha1.GuardedStatefulApp)
		return exists && !(reflect.DeepEqual(was.Spec, is.Spec) && was.DeletionTimestamp.Equal(is.DeletionTimestamp))
	case *v1alpha1.GuardConfig:
		is, exists := after.(*v1alpha1.GuardConfig)
		return exists && !reflect.DeepEqual(was.Spec, is.Spec)
	default:
		return false
	}
}

// read returns an object, or nil.
func (a *APIServer) read(ctx context.Context, kind schema.GroupVersionKind, key client.ObjectKey) client.Object {
	o, err := a.Scheme().New(kind)
	if err != nil || a.store.Get(ctx, key, o.(client.Object)) != nil {
		return nil
	}
	return o.(client.Object)
}

// listWatch is the source of an informer for the kind of the example. It learns of each change after the lag.
func (a *APIServer) listWatch(example runtime.Object, lag time.Duration) toolscache.ListerWatcher {
	kind, err := apiutil.GVKForObject(example, a.Scheme())
	utilruntime.Must(err)
	_, onlyMetadata := example.(*metav1.PartialObjectMetadata)
	var opened *lateWatch
	return listThenWatch{&toolscache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, _ metav1.ListOptions) (runtime.Object, error) {
			list, err := a.Scheme().New(kind.GroupVersion().WithKind(kind.Kind + "List"))
			if err != nil {
				return nil, err
			}
			if onlyMetadata {
				list = &metav1.PartialObjectMetadataList{TypeMeta: metav1.TypeMeta{APIVersion: kind.GroupVersion().String(), Kind: kind.Kind + "List"}}
			}
			a.mu.Lock()
			defer a.mu.Unlock()
			opened = &lateWatch{lag: lag, onlyMetadata: onlyMetadata, kind: kind, ended: ctx.Done(), due: make(chan dueEvent, 1000)}
			a.watches[kind] = append(a.watches[kind], opened)
			return list, a.store.List(ctx, list.(client.ObjectList))
		},
		WatchFuncWithContext: func(context.Context, metav1.ListOptions) (watch.Interface, error) { return opened.start(), nil },
	}}
}

// listThenWatch tells informers not to ask a watch for the objects that exist.
type listThenWatch struct{ *toolscache.ListWatch }

func (listThenWatch) IsWatchListSemanticsUnSupported() bool { return true }

// lateWatch delivers changes in their order, each after a lag.
type lateWatch struct {
	kind         schema.GroupVersionKind
	onlyMetadata bool
	lag          time.Duration
	ended        <-chan struct{}
	due          chan dueEvent
}

type dueEvent struct {
	watch.Event
	at time.Time
}

func (w *lateWatch) send(change watch.Event) {
	select {
	case <-w.ended:
		return
	default:
	}
	change.Object = change.Object.DeepCopyObject()
	if w.onlyMetadata {
		change.Object = meta.AsPartialObjectMetadata(change.Object.(client.Object))
		change.Object.GetObjectKind().SetGroupVersionKind(w.kind)
	}
	w.due <- dueEvent{change, time.Now().Add(w.lag)}
}

func (w *lateWatch) start() watch.Interface {
	out := make(chan watch.Event)
	go func() {
		for {
			select {
			case <-w.ended:
				return
			case next := <-w.due:
				select {
				case <-w.ended:
				case <-time.After(time.Until(next.at)):
				}
				select {
				case <-w.ended:
				case out <- next.Event:
				}
			}
		}
	}()
	return watch.NewProxyWatcher(out)
}
