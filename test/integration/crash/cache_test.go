// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexers"
	"github.com/holdfast-dev/holdfast/internal/host/power"
)

// cache lists each kind once per reconcile, and again after every write. It has the indexes of the manager's cache.
type cache struct {
	client.Client
	mu   sync.Mutex
	read map[reflect.Type][]runtime.Object
	got  map[objectID]client.Object
}

type objectID struct {
	kind reflect.Type
	key  client.ObjectKey
}

// invalidate drops everything that was read.
func (c *cache) invalidate() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.read, c.got = map[reflect.Type][]runtime.Object{}, map[objectID]client.Object{}
}

// Get implements client.Reader. It remembers the kinds that one reconcile asks for many times.
func (c *cache) Get(ctx context.Context, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	switch o.(type) {
	case *corev1.PersistentVolume, *corev1.PersistentVolumeClaim, *corev1.Namespace, *appsv1.StatefulSet, *v1alpha1.GuardedStatefulApp:
	default:
		return c.Client.Get(ctx, key, o, opts...)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	id := objectID{reflect.TypeOf(o), key}
	if known := c.got[id]; known != nil {
		reflect.ValueOf(o).Elem().Set(reflect.ValueOf(known.DeepCopyObject()).Elem())
		return nil
	}
	err := c.Client.Get(ctx, key, o, opts...)
	if err == nil {
		c.got[id] = o.DeepCopyObject().(client.Object)
	}
	return err
}

// List implements client.Reader.
func (c *cache) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	switch list.(type) {
	case *corev1.NodeList, *corev1.PodList, *corev1.PersistentVolumeList, *corev1.PersistentVolumeClaimList, *storagev1.VolumeAttachmentList, *v1alpha1.HostIncidentList,
		*v1alpha1.FencingProfileList:
	default:
		lets, rest := splitIndexOptions(list, opts)
		if err := c.Client.List(ctx, list, rest...); err != nil {
			return err
		}
		return filterList(list, lets)
	}
	all, err := c.all(ctx, list)
	if err != nil {
		return err
	}
	lets, rest := splitIndexOptions(list, opts)
	asked := (&client.ListOptions{}).ApplyOptions(rest)
	var out []runtime.Object
	for _, o := range all {
		object := o.(client.Object)
		if (asked.Namespace == "" || asked.Namespace == object.GetNamespace()) && (asked.LabelSelector == nil || asked.LabelSelector.Matches(labels.Set(object.GetLabels()))) && lets(object) {
			out = append(out, o.DeepCopyObject())
		}
	}
	return meta.SetList(list, out)
}

// all returns the objects of a kind as they were at the first read.
func (c *cache) all(ctx context.Context, list client.ObjectList) ([]runtime.Object, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	kind := reflect.TypeOf(list)
	if all, read := c.read[kind]; read {
		return all, nil
	}
	fresh := reflect.New(kind.Elem()).Interface().(client.ObjectList)
	if err := c.Client.List(ctx, fresh); err != nil {
		return nil, err
	}
	all, err := meta.ExtractList(fresh)
	if err == nil {
		c.read[kind] = all
	}
	return all, err
}

// filterList removes the objects from a list for which lets is false.
func filterList(list client.ObjectList, lets func(client.Object) bool) error {
	all, err := meta.ExtractList(list)
	if err != nil {
		return err
	}
	return meta.SetList(list, slices.DeleteFunc(all, func(o runtime.Object) bool { return !lets(o.(client.Object)) }))
}

// splitIndexOptions removes field selectors from the options, because the API server has no such indexes, and returns
// them as a filter.
func splitIndexOptions(list client.ObjectList, opts []client.ListOption) (lets func(client.Object) bool, rest []client.ListOption) {
	wanted := client.MatchingFields{}
	for _, o := range opts {
		if fields, ok := o.(client.MatchingFields); ok {
			maps.Copy(wanted, fields)
		} else {
			rest = append(rest, o)
		}
	}
	return func(o client.Object) bool {
		for _, index := range append(indexers.All(), power.MachineIndex) {
			value, asked := wanted[index.Name]
			if asked && fmt.Sprintf("%TList", index.Object) == fmt.Sprintf("%T", list) && !slices.Contains(index.Values(o), value) {
				return false
			}
		}
		return true
	}, rest
}
