// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice_test

import (
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// budgetCases are clusters with a workload of two replicas. fixed says whether there is a remedy.
var budgetCases = map[string]struct {
	change func(*apptest.Cluster)
	reason string
	fixed  bool
}{
	"a budget that allows one eviction": {func(*apptest.Cluster) {}, "", false},
	"no budget":                         {func(s *apptest.Cluster) { s.Budgets = nil }, v1alpha1.ReasonDisruptionBudgetMissing, true},
	"a budget for other pods": {func(s *apptest.Cluster) {
		s.Budgets[0].Spec.Selector.MatchLabels["runs"] = "web"
	}, v1alpha1.ReasonDisruptionBudgetMissing, true},
	"a budget in another namespace": {func(s *apptest.Cluster) {
		s.Budgets[0].Namespace = "lab"
	}, v1alpha1.ReasonDisruptionBudgetMissing, true},
	"one replica without budget": {func(s *apptest.Cluster) {
		s.Budgets = nil
		s.StatefulSet().Spec.Replicas = ptr.To[int32](1)
	}, "", false},
	"a budget whose evictions are used up": {func(s *apptest.Cluster) {
		s.Budgets[0].Status.CurrentHealthy, s.Budgets[0].Status.DisruptionsAllowed = 1, 0
	}, "", false},
	"a budget that needs all pods": {func(s *apptest.Cluster) {
		s.Budgets[0].Status.DesiredHealthy = 2
	}, v1alpha1.ReasonEvictionForbidden, true},
	"a budget that needs the only pod": {func(s *apptest.Cluster) {
		s.StatefulSet().Spec.Replicas = ptr.To[int32](1)
		s.Budgets[0].Status.ExpectedPods = 1
	}, v1alpha1.ReasonEvictionForbidden, true},
	"a budget that needed all pods before it was changed": {func(s *apptest.Cluster) {
		s.Budgets[0].Status.DesiredHealthy, s.Budgets[0].Generation = 2, 2
	}, "", false},
	"a budget of an operator that needs all pods": {func(s *apptest.Cluster) {
		s.Budgets[0].Status.DesiredHealthy = 2
		s.Budgets[0].OwnerReferences = []metav1.OwnerReference{{APIVersion: "db.example.com/v1", Kind: "Database", Name: "db", UID: "o",
			Controller: ptr.To(true)}}
	}, v1alpha1.ReasonEvictionForbidden, false},
	"two budgets": {func(s *apptest.Cluster) {
		s.Budgets = append(s.Budgets, apptest.NewBudget("db-2"))
	}, v1alpha1.ReasonEvictionForbidden, false},
}

func TestDisruptionBudgetFindings(t *testing.T) {
	for name, test := range budgetCases {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			s.RunReplicas("node-1", "node-2")
			test.change(s)
			saw := s.Reconcile(t)
			if saw.Err != nil {
				t.Fatal(saw.Err)
			}
			at := slices.IndexFunc(saw.App.Status.Findings, func(f v1alpha1.Finding) bool {
				return f.Reason == v1alpha1.ReasonDisruptionBudgetMissing || f.Reason == v1alpha1.ReasonEvictionForbidden
			})
			if at < 0 != (test.reason == "") ||
				at >= 0 && (saw.App.Status.Findings[at].Reason != test.reason || (saw.App.Status.Findings[at].Fix != "") != test.fixed) {
				t.Errorf("findings %+v, want %q, fixed %v", saw.App.Status.Findings, test.reason, test.fixed)
			}
		})
	}
}
