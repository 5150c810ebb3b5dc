// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package reset

import (
	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// If a pod is on a bridge, as with flannel and kube-router, the kernel sends a RST straight back through that bridge, and
// translates no address. A client of a Service would get it from the server's address, and ignore it. So such packets are
// also rejected before their destination is translated.

// beforeTranslation is after connection tracking (-200), and before the translation of destinations (-100).
const beforeTranslation = -150

// rejectEarly adds a chain with these rules before the translation. A kernel before 5.9 cannot reject there, and does
// without. The caller holds mu, or has the only reference to t.
func (t *Table) rejectEarly(name string, rules ...[]expr.Any) {
	early := t.conn.AddChain(&nftables.Chain{Table: t.v4.Table, Name: name, Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookPrerouting, Priority: nftables.ChainPriorityRef(beforeTranslation)})
	for _, rule := range rules {
		t.conn.AddRule(&nftables.Rule{Table: early.Table, Chain: early, Exprs: rule})
	}
	_ = t.conn.Flush()
}

// replyDirection is IP_CT_DIR_REPLY. The library writes four bytes, of which the kernel reads the first.
const replyDirection = 1 << 24

// lostServerRule rejects the TCP packets of a client whose connection leads to an address in the set.
func lostServerRule(set *nftables.Set, family byte) []expr.Any {
	rule := equals(expr.MetaKeyNFPROTO, []byte{family})
	rule = append(rule, equals(expr.MetaKeyL4PROTO, []byte{unix.IPPROTO_TCP})...)
	return append(rule,
		&expr.Ct{Key: expr.CtKeyDIRECTION, Register: 1}, &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{0}},
		&expr.Ct{Key: expr.CtKeySRC, Direction: replyDirection, Register: 1},
		&expr.Lookup{SourceRegister: 1, SetName: set.Name},
		&expr.Counter{},
		&expr.Reject{Type: unix.NFT_REJECT_TCP_RST})
}
