// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp_test

import (
	"strings"
	"testing"

	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// managed returns Holdfast's budget, or nil.
func managed(s *apptest.Outcome) *policyv1.PodDisruptionBudget {
	s.T.Helper()
	var b policyv1.PodDisruptionBudget
	err := s.Get(s.T.Context(), types.NamespacedName{Namespace: "shop", Name: "holdfast-app"}, &b)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		s.T.Fatal(err)
	}
	return &b
}

func ask(s *apptest.Outcome, forBudget string) {
	s.T.Helper()
	s.App.Spec.Objectives = &v1alpha1.Objectives{DisruptionBudget: forBudget}
	if err := s.Update(s.T.Context(), &s.App); err != nil {
		s.T.Fatal(err)
	}
	s.Reconcile()
	if s.Err != nil {
		s.T.Fatal(s.Err)
	}
}

func TestManagedDisruptionBudget(t *testing.T) {
	s := apptest.NewCluster()
	s.Budgets = nil
	saw := s.Reconcile(t)
	if managed(saw) != nil {
		t.Fatal("there is a budget that nobody asked for")
	}
	ask(saw, v1alpha1.DisruptionBudgetManaged)
	b := managed(saw)
	if b == nil || b.Spec.MaxUnavailable.IntValue() != 1 || b.Spec.Selector.MatchLabels["runs"] != "db" || !metav1.IsControlledBy(b, &saw.App) {
		t.Fatalf("the budget is %+v", b)
	}

	b.Spec.MaxUnavailable, b.Spec.MinAvailable = nil, ptr.To(intstr.FromInt32(1))
	if err := saw.Update(t.Context(), b); err != nil {
		t.Fatal(err)
	}
	saw.Reconcile()
	if b = managed(saw); b.Spec.MinAvailable != nil || b.Spec.MaxUnavailable.IntValue() != 1 {
		t.Errorf("a changed budget stays %+v", b.Spec)
	}

	if err := saw.Create(t.Context(), apptest.NewBudget("by-hand")); err != nil {
		t.Fatal(err)
	}
	saw.Reconcile()
	if managed(saw) != nil {
		t.Error("there are two budgets for the same pods, with which Kubernetes refuses every eviction")
	}
	if err := saw.Delete(t.Context(), apptest.NewBudget("by-hand")); err != nil {
		t.Fatal(err)
	}
	saw.Reconcile()
	if managed(saw) == nil {
		t.Error("there is no budget after the other one was deleted")
	}
	ask(saw, v1alpha1.DisruptionBudgetNone)
	if managed(saw) != nil {
		t.Error("the budget stays after nobody asks for it any more")
	}
}

// TestDisruptionBudgetOfOthersStays covers a budget that has the name of Holdfast's, but another owner.
func TestDisruptionBudgetOfOthersStays(t *testing.T) {
	s := apptest.NewCluster()
	s.Budgets[0].Name = "holdfast-app"
	s.Budgets[0].Spec.Selector.MatchLabels["runs"] = "web"
	s.App.Spec.Objectives = &v1alpha1.Objectives{DisruptionBudget: v1alpha1.DisruptionBudgetManaged}
	saw := s.Reconcile(t)
	if saw.Err == nil || !strings.Contains(saw.Err.Error(), "PodDisruptionBudget shop/holdfast-app is not Holdfast's") {
		t.Errorf("error %v, want one that names the budget", saw.Err)
	}
	ask(saw, v1alpha1.DisruptionBudgetNone)
	if b := managed(saw); b == nil || b.Spec.Selector.MatchLabels["runs"] != "web" {
		t.Errorf("somebody else's budget is now %+v", b)
	}
}
