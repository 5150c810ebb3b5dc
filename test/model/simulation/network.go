// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

// port is the gossip port of all hosts.
const port = 7946

// network carries packets and streams between hosts in this process. Packets are delayed, and some are lost. Streams
// are delayed only.
type network struct {
	mu sync.RWMutex
	// loss is the share of packets that are lost. delay is the least delay of the others; the greatest is twice that.
	loss  float64
	delay time.Duration
	hosts map[string]*link

	// drawing guards random, which all hosts share.
	drawing sync.Mutex
	random  *rand.Rand
}

// newNetwork returns a network without packet loss.
func newNetwork(delay time.Duration) *network {
	n := &network{delay: delay, hosts: map[string]*link{}}
	n.reseed(0)
	return n
}

// reseed restarts the random numbers.
func (n *network) reseed(seed uint64) {
	n.drawing.Lock()
	defer n.drawing.Unlock()
	n.random = rand.New(rand.NewPCG(seed, 1)) //nolint:gosec // the simulated network needs no secure random numbers
}

// setLoss sets the share of packets that are lost from now on.
func (n *network) setLoss(loss float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.loss = loss
}

// attach connects a host, or a new boot of one. number determines its address.
func (n *network) attach(number int) *link {
	l := &link{network: n, ip: ip(number), packets: make(chan *memberlist.Packet, 256), streams: make(chan net.Conn), down: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hosts[l.address()] = l
	return l
}

func ip(number int) net.IP { return net.IPv4(10, byte(number>>16), byte(number>>8), byte(number)) }

// linkAt returns the link of the host at the address, or nil if there is none or it is down.
func (n *network) linkAt(address string) *link {
	n.mu.RLock()
	defer n.mu.RUnlock()
	l := n.hosts[address]
	if l == nil || l.isDown() {
		return nil
	}
	return l
}

// nextDelivery returns the delay of the next packet, and whether it is lost.
func (n *network) nextDelivery() (late time.Duration, lost bool) {
	n.mu.RLock()
	loss, delay := n.loss, n.delay
	n.mu.RUnlock()
	n.drawing.Lock()
	defer n.drawing.Unlock()
	return delay + time.Duration(n.random.Int64N(int64(delay)+1)), n.random.Float64() < loss
}

// link connects one host to the network. It implements memberlist.NodeAwareTransport.
type link struct {
	network *network
	ip      net.IP
	packets chan *memberlist.Packet
	streams chan net.Conn
	down    chan struct{}
	once    sync.Once

	sent, bytes, overrun atomic.Int64
}

func (l *link) address() string { return net.JoinHostPort(l.ip.String(), strconv.Itoa(port)) }

func (l *link) isDown() bool {
	select {
	case <-l.down:
		return true
	default:
		return false
	}
}

// disconnect cuts the host off from the network.
func (l *link) disconnect() { l.once.Do(func() { close(l.down) }) }

func (l *link) FinalAdvertiseAddr(string, int) (net.IP, int, error) { return l.ip, port, nil }

func (l *link) PacketCh() <-chan *memberlist.Packet { return l.packets }
func (l *link) StreamCh() <-chan net.Conn           { return l.streams }

func (l *link) WriteToAddress(b []byte, to memberlist.Address) (time.Time, error) {
	return l.WriteTo(b, to.Addr)
}

func (l *link) WriteTo(b []byte, address string) (time.Time, error) {
	now := time.Now()
	if l.isDown() {
		return now, nil
	}
	l.sent.Add(1)
	l.bytes.Add(int64(len(b)) + headers)
	late, lost := l.network.nextDelivery()
	if lost {
		return now, nil
	}
	packet := &memberlist.Packet{Buf: append([]byte(nil), b...), From: &net.UDPAddr{IP: l.ip, Port: port}}
	time.AfterFunc(late, func() {
		target := l.network.linkAt(address)
		if target == nil {
			return
		}
		packet.Timestamp = time.Now()
		select {
		case target.packets <- packet:
		default: // like a socket with a full buffer
			target.overrun.Add(1)
		}
	})
	return now, nil
}

// headers is the size of the Ethernet, IPv4 and UDP headers.
const headers = 14 + 20 + 8

func (l *link) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return l.DialTimeout(to.Addr, timeout)
}

func (l *link) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	end := time.NewTimer(timeout)
	defer end.Stop()
	target := l.network.linkAt(address)
	if target == nil || l.isDown() {
		select {
		case <-end.C:
		case <-l.down:
		}
		return nil, fmt.Errorf("dial %s: %w", address, os.ErrDeadlineExceeded)
	}
	here, far := net.Pipe()
	late, _ := l.network.nextDelivery()
	opened := time.NewTimer(2 * late)
	defer opened.Stop()
	<-opened.C
	select {
	case target.streams <- connFrom{far, l.ip}:
		return &countedConn{Conn: here, bytes: &l.bytes}, nil
	case <-target.down:
	case <-end.C:
	}
	return nil, errors.Join(fmt.Errorf("dial %s: %w", address, os.ErrDeadlineExceeded), here.Close(), far.Close())
}

// Shutdown implements memberlist.Transport.
func (l *link) Shutdown() error { l.disconnect(); return nil }

// connFrom is a connection with a given remote address.
type connFrom struct {
	net.Conn
	from net.IP
}

func (n connFrom) RemoteAddr() net.Addr { return &net.TCPAddr{IP: n.from, Port: port} }

// countedConn counts the bytes that are written and read at one end.
type countedConn struct {
	net.Conn
	bytes *atomic.Int64
}

func (c *countedConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.bytes.Add(int64(n))
	return n, err
}

func (c *countedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.bytes.Add(int64(n))
	return n, err
}
