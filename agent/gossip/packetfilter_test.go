// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"errors"
	"io"
	"log"
	"net"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/hashicorp/memberlist"
	"k8s.io/utils/clock"

	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// newTestFilter returns a filter, the cluster whose key it uses, and its address.
func newTestFilter(t *testing.T) (*filter, *cluster, string) {
	t.Helper()
	c := newCluster(t)
	inner, err := memberlist.NewNetTransport(&memberlist.NetTransportConfig{BindAddrs: []string{"127.0.2.1"}, Logger: log.New(t.Output(), "", 0)})
	if err != nil {
		t.Fatal(err)
	}
	ring, err := memberlist.NewKeyring(nil, c.key)
	if err != nil {
		t.Fatal(err)
	}
	g := newFilter(inner, ring, newProblemLog(logr.Discard(), clock.RealClock{}))
	t.Cleanup(func() { _ = g.Shutdown() })
	return g, c, (&net.TCPAddr{IP: net.IPv4(127, 0, 2, 1), Port: inner.GetAutoBindPort()}).String()
}

func packet(raw []byte) *memberlist.Packet {
	return &memberlist.Packet{Buf: raw, From: &net.UDPAddr{}, Timestamp: time.Now()}
}

func TestFilterRefusesReplayedPackets(t *testing.T) {
	g, c, _ := newTestFilter(t)
	first := c.seal([]byte("one"))
	if !g.accepts(packet(first)) || g.accepts(packet(first)) {
		t.Fatal("want a packet accepted once, and refused the second time")
	}
	// Forged packets must not push out remembered nonces, whatever nonces they have themselves.
	fresh := c.seal([]byte("two"))
	forgery := append([]byte{}, fresh...)
	forgery[len(forgery)-1]++
	for range seenPackets {
		if g.accepts(packet(forgery)) {
			t.Fatal("a forged packet was accepted")
		}
	}
	if g.accepts(packet(first)) {
		t.Fatal("after forged packets a replayed one was accepted")
	}
	if !g.accepts(packet(fresh)) {
		t.Fatal("after forged packets the real one with their nonce was refused")
	}
	if counts := g.problems.totals(); counts.Replayed != 2 || counts.Undecryptable != seenPackets {
		t.Fatalf("counted %+v", counts)
	}
}

func TestFilterLimitsRememberedPackets(t *testing.T) {
	g, c, _ := newTestFilter(t)
	first := c.seal(nil)
	g.accepts(packet(first))
	for range seenPackets - 1 {
		g.accepts(packet(c.seal(nil)))
	}
	if g.accepts(packet(first)) {
		t.Fatal("the oldest remembered packet was forgotten too early")
	}
	g.accepts(packet(c.seal(nil)))
	if !g.accepts(packet(first)) || len(g.seen) != seenPackets || len(g.order) != seenPackets {
		t.Fatalf("%d packets are in seen, %d in order", len(g.seen), len(g.order))
	}
}

func TestFilterLimitsStreams(t *testing.T) {
	g, c, address := newTestFilter(t)
	dial := func() net.Conn {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		return conn
	}
	taken := func() net.Conn {
		select {
		case conn := <-g.StreamCh():
			return conn
		case <-c.ctx.Done():
			t.Fatal("no stream was accepted")
			return nil
		}
	}
	var one net.Conn
	for range openStreams {
		dial()
		one = taken()
	}
	if _, err := dial().Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Fatalf("a stream over the limit: read returns %v", err)
	}
	if counts := g.problems.totals(); counts.Streams != 1 {
		t.Fatalf("counted %+v", counts)
	}
	// A closed stream makes room for one new stream, even if it is closed twice.
	_, _ = one.Close(), one.Close()
	dial()
	taken()
	if _, err := dial().Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Fatalf("a stream over the limit: read returns %v", err)
	}
}

func TestFilterLimitsTheAnswerOnItsOwnStream(t *testing.T) {
	g, _, address := newTestFilter(t)
	conn, err := g.DialAddressTimeout(memberlist.Address{Addr: address}, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	go func() {
		other := <-g.StreamCh()
		defer other.Close()
		_, _ = other.Write(make([]byte, 2*streamBytes)) // the reader leaves
	}()
	if n, err := io.Copy(io.Discard, conn); n != streamBytes || !errors.Is(err, foreign.ErrTooLarge) {
		t.Errorf("%d bytes were read (%v)", n, err)
	}
}
