// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package trim

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// objectsPerPage is how many objects of another kind than apps are in memory before they are trimmed.
const objectsPerPage = 500

// Paged returns a source for the informer of a kind that lists in pages, and trims each. An API server that cannot stream the first
// list would otherwise send all objects at once. It names no version, because for the informer's "0" the API server ignores the limit.
func Paged(from toolscache.ListerWatcherWithContext, example runtime.Object) *toolscache.ListWatch {
	limit := int64(objectsPerPage)
	if _, ofApps := example.(*v1alpha1.GuardedStatefulApp); ofApps {
		limit = appsPerPage
	}
	return &toolscache.ListWatch{
		WatchFuncWithContext: from.WatchWithContext,
		ListWithContextFunc: func(ctx context.Context, _ metav1.ListOptions) (runtime.Object, error) {
			return inPages(func(next string) (runtime.Object, error) {
				return from.ListWithContext(ctx, metav1.ListOptions{Limit: limit, Continue: next})
			})
		},
	}
}

// inPages returns the last page with the trimmed objects of all.
func inPages(read func(next string) (runtime.Object, error)) (runtime.Object, error) {
	var all []runtime.Object
	keep := func(o runtime.Object) error {
		ForCache(o.(client.Object))
		all = append(all, o)
		return nil
	}
	for next := ""; ; {
		page, err := read(next)
		if err != nil {
			return nil, err
		}
		if err := meta.EachListItem(page, keep); err != nil {
			return nil, err
		}
		if next = page.(metav1.ListInterface).GetContinue(); next == "" {
			return page, meta.SetList(page, all)
		}
	}
}
