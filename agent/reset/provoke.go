// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package reset

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
)

// connection is a connection as its client sees it. server may be a Service.
type connection struct{ client, server netip.AddrPort }

// endInRounds ends the connections to the addresses. It does so in a few rounds, since packets may get lost. It leaves
// out addresses that were restored meanwhile. It returns how many connections it found at first.
func (t *Table) endInRounds(ctx context.Context, addresses []netip.Addr) (int, error) {
	var found int
	for round := range synRounds {
		still := slices.DeleteFunc(slices.Clone(addresses), func(a netip.Addr) bool { return !t.IsLost(a) })
		open, err := connections(still)
		if err != nil {
			return found, err
		}
		if round == 0 {
			found = len(open)
		}
		if len(open) == 0 {
			return found, nil
		}
		if err := endConnections(open); err != nil {
			return found, err
		}
		if round == synRounds-1 {
			break
		}
		pause := time.NewTimer(synInterval)
		select {
		case <-pause.C:
		case <-ctx.Done():
			pause.Stop()
			return found, ctx.Err()
		}
	}
	return found, nil
}

// connections returns the tracked connections to the addresses, also if the client connected to a Service. A missing
// one is found in the next round.
func connections(addresses []netip.Addr) (open []flow, err error) {
	err = eachFlow(addresses, func(f flow) { open = append(open, f) })
	if err != nil {
		return nil, err
	}
	return open, nil
}

// HostAddresses returns the addresses of this host, in the network namespace of the calling thread.
func HostAddresses() ([]netip.Addr, error) {
	found, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil {
		return nil, fmt.Errorf("list the addresses of this host: %w", err)
	}
	own := make([]netip.Addr, 0, len(found))
	for _, a := range found {
		if ip, ok := netip.AddrFromSlice(a.IP); ok {
			own = append(own, ip.Unmap())
		}
	}
	return own, nil
}

func port(ip net.IP, number uint16) netip.AddrPort {
	address, _ := netip.AddrFromSlice(ip)
	return netip.AddrPortFrom(address.Unmap(), number)
}

// endConnections ends connections: sockets of this network namespace directly, and all others by a SYN to the client.
func endConnections(open []flow) error {
	here, err := sockets()
	if err != nil {
		return err
	}
	for _, f := range open {
		if s, ok := here[connection{client: f.client, server: f.dialed}]; ok {
			err = errors.Join(err, destroyRequest{s}.do())
		} else {
			err = errors.Join(err, f.provokeClient())
		}
	}
	return err
}
