// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/pager"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// perPage is how many objects are decoded at once.
const perPage = 250

// Each calls do for every object of a list, without its managedFields. What do does not keep takes no memory.
func Each[T client.Object](ctx context.Context, c client.Reader, empty client.ObjectList, do func(T), options ...client.ListOption) error {
	pages := pager.New(func(ctx context.Context, next metav1.ListOptions) (runtime.Object, error) {
		page := empty.DeepCopyObject().(client.ObjectList)
		return page, c.List(ctx, page, append(slices.Clip(options), client.Limit(next.Limit), client.Continue(next.Continue))...)
	})
	pages.PageSize, pages.PageBufferSize = perPage, 0
	return pages.EachListItemWithAlloc(ctx, metav1.ListOptions{}, func(item runtime.Object) error {
		o := item.(T)
		o.SetManagedFields(nil)
		do(o)
		return nil
	})
}
