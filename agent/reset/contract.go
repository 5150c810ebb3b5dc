// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package reset ends the TCP connections of a host's clients to a lost address. So the clients fail over at once, and
// not when their own timers end, which may take fifteen minutes or forever. It works in the network namespace of the
// calling thread: for pods whose traffic this host forwards, and for processes on the host's own network. Traffic to
// other addresses is not affected.
//
// It does two things, for a bounded time. The kernel rejects packets to the address with a RST. The address is in a set
// of nftables, and the kernel removes it in time even if the agent is dead by then. Clients that only wait are made to
// send a packet: see [Table.ResetConnections]. The reasons are in
// docs/adr/0010-resetting-connections-to-a-lost-address.md.
//
// It also ends some connections to running pods, one by one, so that their clients connect again and reach new pods:
// see [Table.Recycle], and docs/adr/0016-recycling-connections-to-pods-that-live.md.
//
// [Table] exists on Linux only. This file has what the agent's API needs of the package, so that the API can be tested
// on other systems.
package reset

import (
	"errors"
	"fmt"
	"net/netip"
)

// MaxAddresses bounds how many addresses are lost at a time. It is about twice the default number of pods on a host.
const MaxAddresses = 256

var (
	// ErrTooManyAddresses is returned if more than [MaxAddresses] addresses would be lost.
	ErrTooManyAddresses = fmt.Errorf("more than %d addresses would be lost at a time; wait until some expire, or restore some", MaxAddresses)
	// ErrUnknownRound: there is no round of that name since the agent started, or it has expired or was dropped for
	// newer ones. So it is unknown which connections are old enough.
	ErrUnknownRound = errors.New("this agent has no round of that name, or it has expired; start another one")
	// ErrHostAddress is returned for an address of this host itself.
	ErrHostAddress = errors.New("the address is this host's own; give that of a pod that is not on the host network")
)

// Selection selects the connections of a round.
type Selection struct {
	// Servers are the pods' addresses and ports.
	Servers []netip.AddrPort
	// LocalAddresses are the addresses of this host and its pods. Connections of other clients belong to the agents of
	// their hosts.
	LocalAddresses []netip.Addr
	// Except are clients whose connections are left alone.
	Except []netip.Addr
}
