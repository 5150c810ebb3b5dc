// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package blocklist

import (
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// tunnelAnnotations are those by which network plugins name a Node's own address on the pod network.
var tunnelAnnotations = []string{
	"projectcalico.org/IPv4IPIPTunnelAddr", "projectcalico.org/IPv4VXLANTunnelAddr", "projectcalico.org/IPv6VXLANTunnelAddr",
	"projectcalico.org/IPv4WireguardInterfaceAddr", "projectcalico.org/IPv6WireguardInterfaceAddr",
	"network.cilium.io/ipv4-cilium-host", "network.cilium.io/ipv6-cilium-host",
}

// hasAddress reports whether an address is a Node's own. A monitor on the pod network, as those of Rook are, sees a node at the
// address of its tunnel or bridge. A plugin that does not name that address takes the first two of the Node's range, as flannel does.
func hasAddress(n *corev1.Node, address string) bool {
	if slices.ContainsFunc(n.Status.Addresses, func(a corev1.NodeAddress) bool { return a.Address == address }) {
		return true
	}
	named := false
	for _, key := range tunnelAnnotations {
		if value := n.Annotations[key]; value != "" {
			if named = true; value == address {
				return true
			}
		}
	}
	wanted, err := netip.ParseAddr(address)
	return !named && err == nil && slices.ContainsFunc(n.Spec.PodCIDRs, func(cidr string) bool {
		pods, err := netip.ParsePrefix(cidr)
		return err == nil && (wanted == pods.Addr() || wanted == pods.Addr().Next())
	})
}

// usesNetwork reports whether a Node or its pods have addresses in a network.
func usesNetwork(n *corev1.Node, network netip.Prefix) bool {
	return slices.ContainsFunc(n.Status.Addresses, func(a corev1.NodeAddress) bool {
		address, err := netip.ParseAddr(a.Address)
		return err == nil && network.Contains(address)
	}) || slices.ContainsFunc(n.Spec.PodCIDRs, func(cidr string) bool {
		pods, err := netip.ParsePrefix(cidr)
		return err == nil && network.Overlaps(pods)
	})
}
