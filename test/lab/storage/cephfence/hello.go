// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package cephfence

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/netip"
	"syscall"
	"time"
)

// banner opens a connection in msgr2. Its 16 bytes of features offer revision 1 of the protocol, and require nothing.
const banner = "ceph v2\n\x10\x00" + "\x01\x00\x00\x00\x00\x00\x00\x00" + "\x00\x00\x00\x00\x00\x00\x00\x00"

const (
	helloTag     = 1
	helloTimeout = 30 * time.Second
)

// greeting is what a monitor sends first: its banner, and the frame HELLO up to the IPv4 address of its peer.
// See https://docs.ceph.com/en/latest/dev/msgr2/.
type greeting struct {
	_   [len(banner)]byte
	Tag uint8
	_   [31]byte // the rest of the frame's preamble
	_   uint8    // the monitor's type of entity
	_   [19]byte // the versions, lengths, type and nonce of the address
	// Family and Address are those of a sockaddr_in.
	Family  uint16
	_       uint16
	Address [4]byte
}

// addressAt returns the address at which a monitor sees this host. Ceph's own clients learn theirs from the same frame. Guests
// have none of those in user space.
func addressAt(ctx context.Context, monitor string) (netip.Addr, error) {
	conn, err := (&net.Dialer{Timeout: helloTimeout}).DialContext(ctx, "tcp", monitor)
	if err != nil {
		return netip.Addr{}, err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(helloTimeout)); err != nil {
		return netip.Addr{}, err
	}
	if _, err := io.WriteString(conn, banner); err != nil {
		return netip.Addr{}, err
	}
	var g greeting
	if err := binary.Read(conn, binary.LittleEndian, &g); err != nil {
		return netip.Addr{}, err
	}
	if g.Tag != helloTag || g.Family != syscall.AF_INET {
		return netip.Addr{}, fmt.Errorf("the first frame has the tag %d and the address family %d: use the port of msgr2, and IPv4", g.Tag, g.Family)
	}
	return netip.AddrFrom4(g.Address), nil
}
