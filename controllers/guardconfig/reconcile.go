// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package guardconfig reconciles the GuardConfig. It also installs the admission policies and proves that they work.
package guardconfig

import (
	"context"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// Reconciler reconciles the GuardConfig and the admission policies.
type Reconciler struct {
	// Client writes; Direct reads and writes without a cache.
	Client   client.Client
	Direct   client.Client
	Clock    *monotonic.Clock
	Identity admission.Identity
	// Servers are the API servers that can be addressed one by one, with clients that use the canary's identity.
	Servers []admission.Server
	// Survey asks all API servers for their capabilities. If it is nil, only the server behind Direct is asked.
	Survey Survey
	// Self is the identity of this process. Pod is the name of its pod, if it runs in one.
	Self, Pod string
	// DeletionGuard is synchronized in every reconcile.
	DeletionGuard *DeletionGuard

	// ReportRules adds to the status what is known of its rules and of the workloads. It may be nil.
	ReportRules func(context.Context, *v1alpha1.GuardConfig)
	queue       atomic.Pointer[queue]
	// lastSpec is the spec of the GuardConfig when it was last read.
	lastSpec        *v1alpha1.GuardConfigSpec
	statusWrittenAt evidence.Instant
	// accounts and capable are the providers' accounts and the capabilities in the policies that this process has installed.
	accounts  []string
	capable   admission.Capabilities
	unanimity unanimity
	// down are the servers that the last proof has left out.
	down []string
}

const (
	// proveEvery is the interval of proofs while the policies are known to be effective.
	proveEvery = 5 * time.Minute
	// retryEvery is the interval while they are not.
	retryEvery = 5 * time.Second
	// writeStatusEvery is the interval at which an unchanged status is written, to show that a manager is running.
	writeStatusEvery = 30 * time.Second
)

// Reconcile implements reconcile.Reconciler.
func (r *Reconciler) Reconcile(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
	seen, err := r.gather(ctx)
	// Also after an error: during a removal, the GuardConfig's definition may be deleted before the others.
	guardSynced := r.syncDeletionGuard(ctx)
	if err != nil {
		return ctrl.Result{}, err
	}
	r.act(ctx, seen)
	if err := r.record(ctx, seen); err != nil {
		if apierrors.IsConflict(err) {
			return ctrl.Result{RequeueAfter: 100 * time.Millisecond}, nil
		}
		return ctrl.Result{}, err
	}
	if !guardSynced || !seen.effective() {
		return ctrl.Result{RequeueAfter: retryEvery}, nil
	}
	return ctrl.Result{RequeueAfter: max(writeStatusEvery-r.sinceStatusWritten(), time.Second)}, nil
}
