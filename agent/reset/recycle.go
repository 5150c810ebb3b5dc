// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package reset

import (
	"cmp"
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

// Limits of recycling, for all callers together.
const (
	// MaxRate is the maximum number of connections that are ended per second.
	MaxRate = 20
	// MaxRounds is how many rounds are kept. The oldest is dropped for a new one. RoundLifetime is how long a round is
	// kept after its start.
	MaxRounds     = 4
	RoundLifetime = 15 * time.Minute
	// MaxRoundConnections is how many connections of a round are kept. Further ones are counted and left alone.
	MaxRoundConnections = 4096
	// answerDelay is how long the answers to the last SYNs may take.
	answerDelay = 200 * time.Millisecond
	// cutTimeout is how long the kernel rejects further packets of a connection that is being ended, unless it is told
	// to stop. It is longer than a request of five seconds and all rounds of SYNs take.
	cutTimeout = 10 * time.Second
)

// round has the remaining connections of a round.
type round struct {
	at    time.Time
	found int
	open  []flow // in the order in which they are ended
}

// recycling is the part of a Table that ends connections to running pods.
type recycling struct {
	cut4, cut6 *nftables.Set // nil before the first request, so that no packet is looked up in vain

	recycleMu   sync.Mutex // serializes requests; guards nextAllowed
	nextAllowed time.Time  // no connection is ended before
	mu          sync.Mutex // guards rounds
	rounds      map[string]*round
}

// prepare creates the sets of connections that are being ended, and the rules that reject their packets in both
// directions with a RST. Sockets of the host itself are ended directly.
func (t *Table) prepare() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.recycling.cut4 != nil {
		return nil
	}
	ours := t.v4.Table
	forward := t.conn.AddChain(chain(ours, "recycle", nftables.ChainHookForward))
	next := recycling{}
	if err := next.addSets(t.conn, ours, forward); err != nil {
		return err
	}
	if err := t.conn.Flush(); err != nil {
		return fmt.Errorf("nftables chain %s of table %s: %w", forward.Name, table, err)
	}
	t.recycling.cut4, t.recycling.cut6 = next.cut4, next.cut6
	t.rejectEarly()
	return nil
}

func (r *recycling) addSets(conn *nftables.Conn, table *nftables.Table, forward *nftables.Chain) error {
	for _, f := range []struct {
		into    **nftables.Set
		name    string
		address nftables.SetDatatype
		family  byte
		source  uint32 // offset in the header; the destination follows
	}{{&r.cut4, "cut4", nftables.TypeIPAddr, unix.NFPROTO_IPV4, 12}, {&r.cut6, "cut6", nftables.TypeIP6Addr, unix.NFPROTO_IPV6, 8}} {
		key, err := nftables.ConcatSetType(f.address, nftables.TypeInetService, f.address, nftables.TypeInetService)
		if err != nil {
			return fmt.Errorf("nftables set %s: %w", f.name, err)
		}
		*f.into = &nftables.Set{Table: table, Name: f.name, KeyType: key, Concatenation: true, HasTimeout: true}
		if err := conn.AddSet(*f.into, nil); err != nil {
			return fmt.Errorf("nftables set %s: %w", f.name, err)
		}
		for _, fromServer := range []bool{false, true} {
			conn.AddRule(&nftables.Rule{Table: table, Chain: forward, Exprs: cutRule(*f.into, f.family, f.source, f.address.Bytes, fromServer)})
		}
	}
	return nil
}

// firstWord is the first of the 4-byte registers (NFT_REG32_00).
const firstWord = 8

// cutRule rejects the TCP packets of a connection in the set with a RST. In packets from the server, source and
// destination are swapped.
func cutRule(set *nftables.Set, family byte, source, length uint32, fromServer bool) []expr.Any {
	client, clientPort, server, serverPort := source, uint32(0), source+length, uint32(2)
	if fromServer {
		client, clientPort, server, serverPort = server, serverPort, client, clientPort
	}
	words := length / 4
	rule := equals(expr.MetaKeyNFPROTO, []byte{family})
	rule = append(rule, equals(expr.MetaKeyL4PROTO, []byte{unix.IPPROTO_TCP})...)
	return append(rule,
		&expr.Payload{DestRegister: firstWord, Base: expr.PayloadBaseNetworkHeader, Offset: client, Len: length},
		&expr.Payload{DestRegister: firstWord + words, Base: expr.PayloadBaseTransportHeader, Offset: clientPort, Len: 2},
		&expr.Payload{DestRegister: firstWord + words + 1, Base: expr.PayloadBaseNetworkHeader, Offset: server, Len: length},
		&expr.Payload{DestRegister: firstWord + 2*words + 1, Base: expr.PayloadBaseTransportHeader, Offset: serverPort, Len: 2},
		&expr.Lookup{SourceRegister: firstWord, SetName: set.Name, SetID: set.ID},
		&expr.Counter{},
		&expr.Reject{Type: unix.NFT_REJECT_TCP_RST})
}

