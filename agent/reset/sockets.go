// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package reset

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// tcpListen is the state of a listening socket (net/tcp_states.h).
const tcpListen = 10

// sockets returns the connected TCP sockets of this network namespace, by their connections.
func sockets() (map[connection]*netlink.Socket, error) {
	all := map[connection]*netlink.Socket{}
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		found, err := netlink.SocketDiagTCP(family)
		if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) { // a missing one is found in the next round
			return nil, fmt.Errorf("list sockets: %w", err)
		}
		for _, s := range found {
			if s.State != tcpListen {
				all[connection{client: port(s.ID.Source, s.ID.SourcePort), server: port(s.ID.Destination, s.ID.DestinationPort)}] = s
			}
		}
	}
	return all, nil
}

// destroyRequest is the SOCK_DESTROY request for one socket. It identifies the socket by its cookie. With addresses
// alone the kernel would end the listening socket if the connected one is gone by then.
type destroyRequest struct{ *netlink.Socket }

// Len returns the size of struct inet_diag_req_v2 (linux/inet_diag.h).
func (d destroyRequest) Len() int { return 56 }

// Serialize encodes that struct.
func (d destroyRequest) Serialize() []byte {
	b := make([]byte, d.Len())
	b[0], b[1] = d.Family, unix.IPPROTO_TCP
	binary.BigEndian.PutUint16(b[8:], d.ID.SourcePort)
	binary.BigEndian.PutUint16(b[10:], d.ID.DestinationPort)
	copy(b[12:28], d.address(d.ID.Source))
	copy(b[28:44], d.address(d.ID.Destination))
	binary.NativeEndian.PutUint32(b[44:], d.ID.Interface)
	binary.NativeEndian.PutUint32(b[48:], d.ID.Cookie[0])
	binary.NativeEndian.PutUint32(b[52:], d.ID.Cookie[1])
	return b
}

// address encodes an address for the socket's family.
func (d destroyRequest) address(ip []byte) []byte {
	a, _ := netip.AddrFromSlice(ip)
	if a = a.Unmap(); d.Family == unix.AF_INET || !a.Is4() {
		return a.AsSlice()
	}
	mapped := a.As16()
	return mapped[:]
}

// do sends the request. It is no error if the socket is gone.
func (d destroyRequest) do() error {
	request := nl.NewNetlinkRequest(nl.SOCK_DESTROY, unix.NLM_F_ACK)
	request.AddData(d)
	if _, err := request.Execute(unix.NETLINK_INET_DIAG, 0); err != nil && !errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("end a socket: %w", err)
	}
	return nil
}
