// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package reset

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

const (
	// table is used by this package only.
	table = "holdfast_witness"
	// mark is set on the packets that this package sends, so that connection tracking ignores them. It has none of the
	// bits that kube-proxy (0xc000), Calico (0xffff0000) and Cilium (0x0f00) use.
	mark = 0x48
	// MaxSpan bounds how long an address may be lost at a time, since it may be given to another pod.
	MaxSpan = 2 * time.Minute
	// synRounds is how often clients are made to send, and synInterval is the pause after each round. A client's kernel
	// answers at most one such packet per connection and half a second (net.ipv4.tcp_invalid_ratelimit).
	synRounds   = 3
	synInterval = 600 * time.Millisecond
	// expiryLag is how late the kernel may remove an address.
	expiryLag = time.Second
)

// priority puts the chains before the filters of others, and after the translation of destinations. So packets to a
// Service already have the pod's address.
const priority = -10

// Table is this package's nftables table, in the network namespace of the thread that opened it. It is safe for
// concurrent use by threads in that namespace.
type Table struct {
	v4 *nftables.Set
	v6 *nftables.Set

	mu   sync.Mutex // also guards unsent changes in conn
	conn *nftables.Conn
	lost map[netip.Addr]time.Time // time at which each address expires

	recycling recycling
}

// Open creates an empty table. It replaces the table of an earlier agent, with its lost addresses. It needs
// CAP_NET_ADMIN.
func Open() (*Table, error) {
	conn, err := nftables.New()
	if err != nil {
		return nil, fmt.Errorf("nftables: %w", err)
	}
	ours := &nftables.Table{Family: nftables.TableFamilyINet, Name: table}
	conn.AddTable(ours)
	conn.DelTable(ours)
	ours = conn.AddTable(ours)
	t := &Table{conn: conn, lost: map[netip.Addr]time.Time{},
		v4: &nftables.Set{Table: ours, Name: "lost4", KeyType: nftables.TypeIPAddr, HasTimeout: true},
		v6: &nftables.Set{Table: ours, Name: "lost6", KeyType: nftables.TypeIP6Addr, HasTimeout: true},
	}
	t.recycling.rounds = map[string]*round{}
	for _, set := range []*nftables.Set{t.v4, t.v6} {
		if err := conn.AddSet(set, nil); err != nil {
			return nil, fmt.Errorf("nftables set %s: %w", set.Name, err)
		}
	}
	for name, hook := range map[string]*nftables.ChainHook{"forward": nftables.ChainHookForward, "output": nftables.ChainHookOutput} {
		chain := conn.AddChain(chain(ours, name, hook))
		conn.AddRule(&nftables.Rule{Table: ours, Chain: chain, Exprs: rejectRule(t.v4, unix.NFPROTO_IPV4, 16, 4)})
		conn.AddRule(&nftables.Rule{Table: ours, Chain: chain, Exprs: rejectRule(t.v6, unix.NFPROTO_IPV6, 24, 16)})
	}
	own := conn.AddChain(&nftables.Chain{Table: ours, Name: "own", Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookOutput, Priority: nftables.ChainPriorityRaw})
	conn.AddRule(&nftables.Rule{Table: ours, Chain: own, Exprs: append(equals(expr.MetaKeyMARK, []byte{mark, 0, 0, 0}), &expr.Notrack{})})
	if err := conn.Flush(); err != nil {
		return nil, fmt.Errorf("nftables table %s (it needs CAP_NET_ADMIN): %w", table, err)
	}
	return t, nil
}

func chain(in *nftables.Table, name string, hook *nftables.ChainHook) *nftables.Chain {
	return &nftables.Chain{Table: in, Name: name, Type: nftables.ChainTypeFilter, Hooknum: hook, Priority: nftables.ChainPriorityRef(priority)}
}

// Close removes the table.
func (t *Table) Close() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.conn.DelTable(t.v4.Table)
	return t.conn.Flush()
}

// rejectRule rejects TCP packets to an address in the set with a RST. offset and length locate the destination in the
// header of that family.
func rejectRule(set *nftables.Set, family byte, offset, length uint32) []expr.Any {
	rule := equals(expr.MetaKeyNFPROTO, []byte{family})
	rule = append(rule, equals(expr.MetaKeyL4PROTO, []byte{unix.IPPROTO_TCP})...)
	return append(rule,
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: length},
		&expr.Lookup{SourceRegister: 1, SetName: set.Name, SetID: set.ID},
		&expr.Counter{},
		&expr.Reject{Type: unix.NFT_REJECT_TCP_RST})
}

