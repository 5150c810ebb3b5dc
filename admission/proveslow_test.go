// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/admission"
)

// TestProveOnSlowAPI gives each deletion 5 s. The proof must come to its end, and leave no canary.
func TestProveOnSlowAPI(t *testing.T) {
	slow := fake.NewClientBuilder().WithObjects(&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: admission.DefaultNamespace}}).
		WithInterceptorFuncs(interceptor.Funcs{
			Delete: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.DeleteOption) error {
				if time.Sleep(5 * time.Second); ctx.Err() != nil {
					return ctx.Err()
				}
				return c.Delete(ctx, o, opts...)
			}}).Build()
	synctest.Test(t, func(t *testing.T) {
		_, err := admission.Prove(t.Context(), admission.Canary{Holdfast: slow, Servers: []admission.Server{{Probe: slow}}})
		must(t, err)
	})
	var pods corev1.PodList
	if must(t, slow.List(t.Context(), &pods)); len(pods.Items) != 0 {
		t.Errorf("%d canary pods remain", len(pods.Items))
	}
}
