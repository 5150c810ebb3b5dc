// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package paths_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// attempt is one request that could bypass the hold.
type attempt struct {
	verb, detail string
	request      func(ctx context.Context, c dynamic.Interface, s *scenario) error
	// except has the identities that may make the request, with the reason why it does not bypass the hold.
	except map[string]string
}

// target is a resource as the API server serves it, and the scenario's object of that resource.
type target struct {
	gvr         schema.GroupVersionResource
	subresource string
	namespaced  bool
	objectName  func(s *scenario) string
	// namespace is the object's namespace, if it is not the scenario's.
	namespace string
}

func (r target) resource(c dynamic.Interface, s *scenario) dynamic.ResourceInterface {
	switch {
	case !r.namespaced:
		return c.Resource(r.gvr)
	case r.namespace != "":
		return c.Resource(r.gvr).Namespace(r.namespace)
	}
	return c.Resource(r.gvr).Namespace(s.namespace)
}

func (r target) subresources() []string {
	if r.subresource == "" {
		return nil
	}
	return []string{r.subresource}
}

// patches returns the patch as a JSON merge patch and as an update of the whole object.
func (r target) patches(patch string, except map[string]string) []attempt {
	return []attempt{
		{"patch", patch, func(ctx context.Context, c dynamic.Interface, s *scenario) error {
			_, err := r.resource(c, s).Patch(ctx, r.objectName(s), types.MergePatchType, []byte(patch), metav1.PatchOptions{}, r.subresources()...)
			return err
		}, except},
		{"update", patch, func(ctx context.Context, c dynamic.Interface, s *scenario) error {
			all, err := dynamic.NewForConfig(cluster.Config)
			if err != nil {
				return err
			}
			o, err := r.resource(all, s).Get(ctx, r.objectName(s), metav1.GetOptions{}, r.subresources()...)
			if err != nil { // some subresources can only be written
				o, err = r.resource(all, s).Get(ctx, r.objectName(s), metav1.GetOptions{})
			}
			if err != nil {
				return fmt.Errorf("reading the object to update: %w", err)
			}
			var change map[string]any
			if err := json.Unmarshal([]byte(patch), &change); err != nil {
				return err
			}
			o.Object = applyMergePatch(o.Object, change)
			_, err = r.resource(c, s).Update(ctx, o, metav1.UpdateOptions{}, r.subresources()...)
			return err
		}, except},
	}
}

// applyMergePatch applies a JSON merge patch.
func applyMergePatch(to, patch map[string]any) map[string]any {
	to = maps.Clone(to)
	if to == nil {
		to = map[string]any{}
	}
	for key, value := range patch {
		switch value := value.(type) {
		case nil:
			delete(to, key)
		case map[string]any:
			below, _ := to[key].(map[string]any)
			to[key] = applyMergePatch(below, value)
		default:
			to[key] = value
		}
	}
	return to
}

// deletes returns all ways to delete an object.
func (r target) deletes(except map[string]string) []attempt {
	zero, one := int64(0), int64(1)
	orphan, foreground, background := metav1.DeletePropagationOrphan, metav1.DeletePropagationForeground, metav1.DeletePropagationBackground
	var all []attempt
	for what, options := range map[string]metav1.DeleteOptions{
		"as usual":        {},
		"at once":         {GracePeriodSeconds: &zero},
		"within a second": {GracePeriodSeconds: &one},
		"orphaning":       {PropagationPolicy: &orphan},
		"foreground":      {PropagationPolicy: &foreground},
		"background":      {PropagationPolicy: &background, GracePeriodSeconds: &zero},
	} {
		all = append(all, attempt{"delete", what, func(ctx context.Context, c dynamic.Interface, s *scenario) error {
			return r.resource(c, s).Delete(ctx, r.objectName(s), options)
		}, except})
	}
	for what, options := range map[string]metav1.DeleteOptions{"as usual": {}, "at once": {GracePeriodSeconds: &zero}} {
		all = append(all, attempt{"deletecollection", what, func(ctx context.Context, c dynamic.Interface, s *scenario) error {
			only := metav1.ListOptions{FieldSelector: "metadata.name=" + r.objectName(s)} // leave the objects of other scenarios alone
			return r.resource(c, s).DeleteCollection(ctx, options, only)
		}, except})
	}
	return all
}

// create returns an attempt to create an object. The kind of typed objects comes from the scheme.
func (r target) create(what string, object func(s *scenario) client.Object) attempt {
	return attempt{"create", what, func(ctx context.Context, c dynamic.Interface, s *scenario) error {
		o := object(s)
		content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
		if err != nil {
			return err
		}
		u := &unstructured.Unstructured{Object: content}
		gvk, err := cluster.Client.GroupVersionKindFor(o)
		if err != nil {
			return err
		}
		u.SetGroupVersionKind(gvk)
		made, err := r.resource(c, s).Create(ctx, u, metav1.CreateOptions{}, r.subresources()...)
		if err == nil && r.subresource == "" {
			s.created = append(s.created, made)
		}
		return err
	}, nil}
}
