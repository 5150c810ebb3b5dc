// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"context"
	"fmt"

	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
)

// manageBudget keeps a PodDisruptionBudget for the workload if the app asks for one, and removes it otherwise. There is
// none beside one of somebody else, because Kubernetes refuses every eviction of a pod with two.
func (r *Reconciler) manageBudget(ctx context.Context, s *state) error {
	w, is := s.Guarded.Workload, s.Budgets.Managed
	asked := s.AsksForBudget()
	switch {
	case asked && w == nil:
		return nil // it may come back
	case !asked || len(s.Budgets.Others) > 0:
		return r.deleteBudget(ctx, s)
	case w.Selector == nil:
		return fmt.Errorf("spec.selector of %s %s has more than %d bytes, so Holdfast does not copy it: create the PodDisruptionBudget yourself, "+
			"and set objectives.disruptionBudget to None", w.Kind, w.Name, admission.MaxPodSelector)
	case is == nil:
		return r.createBudget(ctx, s)
	}
	want := is.DeepCopy()
	want.Spec = managedBudget(&s.Guarded)
	if equality.Semantic.DeepEqual(is.Spec, want.Spec) {
		return nil
	}
	return client.IgnoreNotFound(r.Client.Patch(ctx, want, client.MergeFrom(is)))
}

// deleteBudget deletes Holdfast's own budget for the app, if there is one.
func (r *Reconciler) deleteBudget(ctx context.Context, s *state) error {
	is := s.Budgets.Managed
	if is == nil {
		return nil
	}
	return client.IgnoreNotFound(r.Client.Delete(ctx, is.DeepCopy(), client.Preconditions{UID: &is.UID}))
}

// managedBudget lets ready pods be evicted one at a time, and unready ones always. By default, Kubernetes refuses to
// evict an unready pod that is the only replica, or one of several that are unready. That would block its repair, and
// the drain of its host. Replicas that wait as copies never become ready, and must not use the budget up.
func managedBudget(app *guardedapp.App) policyv1.PodDisruptionBudgetSpec {
	unavailable := intstr.FromInt(1 + app.Workload.Replicas - app.RunnableReplicas())
	return policyv1.PodDisruptionBudgetSpec{Selector: app.Workload.Selector, MaxUnavailable: &unavailable, UnhealthyPodEvictionPolicy: ptr.To(policyv1.AlwaysAllow)}
}

func (r *Reconciler) createBudget(ctx context.Context, s *state) error {
	b := &policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Namespace: s.App.Namespace, Name: "holdfast-" + s.App.Name, Labels: map[string]string{v1alpha1.LabelNoBackup: "true"}},
		Spec: managedBudget(&s.Guarded)}
	// Blocking the deletion of the app would need a right to its finalizers.
	if err := controllerutil.SetControllerReference(&s.App, b, r.Client.Scheme(), controllerutil.WithBlockOwnerDeletion(false)); err != nil {
		return err
	}
	err := r.Client.Create(ctx, b)
	if !apierrors.IsAlreadyExists(err) {
		return err
	}
	var is policyv1.PodDisruptionBudget
	if err := r.Client.Get(ctx, client.ObjectKeyFromObject(b), &is); err != nil || metav1.IsControlledBy(&is, &s.App) {
		return client.IgnoreNotFound(err) // the cache did not have it yet
	}
	return fmt.Errorf("PodDisruptionBudget %s/%s is not Holdfast's, and its name is needed for objectives.disruptionBudget Managed: delete it or rename it", b.Namespace, b.Name)
}
