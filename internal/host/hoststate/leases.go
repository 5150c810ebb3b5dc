// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"bytes"
	"context"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// gatherLease reads the host's Lease. A live read includes the Leases of all hosts, because the comparison is evidence
// too.
func (l *look) gatherLease(ctx context.Context) {
	own := l.readLease(ctx, l.Seen.Host.Node)
	if l.listsLeases {
		l.readAllLeases(ctx)
	}
	l.Seen.Lease = l.Leases.Lease(l.Seen.Host.Node, own.Read, own.Missing)
	l.Seen.Lease.StoredAt = own.StoredAt
}

// readLease reads and observes a host's Lease. Only an API server's own answer shows that the Lease is missing.
func (l *look) readLease(ctx context.Context, host string) evidence.Lease {
	var lease coordinationv1.Lease
	answered, err := request(ctx, func(c context.Context) error {
		return l.from.Get(c, types.NamespacedName{Namespace: corev1.NamespaceNodeLease, Name: host}, &lease, client.UnsafeDisableDeepCopy)
	})
	if err == nil {
		l.Leases.ObserveLease(&lease, l.startedAt, l.how == live)
	}
	missing := answered && apierrors.IsNotFound(err)
	if err != nil && !missing {
		logf.FromContext(ctx).Info("Cannot read the kubelet's Lease", "because", err.Error())
	}
	seen := l.Leases.Lease(host, err == nil || missing, missing)
	for _, write := range lease.ManagedFields {
		if write.Time != nil && write.FieldsV1 != nil && bytes.Contains(write.FieldsV1.GetRawBytes(), []byte(`"f:renewTime"`)) {
			seen.StoredAt = write.Time.Time
		}
	}
	return seen
}

// gatherAgentLease reads the Lease of the host's own agent, which shows whether the host reaches the API. From time to
// time it also reads the Leases of its peers' agents: their renewals show that the API accepts writes from hosts. Ages
// count from when a renewal was seen. Only a live read shows that there is no later one.
func (l *look) gatherAgentLease(ctx context.Context) {
	if l.Seen.Asked.AgentLease = !l.Agents.Starting(); !l.Agents.On() {
		return
	}
	asked := l.Clock.Instant()
	read, missing := false, false
	if l.how == live {
		var others sync.WaitGroup
		for _, host := range l.agentLeasesToRead(asked) {
			if host != l.Seen.Host.Node {
				others.Go(func() { l.readAgentLease(ctx, host, asked) })
			}
		}
		read, missing = l.readAgentLease(ctx, l.Seen.Host.Node, asked)
		others.Wait()
	}
	l.Seen.AgentLease = l.Leases.AgentLease(l.Seen.Host.Node, read, missing, asked)
}

// agentLeasesToRead returns the hosts whose agents' Leases are to be read now: the peers that the manager asks.
func (r *Reader) agentLeasesToRead(now evidence.Instant) []string {
	last := r.agentLeasesReadAt.Load()
	if (last != 0 && now.Sub(evidence.Instant(last)) < agentLeaseInterval) || !r.agentLeasesReadAt.CompareAndSwap(last, int64(now)) {
		return nil
	}
	return r.Agents.PeerNames()
}

// readAgentLease reads the Lease of one host's agent live. It reports whether the API server answered, and whether the
// Lease is missing.
func (r *Reader) readAgentLease(ctx context.Context, host string, asked evidence.Instant) (read, missing bool) {
	var lease coordinationv1.Lease
	_, err := request(ctx, func(c context.Context) error {
		return r.Live.Get(c, types.NamespacedName{Namespace: wire.Namespace, Name: host}, &lease)
	})
	if err == nil {
		r.Leases.ObserveAgentLease(&lease, asked, true)
	}
	missing = apierrors.IsNotFound(err) && apiAnswered(err)
	return err == nil || missing, missing
}

// agentLeaseInterval is the interval at which the Leases of the asked agents are read, for all hosts together.
const agentLeaseInterval = 500 * time.Millisecond
