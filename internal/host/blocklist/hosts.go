// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package blocklist

import (
	"context"
	"slices"
	"strconv"
	"strings"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
)

// Hosts says which host has which address. Nobody changes its objects.
type Hosts struct {
	Nodes     []corev1.Node
	Incidents journal.Incidents
	// Unread is true if a list has failed. Every address may then be another host's.
	Unread bool
	agents []coordinationv1.Lease
}

// WithAgents adds what the hosts' agents have reported. That takes longer, and only a ban that is to be a fence needs it.
func (h Hosts) WithAgents(ctx context.Context, cache client.Reader) Hosts {
	var leases coordinationv1.LeaseList
	err := cache.List(ctx, &leases, client.InNamespace(wire.Namespace), client.UnsafeDisableDeepCopy)
	h.agents, h.Unread = leases.Items, h.Unread || err != nil
	return h
}

// shared reports whether another host may have an address. One that is banned as its fence counts, because the end of a second
// ban would lift that one too.
func (h Hosts) shared(address, host string) bool {
	quoted := strconv.Quote(address)
	reports := func(l coordinationv1.Lease) bool {
		return l.Name != host && strings.Contains(l.Annotations[wire.AnnotationMappings], quoted)
	}
	fences := func(incident *v1alpha1.HostIncident) bool {
		return incident.Spec.NodeName != host && slices.Contains(FencedAddresses(incident), address)
	}
	return h.Unread || OtherUser(address, host, h.Nodes) != "" || slices.ContainsFunc(h.agents, reports) || slices.ContainsFunc(h.Incidents, fences)
}

// FencedAddresses returns the addresses that may be on the blocklist as the fence of an incident's host.
func FencedAddresses(incident *v1alpha1.HostIncident) (addresses []string) {
	if after := incident.Status.AfterProof; after != nil {
		for _, b := range after.Bans {
			if b.AsFence != nil && b.State != v1alpha1.BanLifted {
				addresses = append(addresses, b.Addresses...)
			}
		}
	}
	return addresses
}

// ClientsOf returns the recorded addresses of a host, as the engine sees them.
func (h Hosts) ClientsOf(host string, record Record) (clients []evidence.StorageClient) {
	for _, c := range record.Clients {
		seen := evidence.StorageClient{Class: c.Class, Driver: c.Driver, Cluster: c.Cluster, Address: c.Address,
			CanLift: c.Lift == LiftWorks, Shared: h.shared(c.Address, host)}
		if !c.Inherited {
			seen.BootID = record.BootID
		}
		clients = append(clients, seen)
	}
	return clients
}

// MappingsOf returns what a host's agent has reported in a boot, as the engine sees it. A Lease that cannot be read has nothing.
func (h Hosts) MappingsOf(ctx context.Context, from client.Reader, n *corev1.Node, boot string) (all []evidence.Mapping) {
	for _, m := range reportedMappings(ctx, from, n.Name, boot) {
		seen := evidence.Mapping{Cluster: m.Cluster, Address: m.Address, OfNode: hasAddress(n, m.Address), Exclusive: !h.shared(m.Address, n.Name)}
		for _, text := range m.Mounts {
			seen.Mounts = append(seen.Mounts, journal.ParseMount(text))
		}
		all = append(all, seen)
	}
	return all
}

func reportedMappings(ctx context.Context, from client.Reader, host, boot string) []wire.Mapping {
	var lease coordinationv1.Lease
	err := from.Get(ctx, client.ObjectKey{Namespace: wire.Namespace, Name: host}, &lease)
	if err != nil || boot == "" || ptr.Deref(lease.Spec.HolderIdentity, "") != boot {
		return nil
	}
	return wire.ParseMappings(lease.Annotations[wire.AnnotationMappings])
}
