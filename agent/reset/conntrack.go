// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package reset

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// established is the state of a connection that both sides have confirmed (nf_conntrack_tcp.h,
// TCP_CONNTRACK_ESTABLISHED).
const established = 3

// flow is a tracked connection.
type flow struct {
	// client opened the connection to dialed, which may be a Service. server is the pod behind that, and seenClient the
	// client's address as the pod sees it.
	client, dialed, server, seenClient netip.AddrPort
}

// eachFlow calls do for each established connection to one of the addresses, also if the client connected to a Service.
// It may miss connections that change meanwhile.
//
// A host may track some hundred thousand connections, and after a loss all hosts are asked. So the table is read once
// per IP family, and never kept in memory. do is called while the table is being read.
func eachFlow(addresses []netip.Addr, do func(flow)) error {
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		if !slices.ContainsFunc(addresses, func(a netip.Addr) bool { return a.Is4() == (family == unix.AF_INET) }) {
			continue
		}
		request := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_CTNETLINK<<8|nl.IPCTNL_MSG_CT_GET, unix.NLM_F_DUMP)
		request.AddData(&nl.Nfgenmsg{NfgenFamily: family, Version: nl.NFNETLINK_V0})
		err := request.ExecuteIter(unix.NETLINK_NETFILTER, 0, func(message []byte) bool {
			if f, ok := parse(message); ok && slices.Contains(addresses, f.server.Addr()) {
				do(f)
			}
			return true
		})
		if err != nil && !errors.Is(err, nl.ErrDumpInterrupted) {
			return fmt.Errorf("list tracked connections (it needs CAP_NET_ADMIN): %w", err)
		}
	}
	return nil
}

// parse reads an entry of the table, without a reference to its bytes. It returns false for anything but an established
// TCP connection.
func parse(message []byte) (f flow, ok bool) {
	if len(message) < nl.SizeofNfgenmsg {
		return flow{}, false
	}
	family, entry := message[0], message[nl.SizeofNfgenmsg:]
	state := attribute(entry, nl.CTA_PROTOINFO, nl.CTA_PROTOINFO_TCP, nl.CTA_PROTOINFO_TCP_STATE)
	if len(state) != 1 || state[0] != established {
		return flow{}, false
	}
	f.client, f.dialed = ends(attribute(entry, nl.CTA_TUPLE_ORIG), family)
	f.server, f.seenClient = ends(attribute(entry, nl.CTA_TUPLE_REPLY), family)
	return f, f.client.IsValid() && f.dialed.IsValid() && f.server.IsValid() && f.seenClient.IsValid()
}

// ends returns source and destination of one direction. A missing one is not valid.
func ends(tuple []byte, family uint8) (source, destination netip.AddrPort) {
	from, to := uint16(nl.CTA_IP_V4_SRC), uint16(nl.CTA_IP_V4_DST)
	if family == unix.AF_INET6 {
		from, to = nl.CTA_IP_V6_SRC, nl.CTA_IP_V6_DST
	}
	end := func(address, number uint16) netip.AddrPort {
		digits := attribute(tuple, nl.CTA_TUPLE_PROTO, number)
		if len(digits) != 2 {
			return netip.AddrPort{}
		}
		return port(attribute(tuple, nl.CTA_TUPLE_IP, address), binary.BigEndian.Uint16(digits))
	}
	return end(from, nl.CTA_PROTO_SRC_PORT), end(to, nl.CTA_PROTO_DST_PORT)
}

// attribute returns the value of a nested netlink attribute, or nil. path has the types of the outer attributes first.
func attribute(in []byte, path ...uint16) []byte {
	for _, wanted := range path {
		if in = attributeOf(in, wanted); in == nil {
			return nil
		}
	}
	return in
}

func attributeOf(in []byte, wanted uint16) []byte {
	const flags, alignment = unix.NLA_F_NESTED | unix.NLA_F_NET_BYTEORDER, unix.NLA_ALIGNTO
	for len(in) >= unix.SizeofNlAttr {
		length := int(binary.NativeEndian.Uint16(in))
		if length < unix.SizeofNlAttr || length > len(in) {
			return nil
		}
		if binary.NativeEndian.Uint16(in[2:])&^flags == wanted {
			return in[unix.SizeofNlAttr:length]
		}
		in = in[min(len(in), (length+alignment-1)/alignment*alignment):]
	}
	return nil
}
