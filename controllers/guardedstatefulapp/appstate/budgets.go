// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package appstate

import (
	"context"
	"fmt"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/selectors"
)

// Budgets are the PodDisruptionBudgets that concern an app. They are shared with the cache.
type Budgets struct {
	// Managed is Holdfast's own one for this app, or nil.
	Managed *policyv1.PodDisruptionBudget
	// Others cover one of the app's pods too, or its next one.
	Others []*policyv1.PodDisruptionBudget
}

// ReadBudgets finds the budgets that concern the app.
func (s *State) ReadBudgets(ctx context.Context, from client.Reader) (out Budgets, err error) {
	var list policyv1.PodDisruptionBudgetList
	if err := from.List(ctx, &list, client.InNamespace(s.App.Namespace), client.UnsafeDisableDeepCopy); err != nil {
		return out, fmt.Errorf("list disruption budgets: %w", err)
	}
	for i := range list.Items {
		b := &list.Items[i]
		if metav1.IsControlledBy(b, &s.App) {
			out.Managed = b
			continue
		}
		if w := s.Guarded.Workload; w != nil && CountCovered(b, append(s.PodLabels(), w.Template.Labels)...) > 0 {
			out.Others = append(out.Others, b)
		}
	}
	return out, nil
}

// CountCovered counts the pods that a budget covers.
func CountCovered(b *policyv1.PodDisruptionBudget, pods ...labels.Set) (n int) {
	for _, pod := range pods {
		if selectors.Selects(b.Spec.Selector, pod) {
			n++
		}
	}
	if n > 0 && selectors.Check(b.Spec.Selector) != nil {
		return 0
	}
	return n
}

// AsksForBudget reports whether Holdfast is to keep a budget for the app.
func (s *State) AsksForBudget() bool {
	o := s.App.Spec.Objectives
	return o != nil && o.DisruptionBudget == v1alpha1.DisruptionBudgetManaged
}
