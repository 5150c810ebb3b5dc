// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && integration

package identities

import (
	"context"
	"testing"
	"time"

	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

// checkDisruptionBudget has the manager create, correct and delete its PodDisruptionBudget.
func checkDisruptionBudget(t *testing.T, cluster *envtest.Cluster, app *v1alpha1.GuardedStatefulApp) {
	t.Helper()
	patch := func(o client.Object, spec string) {
		t.Helper()
		if err := cluster.Client.Patch(t.Context(), o, client.RawPatch(types.MergePatchType, []byte(`{"spec":`+spec+`}`))); err != nil {
			t.Fatal(err)
		}
	}
	budget := &policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Namespace: app.Namespace, Name: "holdfast-" + app.Name}}
	allowsOne := func() bool { return budget.Spec.MaxUnavailable != nil && budget.Spec.MaxUnavailable.IntValue() == 1 }
	patch(app.DeepCopy(), `{"objectives":{"disruptionBudget":"Managed"}}`)
	awaitBudget(t, cluster, budget, "created", func(err error) bool { return err == nil && allowsOne() })
	patch(budget, `{"maxUnavailable":0}`)
	awaitBudget(t, cluster, budget, "corrected", func(err error) bool { return err == nil && allowsOne() })
	patch(app.DeepCopy(), `{"objectives":null}`)
	awaitBudget(t, cluster, budget, "deleted", apierrors.IsNotFound)
}

func awaitBudget(t *testing.T, cluster *envtest.Cluster, budget *policyv1.PodDisruptionBudget, what string, reached func(error) bool) {
	t.Helper()
	if err := wait.PollUntilContextTimeout(t.Context(), 50*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		return reached(cluster.Client.Get(ctx, client.ObjectKeyFromObject(budget), budget)), nil
	}); err != nil {
		t.Fatalf("the disruption budget was not %s: %+v", what, budget.Spec)
	}
}
