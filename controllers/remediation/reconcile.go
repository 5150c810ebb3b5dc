// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package remediation answers the NodeHealthChecks of medik8s that name Holdfast as their remediator.
//
// A HostRemediation asks about a host, and proves nothing: package hostincident decides by its own evidence, whether or
// not somebody asks. This package reports what is done about the host. While Holdfast is responsible for it, medik8s is
// kept from starting another remediator, which would restart a host whose kubelet alone has failed.
package remediation

import (
	"context"
	"errors"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/manager/eventqueue"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// Reconciler reconciles HostRemediations.
type Reconciler struct {
	// Client reads from the cache and writes; Live reads from the API server.
	Client client.Client
	Live   client.Reader
	Clock  *monotonic.Clock
	// Events may be nil.
	Events events.EventRecorder
}

// lookAgain is how soon a host is looked at again whose incident has not changed: its last guarded pod may be gone.
const lookAgain = 30 * time.Second

// Reconcile answers one HostRemediation.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	var request v1alpha1.HostRemediation
	if err := r.Client.Get(ctx, req.NamespacedName, &request); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	s, err := r.gather(ctx, &request)
	if err != nil {
		return ctrl.Result{}, err
	}
	if !request.DeletionTimestamp.IsZero() {
		err := r.end(ctx, &request, s)
		eventqueue.TellRefusal(r.Events, &request, err)
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if err = r.setFinalizer(ctx, &request, true); err == nil {
		err = r.keepOthersAway(ctx, s.node, s.keepsOthersAway())
	}
	told := s.answer()
	if eventqueue.IsRefusal(err) {
		told.message += "; the label " + labelExclude + " may be out of date, because a write fails: " + err.Error()
	}
	if err := errors.Join(client.IgnoreNotFound(err), client.IgnoreNotFound(r.record(ctx, &request, told))); err != nil {
		eventqueue.TellRefusal(r.Events, &request, err)
		return ctrl.Result{}, err
	}
	return ctrl.Result{RequeueAfter: lookAgain}, nil
}

// end lets other remediators at the Node again, and the HostRemediation go.
func (r *Reconciler) end(ctx context.Context, request *v1alpha1.HostRemediation, s state) error {
	if err := r.keepOthersAway(ctx, s.node, false); client.IgnoreNotFound(err) != nil {
		return err
	}
	return r.setFinalizer(ctx, request, false)
}

// setFinalizer adds or removes the finalizer, which is there while the Node may have the label.
func (r *Reconciler) setFinalizer(ctx context.Context, request *v1alpha1.HostRemediation, want bool) error {
	base := request.DeepCopy()
	change := controllerutil.RemoveFinalizer
	if want {
		change = controllerutil.AddFinalizer
	}
	if !change(request, v1alpha1.FinalizerRemediation) {
		return nil
	}
	return r.Client.Patch(ctx, request, client.MergeFromWithOptions(base, client.MergeFromWithOptimisticLock{}))
}

// record writes the conditions if they have changed.
func (r *Reconciler) record(ctx context.Context, request *v1alpha1.HostRemediation, a answer) error {
	base := request.DeepCopy()
	set := func(kind string, status metav1.ConditionStatus) bool {
		return meta.SetStatusCondition(&request.Status.Conditions, metav1.Condition{Type: kind, Status: status, Reason: a.reason, Message: a.message,
			ObservedGeneration: request.Generation, LastTransitionTime: metav1.Time{Time: r.Clock.Now()}})
	}
	processing, succeeded := set(conditionProcessing, a.processing), set(conditionSucceeded, a.succeeded)
	if !processing && !succeeded {
		return nil
	}
	return r.Client.Status().Patch(ctx, request, client.MergeFrom(base))
}
