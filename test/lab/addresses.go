// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"fmt"
	"net/netip"
)

// The address plan. Labs are isolated from each other, so all of them use the same addresses.
const (
	fabricPrefix  = 24
	fabricPrefix6 = 64
	podRange      = "10.91.0.0/16"
	serviceRange  = "10.92.0.0/16"
	kubernetesIP  = "10.92.0.1"
	arrayAddress  = "10.90.0.10"
	clientAddress = "10.90.0.20"
	apiPort       = 6443
	arrayPort     = 7000
	bmcPort       = 623
)

// The further addresses of a lab with dual stack.
const (
	podRange6      = "fd00:91::/32"
	serviceRange6  = "fd00:92::/112"
	kubernetesIP6  = "fd00:92::1"
	clientAddress6 = "fd00:90::20"
)

// families returns the IPv4 value, and with dual stack the IPv6 value before it.
func (l *Lab) families(v6, v4 string) []string {
	if l.DualStack() {
		return []string{v6, v4}
	}
	return []string{v4}
}

// hostsHaveIPv6 reports whether the control plane and the hosts have IPv6 addresses. Pods have them only with dual stack.
func (l *Lab) hostsHaveIPv6() bool { return l.hardened() || l.DualStack() }

// apiListens returns the address at which API server n listens, which has to be of the first family of the Services.
func (l *Lab) apiListens(n int) string { return l.families(apiAddress6(n), apiAddress(n))[0] }

// The network namespaces besides those of the hosts.
const (
	fabricNS  = "fabric"
	controlNS = "control"
	arrayNS   = "array"
	bmcNS     = "bmc"
	clientNS  = "client"
)

// apiAddress returns the address of API server n, counted from 1.
func apiAddress(n int) string { return fmt.Sprintf("10.90.0.%d", 1+n) }

func apiAddress6(n int) string  { return fmt.Sprintf("fd00:90::%d", 1+n) }
func hostAddress6(n int) string { return fmt.Sprintf("fd00:90::%d", 100+n) }
func podSubnet6(n int) string   { return fmt.Sprintf("fd00:91:%d::/64", n) }

func hostName(n int) string    { return fmt.Sprintf("host-%d", n) }
func hostAddress(n int) string { return fmt.Sprintf("10.90.0.%d", 100+n) }
func bmcAddress(n int) string  { return fmt.Sprintf("10.90.0.%d", 200+n) }

// podSubnet is the range of the pods of host n. podGateway is the router's address for all of them.
func podSubnet(n int) string  { return fmt.Sprintf("10.91.%d.0/24", n) }
func podGateway(n int) string { return fmt.Sprintf("10.91.%d.1", n) }

// appSubnet is the first half of a host's range. On a hardened site it is for the pods of apps. Pods in namespaces
// whose names end in -system have the second half.
func appSubnet(n int) string { return fmt.Sprintf("10.91.%d.0/25", n) }

func bmcEndpoint(n int) netip.AddrPort {
	return netip.AddrPortFrom(netip.MustParseAddr(bmcAddress(n)), bmcPort)
}

// bmcBehindRelay returns the address of the BMC of host n if a relay has the BMC's own address.
func bmcBehindRelay(n int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, byte(200 + n)}), bmcPort)
}
