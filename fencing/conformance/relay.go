// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"context"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

// Protocol is how a driver talks to its device.
type Protocol string

const (
	// HTTPS is HTTP over TLS with JSON or XML. The driver must trust the certificate that the option certificateSHA256 names.
	HTTPS Protocol = "https"
	// UDP is datagrams, of which each request gets one.
	UDP Protocol = "udp"
)

// endless is where an endless answer ends. It is far more than any limit and the buffers of two sockets.
const endless = 64 << 20

// noise takes the place of an answer. Without a function it changes nothing.
type noise struct {
	name string
	// once means that honest answers follow it. Otherwise the later ones are lost.
	once bool
	// Each protocol has one of these. They get the device's honest answer.
	http     func(w http.ResponseWriter, status int, body string)
	datagram func(honest []byte) [][]byte
}

// relay stands between a driver and its device. The device gets every request, so it carries out commands whose answer the
// driver never sees.
type relay struct {
	// noises are those of the protocol, and lost sends nothing.
	noises []noise
	lost   noise
	// junk is a long and unprintable text, in which a cut anywhere meets the password.
	junk string
	// exhausted is set when a driver has read an endless answer to its end.
	exhausted atomic.Bool
	// settle waits until the relay is done with every request that a driver has sent.
	settle func()

	mu      sync.Mutex
	noise   noise
	first   int
	bodies  []string
	endCall context.CancelFunc
}

// startRelay starts a relay on loopback for the bench's device, and points the bench's target at it.
func startRelay(b *bench) *relay {
	target := &b.host.Target
	device := net.JoinHostPort(target.Address, strconv.Itoa(target.Port))
	r := &relay{junk: strings.Repeat(target.Credentials.Password+"\x7f\u202e", 300)}
	switch b.protocol {
	case HTTPS:
		r.serveHTTPS(b, device)
	case UDP:
		r.serveUDP(b, device)
	default:
		b.Fatalf("Rig.Protocol is %q: set %s or %s", b.protocol, HTTPS, UDP)
	}
	target.Address = "127.0.0.1"
	return r
}

// play makes a call in which the noise follows the first answers, and returns how many answers there were.
func (r *relay) play(ctx context.Context, with noise, first int, call func(context.Context)) int {
	ctx, end := context.WithCancel(ctx)
	defer end()
	r.mu.Lock()
	r.noise, r.first, r.bodies, r.endCall = with, first, nil, end
	r.mu.Unlock()
	call(ctx)
	r.settle()
	return len(r.honestBodies())
}

// next takes an honest answer, and returns the noise that replaces it, and what ends the call.
func (r *relay) next(body string) (noise, context.CancelFunc) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.bodies = append(r.bodies, body)
	switch n := len(r.bodies) - 1; {
	case n == r.first:
		return r.noise, r.endCall
	case n < r.first || r.noise.once:
		return noise{}, r.endCall
	default:
		return r.lost, r.endCall
	}
}

// honestBodies returns what the device has answered in the last call.
func (r *relay) honestBodies() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.bodies)
}
