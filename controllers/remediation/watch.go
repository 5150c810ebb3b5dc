// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package remediation

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/manager/workers"
)

// SetupWithManager registers the controller of HostRemediations, and one for the Nodes that it has excluded.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	err := ctrl.NewControllerManagedBy(mgr).Named("exclusion").
		For(&corev1.Node{}, builder.WithPredicates(predicate.NewPredicateFuncs(isExcluded))).
		WithOptions(workers.Several[ctrl.Request]()).
		Complete(reconcile.Func(r.sweepNode))
	if err != nil {
		return err
	}
	return ctrl.NewControllerManagedBy(mgr).Named("remediation").
		For(&v1alpha1.HostRemediation{}).
		Watches(&v1alpha1.HostIncident{}, handler.EnqueueRequestsFromMapFunc(r.requestsFor)).
		WithOptions(workers.Several[ctrl.Request]()).
		Complete(r)
}

// requestsFor returns the HostRemediations of an incident's host.
func (r *Reconciler) requestsFor(ctx context.Context, incident client.Object) (requests []reconcile.Request) {
	var all v1alpha1.HostRemediationList
	if err := r.Client.List(ctx, &all); err != nil {
		return nil // they are looked at again soon
	}
	for i := range all.Items {
		if hostOf(&all.Items[i]) == incident.(*v1alpha1.HostIncident).Spec.NodeName {
			requests = append(requests, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(&all.Items[i])})
		}
	}
	return requests
}
