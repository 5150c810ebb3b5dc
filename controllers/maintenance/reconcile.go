// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package maintenance handles the Node annotation that announces maintenance. It replaces a duration by its end time,
// and removes the annotation if it is invalid or long over. See docs/runbooks/maintenance.md.
package maintenance

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/manager/eventqueue"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/internal/manager/workers"
)

// keepAfterEnd is how long the annotation stays after the end of the maintenance. Until then a new leader knows that
// the host may still be coming back.
const keepAfterEnd = time.Hour

// Reconciler reconciles the maintenance annotation of Nodes.
type Reconciler struct {
	Client client.Client
	Events events.EventRecorder
	Clock  *monotonic.Clock
}

// SetupWithManager registers the controller.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	announced := predicate.NewPredicateFuncs(func(o client.Object) bool {
		_, there := o.GetAnnotations()[v1alpha1.AnnotationMaintenance]
		return there
	})
	return ctrl.NewControllerManagedBy(mgr).Named("maintenance").
		For(&corev1.Node{}, builder.WithPredicates(announced, predicate.AnnotationChangedPredicate{})).
		WithOptions(workers.Several[ctrl.Request]()).
		Complete(r)
}

// Reconcile replaces or removes the annotation if necessary. Each write requires the resource version that was read, so
// it never overwrites a value that was just set, and a duration is converted only once.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	var node corev1.Node
	if err := r.Client.Get(ctx, req.NamespacedName, &node); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	value, announced := node.Annotations[v1alpha1.AnnotationMaintenance]
	if !announced {
		return ctrl.Result{}, nil
	}
	now := r.Clock.Now()
	left, ends, wrong := v1alpha1.ParseMaintenance(value, now)
	switch {
	case wrong != nil:
		r.Events.Eventf(&node, nil, corev1.EventTypeWarning, "MaintenanceRefused", "Maintenance", "annotation %s=%s is invalid and is removed: it %s. "+
			"Give a duration, such as 30m or 8h, or an end in time, such as 2026-12-21T18:00:00Z; a week (168h) at most", v1alpha1.AnnotationMaintenance, value, wrong)
		return requeueOnConflict(r.setAnnotation(ctx, &node, ""))
	case !ends:
		end := now.Add(left).UTC().Format(time.RFC3339)
		err := r.setAnnotation(ctx, &node, end)
		if err == nil {
			r.Events.Eventf(&node, nil, corev1.EventTypeNormal, "Maintenance", "Maintenance", "node %s is in maintenance until %s: until then it is not fenced if it stops answering", node.Name, end)
		}
		return requeueOnConflict(err)
	case left <= -keepAfterEnd:
		r.Events.Eventf(&node, nil, corev1.EventTypeNormal, "MaintenanceEnded", "Maintenance", "maintenance of node %s ended at %s: annotation %s is removed",
			node.Name, value, v1alpha1.AnnotationMaintenance)
		return requeueOnConflict(r.setAnnotation(ctx, &node, ""))
	default:
		return ctrl.Result{RequeueAfter: left + keepAfterEnd}, nil
	}
}

// requeueOnConflict retries conflicts soon. They are common because kubelets update their Nodes.
func requeueOnConflict(err error) (ctrl.Result, error) {
	if apierrors.IsConflict(err) {
		return ctrl.Result{RequeueAfter: 100 * time.Millisecond}, nil
	}
	return ctrl.Result{}, client.IgnoreNotFound(err)
}

// setAnnotation sets the annotation, or removes it if value is empty.
func (r *Reconciler) setAnnotation(ctx context.Context, node *corev1.Node, value string) error {
	base := node.DeepCopy()
	node.Annotations[v1alpha1.AnnotationMaintenance] = value
	if value == "" {
		delete(node.Annotations, v1alpha1.AnnotationMaintenance)
	}
	if err := r.Client.Patch(ctx, node, client.MergeFromWithOptions(base, client.MergeFromWithOptimisticLock{})); err != nil {
		err = fmt.Errorf("write annotation %s of node %s: %w", v1alpha1.AnnotationMaintenance, node.Name, err)
		eventqueue.TellRefusal(r.Events, node, err)
		return err
	}
	return nil
}
