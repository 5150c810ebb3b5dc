// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package gossip

import (
	"crypto/aes"
	"crypto/cipher"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// Layout of an encrypted packet in the one version that agents use: a version byte, the nonce, and the output of
// AES-GCM.
const (
	sealVersion = 1
	nonceBytes  = 12
	tagBytes    = 16
)

// Limits for packets and streams before memberlist sees them.
const (
	// seenPackets is how many nonces are remembered to detect replays. That is more than five minutes of packets among
	// a thousand hosts.
	seenPackets = 1 << 15
	// openStreams bounds the streams that are open at a time. streamBytes bounds the data of one, enough for the state
	// of ten thousand hosts.
	openStreams = 16
	streamBytes = 8 << 20
)

type nonce [nonceBytes]byte

// filter is a transport in front of memberlist. It drops packets that do not decrypt or that are replayed, and it
// limits streams. memberlist does neither.
type filter struct {
	memberlist.NodeAwareTransport
	ring     *memberlist.Keyring
	problems *problemLog
	packets  chan *memberlist.Packet
	streams  chan net.Conn
	open     atomic.Int32
	closed   chan struct{}
	once     sync.Once
	tasks    sync.WaitGroup

	// seen and order belong to the goroutine that forwards packets. order is a ring buffer, and next the index of its
	// oldest entry.
	seen  map[nonce]struct{}
	order []nonce
	next  int
}

func newFilter(inner memberlist.NodeAwareTransport, ring *memberlist.Keyring, j *problemLog) *filter {
	g := &filter{
		NodeAwareTransport: inner, ring: ring, problems: j,
		packets: make(chan *memberlist.Packet), streams: make(chan net.Conn), closed: make(chan struct{}),
		seen: map[nonce]struct{}{},
	}
	g.tasks.Go(g.forwardPackets)
	g.tasks.Go(g.forwardStreams)
	return g
}

// PacketCh returns the accepted packets.
func (g *filter) PacketCh() <-chan *memberlist.Packet { return g.packets }

// StreamCh returns the accepted streams.
func (g *filter) StreamCh() <-chan net.Conn { return g.streams }

// Shutdown closes the inner transport first. That waits for its listeners, and those wait for the filter to take their
// packets.
func (g *filter) Shutdown() error {
	err := g.NodeAwareTransport.Shutdown()
	g.once.Do(func() { close(g.closed) })
	g.tasks.Wait()
	return err
}

func (g *filter) forwardPackets() {
	for {
		select {
		case p := <-g.NodeAwareTransport.PacketCh():
			if !g.accepts(p) {
				continue
			}
			select {
			case g.packets <- p:
			case <-g.closed:
				return
			}
		case <-g.closed:
			return
		}
	}
}

func (g *filter) accepts(p *memberlist.Packet) bool {
	if !g.decrypts(p.Buf) {
		g.problems.record(kindUndecryptable, "Dropped a packet that does not decrypt: its sender has none of the keys", "from", p.From.String())
		return false
	}
	n := nonce(p.Buf[1 : 1+nonceBytes])
	if _, again := g.seen[n]; again {
		g.problems.record(kindReplayed, "A packet came again", "from", p.From.String())
		return false
	}
	// Only packets that decrypt are remembered, so that others cannot push them out.
	g.seen[n] = struct{}{}
	if len(g.order) < seenPackets {
		g.order = append(g.order, n)
		return true
	}
	delete(g.seen, g.order[g.next])
	g.order[g.next] = n
	g.next = (g.next + 1) % seenPackets
	return true
}

func (g *filter) decrypts(packet []byte) bool {
	if len(packet) < 1+nonceBytes+tagBytes || packet[0] != sealVersion {
		return false
	}
	for _, key := range g.ring.GetKeys() {
		if block, err := aes.NewCipher(key); err == nil {
			if seal, err := cipher.NewGCM(block); err == nil {
				if _, err := seal.Open(nil, packet[1:1+nonceBytes], packet[1+nonceBytes:], nil); err == nil {
					return true
				}
			}
		}
	}
	return false
}

func (g *filter) forwardStreams() {
	for {
		select {
		case conn := <-g.NodeAwareTransport.StreamCh():
			if g.open.Add(1) > openStreams {
				g.open.Add(-1)
				g.problems.record(kindStream, "Closed a stream: too many are open", "from", conn.RemoteAddr().String())
				_ = conn.Close()
				continue
			}
			bounded := newStream(conn, func() { g.open.Add(-1) })
			select {
			case g.streams <- bounded:
			case <-g.closed:
				_ = bounded.Close()
				return
			}
		case <-g.closed:
			return
		}
	}
}

// DialAddressTimeout opens a stream to another agent. memberlist opens all of them so.
func (g *filter) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	conn, err := g.NodeAwareTransport.DialAddressTimeout(to, timeout)
	if err != nil {
		return nil, err
	}
	return newStream(conn, func() {}), nil
}

// stream is a connection that fails after streamBytes.
type stream struct {
	net.Conn
	rest    io.Reader
	onClose func()
}

func newStream(conn net.Conn, onClose func()) *stream {
	return &stream{conn, foreign.Reader(conn, streamBytes), sync.OnceFunc(onClose)}
}

func (s *stream) Read(p []byte) (int, error) { return s.rest.Read(p) }

func (s *stream) Close() error {
	s.onClose()
	return s.Conn.Close()
}
