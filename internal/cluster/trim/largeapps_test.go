// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package trim_test

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	toolscache "k8s.io/client-go/tools/cache"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
)

// TestInformerListsAppsInPages has a server that ignores the limit for the version 0, as real ones do.
func TestInformerListsAppsInPages(t *testing.T) {
	const apps = 100
	largest, expiresAt := 0, apps
	paged := trim.Paged(&toolscache.ListWatch{ListWithContextFunc: func(_ context.Context, o metav1.ListOptions) (runtime.Object, error) {
		page := &v1alpha1.GuardedStatefulAppList{ListMeta: metav1.ListMeta{ResourceVersion: "7"}}
		from, _ := strconv.Atoi(o.Continue)
		if from > expiresAt {
			return nil, errors.New("the token has expired")
		}
		for n := from; n < apps; n++ {
			if o.ResourceVersion != "0" && o.Limit > 0 && len(page.Items) == int(o.Limit) {
				page.Continue = strconv.Itoa(n)
				break
			}
			page.Items = append(page.Items, v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{"a": strings.Repeat("x", 50_000)}}})
		}
		largest = max(largest, len(page.Items))
		return page, nil
	}}, &v1alpha1.GuardedStatefulApp{})
	list, err := paged.ListWithContext(t.Context(), metav1.ListOptions{ResourceVersion: "0", Limit: 500})
	if err != nil {
		t.Fatal(err)
	}
	if all := list.(*v1alpha1.GuardedStatefulAppList); len(all.Items) != apps || all.Continue != "" || all.ResourceVersion != "7" || !trim.IsTrimmed(&all.Items[0]) || largest > 20 {
		t.Errorf("%d apps in pages of %d: %+v", len(all.Items), largest, all.ListMeta)
	}
	expiresAt = apps / 2
	if _, err := paged.ListWithContext(t.Context(), metav1.ListOptions{}); err == nil {
		t.Error("half a list is returned")
	}
}
