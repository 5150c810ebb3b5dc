// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package reset

import (
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"
)

// If a pod is on a bridge, as with flannel and kube-router, the kernel sends a RST straight back through that bridge, and
// translates no address. A client of a Service would get it from the server's address, and ignore it. So such packets are
// also rejected before their destination is translated.

// beforeTranslation is after connection tracking (-200), and before the translation of destinations (-100).
const beforeTranslation = -150

// rejectEarly adds a chain that rejects the packets of the connections in the sets, before the translation. A kernel before 5.9
// cannot reject there, and does without. The caller holds mu.
func (t *Table) rejectEarly() {
	early := t.conn.AddChain(&nftables.Chain{Table: t.v4.Table, Name: "early", Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookPrerouting, Priority: nftables.ChainPriorityRef(beforeTranslation)})
	t.conn.AddRule(&nftables.Rule{Table: early.Table, Chain: early, Exprs: cutRule(t.recycling.cut4, unix.NFPROTO_IPV4, 12, 4, false)})
	t.conn.AddRule(&nftables.Rule{Table: early.Table, Chain: early, Exprs: cutRule(t.recycling.cut6, unix.NFPROTO_IPV6, 8, 16, false)})
	_ = t.conn.Flush()
}

// maxServiceClients bounds the connections that one request puts into the sets, because each takes a call of the kernel.
const maxServiceClients = 4096

// cutServiceClients puts the connections that reach newly lost addresses through a Service into the sets. That has to come
// before the addresses are rejected, since connection tracking takes even a RST that its client ignores for the end.
// It returns the number of all connections to those addresses, of which the busy ones end as soon as a rule is there.
func (t *Table) cutServiceClients(addresses []netip.Addr) (found int, err error) {
	var clients []flow
	err = eachFlow(slices.DeleteFunc(slices.Clone(addresses), t.IsLost), func(f flow) {
		found++
		if f.dialed != f.server && len(clients) < maxServiceClients {
			clients = append(clients, f)
		}
	})
	if err != nil || len(clients) == 0 {
		return found, err
	}
	if err := t.prepare(); err != nil {
		return found, err
	}
	for _, f := range clients {
		if err := t.changeElement(f, (*nftables.Conn).SetAddElements); err != nil {
			return found, err
		}
	}
	return found, nil
}
