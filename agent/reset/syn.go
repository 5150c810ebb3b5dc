// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package reset

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"
)

// Flags of TCP.
const (
	flagSYN = 0x02
	flagACK = 0x10
)

// segment is a TCP segment without data.
type segment struct {
	from, to netip.AddrPort
	flags    byte
}

// provokeClient makes the client send a packet. Connection tracking takes a SYN from a server only with an ACK.
func (f flow) provokeClient() error {
	return provoke(segment{f.dialed, f.client, flagSYN}, segment{f.server, f.seenClient, flagSYN | flagACK})
}

// provokeServer makes the server send a packet.
func (f flow) provokeServer() error {
	return provoke(segment{f.seenClient, f.server, flagSYN}, segment{f.client, f.dialed, flagSYN})
}

// provoke sends a SYN as its receiver expects it, past connection tracking and whatever translates addresses. A
// NetworkPolicy may admit only packets of known connections. If this host's firewall refuses the SYN, it is therefore
// sent as the other side would have sent it, so that it is tracked and translated like the connection's own packets.
func provoke(asReceived, asSent segment) error {
	err := asReceived.send(mark)
	if errors.Is(err, errFiltered) {
		return asSent.send(0)
	}
	return err
}

var errFiltered = errors.New("the firewall of this host refuses it")

func (s segment) send(mark int) error {
	family, to := unix.AF_INET, unix.Sockaddr(&unix.SockaddrInet4{Addr: as4(s.to.Addr())})
	if s.to.Addr().Is6() {
		family, to = unix.AF_INET6, &unix.SockaddrInet6{Addr: s.to.Addr().As16()}
	}
	fd, err := unix.Socket(family, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.IPPROTO_RAW)
	if err != nil {
		return fmt.Errorf("raw socket (it needs CAP_NET_RAW): %w", err)
	}
	defer func() { _ = unix.Close(fd) }() // nothing is buffered
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_MARK, mark); err != nil {
		return fmt.Errorf("mark a raw socket (it needs CAP_NET_ADMIN): %w", err)
	}
	if err = unix.Sendto(fd, s.packet(), 0, to); errors.Is(err, unix.EPERM) {
		err = errFiltered
	}
	if err != nil {
		return fmt.Errorf("send a SYN to %s: %w", s.to, err)
	}
	return nil
}

func as4(a netip.Addr) [4]byte {
	if a.Is4() {
		return a.As4()
	}
	return [4]byte{}
}

// Lengths of headers without options.
const (
	ipv4Header = 20
	ipv6Header = 40
	tcpHeader  = 20
)

// packet returns the segment (RFC 9293, 3.1), with an IPv4 (RFC 791) or IPv6 (RFC 8200) header. The sequence
// number is arbitrary, since it is ignored in an established connection.
func (s segment) packet() []byte {
	from, to := s.from, s.to
	tcp := make([]byte, tcpHeader)
	binary.BigEndian.PutUint16(tcp[0:], from.Port())
	binary.BigEndian.PutUint16(tcp[2:], to.Port())
	tcp[12] = tcpHeader / 4 << 4
	tcp[13] = s.flags
	pseudo := append(from.Addr().AsSlice(), to.Addr().AsSlice()...)
	pseudo = append(pseudo, 0, unix.IPPROTO_TCP, 0, tcpHeader)
	binary.BigEndian.PutUint16(tcp[16:], checksum(append(pseudo, tcp...)))
	if from.Addr().Is4() {
		ip := make([]byte, ipv4Header)
		ip[0] = 4<<4 | ipv4Header/4
		binary.BigEndian.PutUint16(ip[2:], ipv4Header+tcpHeader)
		ip[8], ip[9] = 64, unix.IPPROTO_TCP
		copy(ip[12:], from.Addr().AsSlice())
		copy(ip[16:], to.Addr().AsSlice())
		return append(ip, tcp...) // the kernel sets the checksum of this header
	}
	ip := make([]byte, ipv6Header)
	ip[0] = 6 << 4
	binary.BigEndian.PutUint16(ip[4:], tcpHeader)
	ip[6], ip[7] = unix.IPPROTO_TCP, 64
	copy(ip[8:], from.Addr().AsSlice())
	copy(ip[24:], to.Addr().AsSlice())
	return append(ip, tcp...)
}

// checksum returns the checksum of RFC 1071.
func checksum(b []byte) uint16 {
	var sum uint32
	for i := 0; i+1 < len(b); i += 2 {
		sum += uint32(binary.BigEndian.Uint16(b[i:]))
	}
	for sum>>16 != 0 {
		sum = sum&0xffff + sum>>16
	}
	return ^uint16(sum)
}
