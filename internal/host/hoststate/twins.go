// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"slices"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/host/power"
)

// gatherTwins finds the other Nodes with the host's system UUID. It makes no request.
func (l *look) gatherTwins(ctx context.Context) {
	for _, n := range l.nodesOfMachine(ctx) {
		otherID := n.Spec.ProviderID != "" && n.Spec.ProviderID != l.Seen.Host.ProviderID
		otherInstance := otherID && l.Policy.Trusts(l.Seen.Host) // elsewhere the ID may be made from the name, as on k3s
		if n.Name == l.Node.Name || otherInstance {
			continue
		}
		isProbed := func(address string) bool { return slices.Contains(l.kubelet.Addresses, address) }
		_, hasLease := l.lastRenewal(ctx, n.Name)
		renewed, known := l.lastRenewal(ctx, l.Node.Name)
		l.Seen.Twins = append(l.Seen.Twins, evidence.Twin{
			Node:       n.Name,
			BootID:     observation.BootID(&n),
			Newer:      known && n.CreationTimestamp.After(renewed),
			HasAddress: slices.ContainsFunc(observation.KubeletOf(&n).Addresses, isProbed),
			Lease:      l.Leases.Lease(n.Name, true, !hasLease),
		})
	}
	slices.SortFunc(l.Seen.Twins, func(a, b evidence.Twin) int { return strings.Compare(a.Node, b.Node) })
}

// nodesOfMachine returns none if the system UUID is a vendor's placeholder.
func (l *look) nodesOfMachine(ctx context.Context) []corev1.Node {
	if l.Node == nil {
		return nil
	}
	var nodes corev1.NodeList
	for _, key := range power.MachineIndex.Values(l.Node) {
		if err := l.Cache.List(ctx, &nodes, client.MatchingFields{power.MachineIndex.Name: key}, client.UnsafeDisableDeepCopy); err != nil {
			logf.FromContext(ctx).Error(err, "Cannot tell whether the machine has returned under another name, retrying")
		}
	}
	return nodes.Items
}

// lastRenewal returns the time in a kubelet's Lease, which is by the clock of its node.
func (l *look) lastRenewal(ctx context.Context, host string) (at time.Time, known bool) {
	var lease coordinationv1.Lease
	err := l.Cache.Get(ctx, client.ObjectKey{Namespace: corev1.NamespaceNodeLease, Name: host}, &lease, client.UnsafeDisableDeepCopy)
	if err != nil || lease.Spec.RenewTime == nil {
		return time.Time{}, false
	}
	return lease.Spec.RenewTime.Time, true
}
