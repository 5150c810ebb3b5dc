// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
)

// keep records the result of a write, which is nil if the object is gone. The caller holds the lock.
func (a *APIServer) keep(kind schema.GroupVersionKind, key client.ObjectKey, o client.Object) {
	if a.decoded[kind] == nil {
		a.decoded[kind] = map[client.ObjectKey]client.Object{}
	}
	if o == nil {
		delete(a.decoded[kind], key)
		return
	}
	a.decoded[kind][key] = o
}

// isTyped reports whether an object has the Go type of its kind.
func isTyped(o runtime.Object) bool {
	switch o.(type) {
	case runtime.Unstructured, *metav1.PartialObjectMetadata, *metav1.PartialObjectMetadataList:
		return false
	default:
		return true
	}
}

// Get implements client.Reader.
func (a *APIServer) Get(ctx context.Context, key client.ObjectKey, into client.Object, opts ...client.GetOption) error {
	kind, err := apiutil.GVKForObject(into, a.Scheme())
	if err != nil || !isTyped(into) {
		return a.store.Get(ctx, key, into, opts...)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	found := a.decoded[kind][key]
	if found == nil {
		return apierrors.NewNotFound(schema.GroupResource{Group: kind.Group, Resource: kind.Kind}, key.Name)
	}
	reflect.ValueOf(into).Elem().Set(reflect.ValueOf(found.DeepCopyObject()).Elem())
	return nil
}

// List implements client.Reader.
func (a *APIServer) List(ctx context.Context, into client.ObjectList, opts ...client.ListOption) error {
	kind, err := apiutil.GVKForObject(into, a.Scheme())
	if err != nil || !isTyped(into) {
		return a.store.List(ctx, into, opts...)
	}
	kind.Kind = strings.TrimSuffix(kind.Kind, "List")
	options := (&client.ListOptions{}).ApplyOptions(opts)
	a.mu.Lock()
	defer a.mu.Unlock()
	var found []client.Object
	for _, o := range a.decoded[kind] {
		if selects(options, o) {
			found = append(found, o)
		}
	}
	slices.SortFunc(found, func(a, b client.Object) int {
		return cmp.Or(cmp.Compare(a.GetNamespace(), b.GetNamespace()), cmp.Compare(a.GetName(), b.GetName()))
	})
	items := make([]runtime.Object, len(found))
	for i, o := range found {
		items[i] = o
		if !ptr.Deref(options.UnsafeDisableDeepCopy, false) {
			items[i] = o.DeepCopyObject()
		}
	}
	return meta.SetList(into, items)
}

func selects(options *client.ListOptions, o client.Object) bool {
	if options.Namespace != "" && options.Namespace != o.GetNamespace() {
		return false
	}
	if options.LabelSelector != nil && !options.LabelSelector.Matches(labels.Set(o.GetLabels())) {
		return false
	}
	if options.FieldSelector == nil {
		return true
	}
	has := fields.Set{"metadata.name": o.GetName(), "metadata.namespace": o.GetNamespace()}
	if p, isPod := o.(*corev1.Pod); isPod {
		has["spec.nodeName"] = p.Spec.NodeName
	}
	return options.FieldSelector.Matches(has)
}
