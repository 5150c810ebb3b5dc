// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package certificate issues certificates to the witness agents. It answers the CertificateSigningRequests of their
// signer and keeps their certificate authority.
package certificate

import (
	"context"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// Reconciler answers CertificateSigningRequests of the agents.
type Reconciler struct {
	// Client reads requests and the GuardConfig; Signer, which is not cached, answers requests.
	Client    client.Client
	Signer    client.Client
	Clock     *monotonic.Clock
	Authority *Authority
	// Agent is the service account of the agents.
	Agent types.NamespacedName
}

// Authority keeps the agents' certificate authority in a Secret.
type Authority struct {
	// Client reads and creates the Secret without a cache.
	Client client.Client
	Clock  *monotonic.Clock
	// Secret is the name of the Secret. Its type is kubernetes.io/tls.
	Secret types.NamespacedName
}

// Reconcile answers one request. It ignores requests while agents are disabled in the GuardConfig.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	seen, err := r.gather(ctx, req.Name)
	if seen == nil || err != nil {
		return ctrl.Result{}, err
	}
	err = r.act(ctx, seen)
	if err == nil {
		err = r.record(ctx, seen)
	}
	if apierrors.IsConflict(err) {
		return ctrl.Result{RequeueAfter: 100 * time.Millisecond}, nil
	}
	return ctrl.Result{}, err
}
