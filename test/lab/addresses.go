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

// apiAddress6 and the functions below return IPv6 addresses. On a hardened site the control plane and the hosts have
// them. Pods have none.
func apiAddress6(n int) string  { return fmt.Sprintf("fd00:90::%d", 1+n) }
func hostAddress6(n int) string { return fmt.Sprintf("fd00:90::%d", 100+n) }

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