// StartRound records the present connections under that name, and ends none. It returns how many there are. Later
// connections do not belong to the round. If the round exists, it stays as it is.
func (t *Table) StartRound(name string, l Selection) (found int, err error) {
	r := &t.recycling
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(r.rounds, func(_ string, old *round) bool { return now.Sub(old.at) > RoundLifetime })
	if known := r.rounds[name]; known != nil {
		return known.found, nil
	}
	own, err := HostAddresses()
	if err != nil {
		return 0, err
	}
	for _, s := range l.Servers {
		if _, err := t.set(s.Addr()); err != nil {
			return 0, err
		}
		if slices.Contains(own, s.Addr()) {
			return 0, fmt.Errorf("%s: %w", s.Addr(), ErrHostAddress)
		}
	}
	flows, err := trackedConnections(l.Servers)
	if err != nil {
		return 0, err
	}
	flows = slices.DeleteFunc(flows, func(f flow) bool {
		return !slices.Contains(l.LocalAddresses, f.client.Addr()) || slices.Contains(l.Except, f.client.Addr()) || f.client.Addr() == f.server.Addr()
	})
	next := &round{at: now, found: len(flows), open: spread(flows)}
	next.open = slices.Clone(next.open[:min(len(next.open), MaxRoundConnections)])
	r.forget(MaxRounds - 1)
	r.rounds[name] = next
	return next.found, nil
}

// forget keeps the newest rounds. r.mu must be held.
func (r *recycling) forget(most int) {
	names := slices.SortedFunc(maps.Keys(r.rounds), func(a, b string) int { return r.rounds[b].at.Compare(r.rounds[a].at) })
	for _, name := range names[min(most, len(names)):] {
		delete(r.rounds, name)
	}
}

// trackedConnections returns the established connections to the servers. A missing one is left alone.
func trackedConnections(servers []netip.AddrPort) (open []flow, err error) {
	addresses := make([]netip.Addr, len(servers))
	for i, s := range servers {
		addresses[i] = s.Addr()
	}
	err = eachFlow(addresses, func(f flow) {
		if slices.Contains(servers, f.server) {
			open = append(open, f)
		}
	})
	if err != nil {
		return nil, err
	}
	return open, nil
}

// spread sorts connections so that any first part of them is spread evenly over the servers, and at each server over
// its clients.
func spread(open []flow) []flow {
	slices.SortFunc(open, func(a, b flow) int { return cmp.Or(a.server.Compare(b.server), a.client.Compare(b.client)) })
	type pair struct {
		server netip.AddrPort
		client netip.Addr
	}
	// turn is a connection's number within its pair of server and client. rank is its number within its server, in the
	// order of turn.
	turn, rank := map[flow]int{}, map[flow]int{}
	ofPair, ofServer := map[pair]int{}, map[netip.AddrPort]int{}
	for _, f := range open {
		p := pair{f.server, f.client.Addr()}
		turn[f] = ofPair[p]
		ofPair[p]++
	}
	slices.SortStableFunc(open, func(a, b flow) int { return cmp.Compare(turn[a], turn[b]) })
	for _, f := range open {
		rank[f] = ofServer[f.server]
		ofServer[f.server]++
	}
	slices.SortStableFunc(open, func(a, b flow) int { return cmp.Compare(rank[a], rank[b]) })
	return open
}

// Recycle ends up to most connections of a round, each once, and no more than perSecond in a second (0 < perSecond <=
// [MaxRate]), over all callers. It returns how many it began to end, also with an error, and how many of the round are
// left.
//
// Further packets of client and server are answered with a RST, and both are made to send one, as in
// [Table.ResetConnections]. Sockets of this host are ended directly, and the kernel tells the other side.
func (t *Table) Recycle(ctx context.Context, name string, most, perSecond int) (begun, left int, err error) {
	if most < 1 || perSecond < 1 || perSecond > MaxRate {
		return 0, 0, fmt.Errorf("%d connections, %d per second: give at least one, and 1 to %d per second", most, perSecond, MaxRate)
	}
	r := &t.recycling
	r.recycleMu.Lock()
	defer r.recycleMu.Unlock()
	if err := r.refresh(name); err != nil {
		return 0, 0, err
	}
	if err := t.prepare(); err != nil {
		return 0, 0, err
	}
	var cuts []flow
	for begun < most && err == nil {
		f, ok := r.take(name)
		if !ok {
			break
		}
		if err = sleepUntil(ctx, r.nextAllowed); err != nil {
			r.giveBack(name, f)
			break
		}
		r.nextAllowed = time.Now().Add(time.Second / time.Duration(perSecond))
		begun++
		var again bool
		if again, err = t.beginCut(f); again {
			cuts = append(cuts, f)
		}
	}
	err = errors.Join(err, t.finishCuts(ctx, cuts))
	return begun, r.remaining(name), err
}

