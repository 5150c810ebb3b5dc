// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"fmt"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/cluster/leaders"
)

// beginAfterProof limits the time of an action that only makes the failover faster, or that ends a ban. The caller calls end.
func (r *round) beginAfterProof(ctx context.Context, action plan.Action) (limited context.Context, within time.Duration, end func()) {
	began := r.reconciler.Hosts.Clock.Instant()
	within = r.state.AfterProofWithin(action, r.afterProofTook)
	limited, cancel := context.WithTimeout(ctx, within)
	return limited, within, func() {
		cancel()
		r.afterProofTook += r.reconciler.Hosts.Clock.Instant().Sub(began)
	}
}

// endLease deletes a Lease, unless it has changed since it was read. A standby creates it again at its next try. The
// right to delete is less than the right to update, with which one could take the lead and keep it.
func (r *round) endLease(ctx context.Context, name string) {
	failure := r.deleteLease(ctx, r.state.Leaders[name])
	if failure == "" {
		r.event("Normal", "LeaseEnded", "Lease %s of a leader on node %s was ended, so that a standby takes over", name, r.state.Seen.Host.Node)
	}
	r.state.Journal.NoteLease(name, failure, r.reconciler.Hosts.Now())
}

// deleteLease deletes a Lease that has not changed since it was read, or says why it did not.
func (r *round) deleteLease(ctx context.Context, lease *coordinationv1.Lease) (failure string) {
	const unbound = "Holdfast may not end it: bind the ClusterRole %s in namespace %s"
	role := leaders.CSIRole
	if key := client.ObjectKeyFromObject(lease); leaders.OfControlPlane(key) {
		role = leaders.Role
		if may, err := leaders.MayEnd(ctx, r.reconciler.Client, key); err != nil {
			return err.Error()
		} else if !may {
			return fmt.Sprintf(unbound, role, lease.Namespace)
		}
	}
	switch err := r.reconciler.Client.Delete(ctx, lease, client.Preconditions{UID: &lease.UID, ResourceVersion: &lease.ResourceVersion}); {
	case apierrors.IsForbidden(err):
		return fmt.Sprintf(unbound, role, lease.Namespace)
	case err != nil:
		return err.Error()
	}
	return ""
}
