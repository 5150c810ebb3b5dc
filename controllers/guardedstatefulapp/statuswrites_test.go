// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp_test

import (
	"context"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// TestStatusAfterStaleRead changes an app's status and back while the cache still shows it as it was before.
func TestStatusAfterStaleRead(t *testing.T) {
	s := apptest.NewCluster()
	out := s.Reconcile(t)
	out.Reconcile()
	old := out.App.DeepCopy()
	workload := s.Workload.DeepCopyObject().(client.Object)
	workload.SetResourceVersion("")
	if err := out.Delete(t.Context(), s.Workload); err != nil {
		t.Fatal(err)
	}
	out.Reconcile()
	out.ExpectCondition(v1alpha1.ConditionAccepted, "False", v1alpha1.ReasonWorkloadMissing)
	if err := out.Create(t.Context(), workload); err != nil {
		t.Fatal(err)
	}

	lagging := true
	out.Reconciler.Client = interceptor.NewClient(out.WithWatch, interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			if app, ok := o.(*v1alpha1.GuardedStatefulApp); ok && lagging {
				lagging = false
				old.DeepCopyInto(app)
				return nil
			}
			return c.Get(ctx, key, o, opts...)
		}})
	result, err := out.Reconciler.Reconcile(t.Context(), ctrl.Request{NamespacedName: types.NamespacedName{Namespace: "shop", Name: "app"}})
	if err != nil || lagging || result.RequeueAfter == 0 || result.RequeueAfter > time.Second {
		t.Errorf("after a read from before the last status update, the next reconcile is after %s (error %v), want within a second", result.RequeueAfter, err)
	}
	out.Reconcile()
	out.ExpectCondition(v1alpha1.ConditionAccepted, "True", v1alpha1.ReasonAccepted)
}