func equals(key expr.MetaKey, value []byte) []expr.Any {
	return []expr.Any{&expr.Meta{Key: key, Register: 1}, &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: value}}
}

// ResetConnections ends every TCP connection to the addresses, and rejects new ones for the span (0 < span <=
// [MaxSpan]). It returns how many connections it found. If the error names an address, nothing was done. After another
// error some connections may have been ended.
//
// A client that sends is answered with a RST. A client that only waits is sent a SYN with the server's address. By RFC
// 5961 (section 4) its kernel answers with an acknowledgement, which goes to the lost address and is rejected. The SYN
// itself changes nothing for the client.
func (t *Table) ResetConnections(ctx context.Context, addresses []netip.Addr, span time.Duration) (found int, err error) {
	if span <= 0 || span > MaxSpan {
		return 0, fmt.Errorf("span %v: it must be more than 0 and at most %v", span, MaxSpan)
	}
	for _, a := range addresses {
		if _, err := t.set(a); err != nil {
			return 0, err
		}
	}
	t.mu.Lock()
	fits := t.hasRoomFor(addresses)
	t.mu.Unlock()
	if !fits {
		return 0, ErrTooManyAddresses
	}
	before, cutErr := t.cutServiceClients(addresses)
	if err := t.rejectTraffic(addresses, span); err != nil {
		return 0, err
	}
	found, err = t.endInRounds(ctx, addresses)
	return max(before, found), errors.Join(cutErr, err)
}

// hasRoomFor reports whether these addresses can be lost too. The caller holds mu.
func (t *Table) hasRoomFor(addresses []netip.Addr) bool {
	now := time.Now()
	maps.DeleteFunc(t.lost, func(_ netip.Addr, until time.Time) bool { return until.Before(now) })
	more := slices.DeleteFunc(slices.Clone(addresses), func(a netip.Addr) bool { _, is := t.lost[a]; return is })
	return len(t.lost)+len(more) <= MaxAddresses
}

// rejectTraffic makes the kernel reject packets to the addresses.
func (t *Table) rejectTraffic(addresses []netip.Addr, span time.Duration) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.hasRoomFor(addresses) { // another request has taken it
		return ErrTooManyAddresses
	}
	now := time.Now()
	for _, a := range addresses {
		set, err := t.set(a)
		if err != nil {
			return err
		}
		// An existing element keeps its old timeout, so it is removed first.
		if err := t.removeElement(set, a); err != nil {
			return err
		}
		if err := t.conn.SetAddElements(set, []nftables.SetElement{{Key: a.AsSlice(), Timeout: span}}); err != nil {
			return err
		}
		t.lost[a] = now.Add(span + expiryLag)
		if err := t.conn.Flush(); err != nil {
			return fmt.Errorf("reject packets to %s: %w", a, err)
		}
	}
	return nil
}

// IsLost reports whether an address may be lost at present. Then an answer from there comes from this host itself.
func (t *Table) IsLost(address netip.Addr) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	until, is := t.lost[address]
	return is && !until.Before(time.Now())
}

// Restore ends the reset of an address before its time, since the address is in use again. It is no error if the
// address is not lost.
func (t *Table) Restore(address netip.Addr) error {
	set, err := t.set(address)
	if err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.removeElement(set, address); err != nil {
		return err
	}
	delete(t.lost, address)
	return nil
}

func (t *Table) removeElement(set *nftables.Set, address netip.Addr) error {
	if err := t.conn.SetDeleteElements(set, []nftables.SetElement{{Key: address.AsSlice()}}); err != nil {
		return err
	}
	if err := t.conn.Flush(); err != nil && !errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("restore %s: %w", address, err)
	}
	return nil
}

// set returns the set for the address's family. It refuses addresses that cannot be a pod's.
func (t *Table) set(address netip.Addr) (*nftables.Set, error) {
	switch {
	case !address.IsValid() || address.Zone() != "" || address.Is4In6():
		return nil, fmt.Errorf("address %q: give an IPv4 or IPv6 address without a zone", address)
	case !address.IsGlobalUnicast():
		return nil, fmt.Errorf("address %s: give the address of a pod", address)
	case address.Is4():
		return t.v4, nil
	default:
		return t.v6, nil
	}
}