// refresh removes the connections of a round that have ended by themselves. Another connection between the same ports
// is a new one.
func (r *recycling) refresh(name string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	known := r.rounds[name]
	if known == nil || time.Since(known.at) > RoundLifetime {
		return ErrUnknownRound
	}
	open, err := stillOpen(known.open)
	if err != nil {
		return err
	}
	known.open = open
	return nil
}

// stillOpen returns the connections that are still established, in their order.
func stillOpen(of []flow) ([]flow, error) {
	var servers []netip.AddrPort
	for _, f := range of {
		if !slices.Contains(servers, f.server) {
			servers = append(servers, f.server)
		}
	}
	now, err := trackedConnections(servers)
	if err != nil {
		return nil, err
	}
	is := map[flow]bool{}
	for _, f := range now {
		is[f] = true
	}
	return slices.DeleteFunc(slices.Clone(of), func(f flow) bool { return !is[f] }), nil
}

func (r *recycling) take(name string) (f flow, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	known := r.rounds[name]
	if known == nil || len(known.open) == 0 {
		return flow{}, false
	}
	f, known.open = known.open[0], known.open[1:]
	return f, true
}

func (r *recycling) giveBack(name string, f flow) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if known := r.rounds[name]; known != nil {
		known.open = slices.Insert(known.open, 0, f)
	}
}

func (r *recycling) remaining(name string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if known := r.rounds[name]; known != nil {
		return len(known.open)
	}
	return 0
}

// sleepUntil waits until the given time, or until ctx ends.
func sleepUntil(ctx context.Context, moment time.Time) error {
	pause := time.NewTimer(time.Until(moment))
	defer pause.Stop()
	select {
	case <-pause.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// beginCut begins to end one connection. A socket of this host is ended directly. For any other it makes both sides
// send, and returns true, since that must be repeated.
func (t *Table) beginCut(f flow) (again bool, err error) {
	here, err := sockets()
	if err != nil {
		return false, err
	}
	if s, ok := here[connection{client: f.client, server: f.dialed}]; ok {
		return false, destroyRequest{s}.do()
	}
	if err := t.changeElement(f, (*nftables.Conn).SetAddElements); err != nil {
		return false, fmt.Errorf("end the connection of %s to %s: %w", f.client, f.server, err)
	}
	return true, f.sendSYNs()
}

// sendSYNs makes both sides send a packet. A firewall may refuse a SYN because the connection has just ended.
func (f flow) sendSYNs() error {
	failures := []error{f.provokeClient(), f.provokeServer()}
	return errors.Join(slices.DeleteFunc(failures, func(err error) bool { return errors.Is(err, errFiltered) })...)
}

// finishCuts makes both sides send again, even if connection tracking considers a connection over: it does so when one
// side has received a RST. Then it removes the connections from their sets. If ctx ends first, the kernel does that
// after cutTimeout.
func (t *Table) finishCuts(ctx context.Context, cuts []flow) (err error) {
	if len(cuts) == 0 {
		return nil
	}
	for range synRounds - 1 {
		if err := sleepUntil(ctx, time.Now().Add(synInterval)); err != nil {
			return err
		}
		for _, f := range cuts {
			err = errors.Join(err, f.sendSYNs())
		}
	}
	if stopped := sleepUntil(ctx, time.Now().Add(answerDelay)); stopped != nil {
		return errors.Join(err, stopped)
	}
	for _, f := range cuts {
		err = errors.Join(err, t.changeElement(f, (*nftables.Conn).SetDeleteElements))
	}
	return err
}

// changeElement adds a connection to its set, before and after the translation of its destination, or removes it.
// It is no error if that was done before.
func (t *Table) changeElement(f flow, change func(*nftables.Conn, *nftables.Set, []nftables.SetElement) error) error {
	set := t.recycling.cut4
	if f.client.Addr().Is6() {
		set = t.recycling.cut6
	}
	var elements []nftables.SetElement
	for _, server := range slices.Compact([]netip.AddrPort{f.server, f.dialed}) {
		e := nftables.SetElement{Timeout: cutTimeout}
		for _, side := range []netip.AddrPort{f.client, server} {
			e.Key = append(e.Key, side.Addr().AsSlice()...)
			e.Key = append(e.Key, byte(side.Port()>>8), byte(side.Port()), 0, 0)
		}
		elements = append(elements, e)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := change(t.conn, set, elements); err != nil {
		return err
	}
	if err := t.conn.Flush(); err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.EEXIST) {
		return err
	}
	return nil
}
