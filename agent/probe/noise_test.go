// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/holdfast-dev/holdfast/agent/probe"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

const (
	// mostRead is what a probe may take from its connection.
	mostRead = 256<<10 + 1
	token    = "QWERTZUIOP"
	huge     = "\xff\xff\xff\x7f"
	// http2Settings is the first frame of an HTTP/2 server, and http2Unknown one that a client skips.
	http2Settings, http2Unknown = "\x00\x00\x00\x04\x00\x00\x00\x00\x00", "\x00\x10\x00\x7f\x00\x00\x00\x00\x00"
)

// noisyProtocol is a question, with beginnings of answers that lead its probe to read on.
type noisyProtocol struct {
	wire.Question
	beginnings []string
}

var noisyProtocols = map[string]noisyProtocol{
	"HTTP": {wire.Question{HTTP: new("/"), Headers: "Authorization: Bearer " + token + "\n"}, []string{"HTTP/1.1 ", "HTTP/1.1 200 OK\r\nX: ",
		"HTTP/1.1 200 OK\r\nContent-Length: 99999999999\r\n\r\n", "HTTP/1.1 503 No\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nX: ",
		strings.Repeat("HTTP/1.1 103 Early Hints\r\n\r\n", 9000), strings.Repeat(token, 200) + "\n"}},
	"gRPC":       {wire.Question{GRPC: new("")}, http2Beginnings},
	"etcd":       {wire.Question{Database: wire.Etcd}, http2Beginnings},
	"PostgreSQL": {wire.Question{Database: wire.PostgreSQL}, []string{"NE" + huge, "NE\x00\x00\xff\xffC57P01\x00M", "NR\x00\x00\x00\x08\x00\x00\x00\x00", "S"}},
	"MySQL":      {wire.Question{Database: wire.MySQL}, []string{huge, "\xff\xff\x00\x00\xff\x01\x01", "\xff\xff\x00\x00\x0a"}},
	"Redis":      {wire.Question{Database: wire.Redis}, []string{"-", "-LOADING ", "-BUSY " + strings.Repeat("\x1b", 60_000) + "\n"}},
	"MongoDB": {wire.Question{Database: wire.MongoDB}, []string{huge + "\x00\x00\x00\x00\x01\x00\x00\x00\xdd\x07\x00\x00",
		"\xff\xff\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\xdd\x07\x00\x00", mongoReply(bsonString("codeName", strings.Repeat("\x1bx", 30_000)))}},
	"Kafka":   {wire.Question{Database: wire.Kafka}, []string{huge + "\x00\x00\x00\x01", "\x00\x00\xff\xff\x00\x00\x00\x01"}},
	"text":    {wire.Question{Send: "PING", Expect: "never said"}, nil},
	"kubelet": {wire.Question{TLS: true}, []string{"\x16\x03\x03\x40\x00\x02\xff\xff\xff", "\x16\x03\x03\x40\x00\x02\x00\xff\xff"}},
}

var http2Beginnings = []string{http2Settings, http2Settings + strings.Repeat(http2Unknown+strings.Repeat("x", 4096), 20), http2Settings + strings.Repeat(http2Unknown+strings.Repeat("x", 4096), 200)}

// noisyServer sends a beginning and then filling. Afterwards it says nothing, and keeps its connection open.
type noisyServer struct {
	beginning string
	filling   []byte
	// size is that of all the filling.
	size int
	tls  *tls.Config
	// taken is how many bytes the probe has read.
	taken atomic.Int64
}

type countedConn struct {
	net.Conn
	taken *atomic.Int64
}

func (c countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.taken.Add(int64(n))
	return n, err
}

func (s *noisyServer) ask(t *testing.T, q wire.Question) (answer wire.Answer, err error) {
	synctest.Test(t, func(t *testing.T) {
		client, server := net.Pipe()
		defer synctest.Wait() // a login to MySQL goes on until its connection ends
		defer server.Close()
		go s.talk(server)
		ctx, done := context.WithTimeout(t.Context(), time.Second)
		defer done()
		answer, err = probe.Ask(ctx, func(context.Context, string, string) (net.Conn, error) { return countedConn{client, &s.taken}, nil }, q)
	})
	return answer, err
}

func (s *noisyServer) talk(conn net.Conn) {
	if s.tls != nil {
		secure := tls.Server(conn, s.tls)
		if secure.Handshake() != nil {
			return
		}
		conn = secure
	}
	go func() { _, _ = io.Copy(io.Discard, conn) }()
	_, err := io.WriteString(conn, s.beginning)
	for left := s.size; err == nil && left > 0; left -= len(s.filling) {
		_, err = conn.Write(s.filling[:min(left, len(s.filling))])
	}
}

func randomServer(rng *rand.Rand, of noisyProtocol) *noisyServer {
	beginnings := append([]string{""}, of.beginnings...)
	s := &noisyServer{beginning: beginnings[rng.IntN(len(beginnings))], filling: make([]byte, 8<<10),
		size: []int{rng.IntN(100), rng.IntN(64 << 10), 70<<10 + rng.IntN(1<<20), 1 << 40}[rng.IntN(4)]}
	alphabet := []string{"a", "\x00", "\xff\x1b", "ab \r\n", ""}[rng.IntN(5)]
	for i := range s.filling {
		if s.filling[i] = byte(rng.Uint32()); alphabet != "" {
			s.filling[i] = alphabet[int(s.filling[i])%len(alphabet)]
		}
	}
	return s
}

// TestAnyAnswerIsBounded sends each protocol garbled, huge and endless answers.
func TestAnyAnswerIsBounded(t *testing.T) {
	secure := &tls.Config{Certificates: []tls.Certificate{certificate()}, NextProtos: []string{"h2"}}
	for _, name := range slices.Sorted(maps.Keys(noisyProtocols)) {
		for seed := range 120 {
			rng := rand.New(rand.NewPCG(uint64(seed), 0))
			q, server := noisyProtocols[name].Question, randomServer(rng, noisyProtocols[name])
			q.Address, q.Port = "192.0.2.1", int32(1+seed) // the process remembers its logins to each MySQL
			if beginsWithTLS := !slices.Contains([]string{"gRPC", "PostgreSQL", "MySQL", "kubelet"}, name); beginsWithTLS && rng.IntN(4) == 0 {
				q.TLS, server.tls = true, secure
			}
			answer, err := server.ask(t, q)
			if wrong := whatIsWrong(server, answer, err); wrong != "" {
				t.Errorf("%s, seed %d: %s: %+v after %d bytes, %.200q", name, seed, wrong, answer, server.taken.Load(), fmt.Sprint(err))
			}
		}
	}
}

func whatIsWrong(server *noisyServer, answer wire.Answer, err error) string {
	words := fmt.Sprint(err)
	silent := answer.State == wire.ServerSilent || answer.State == wire.ServerClosed || errors.Is(err, probe.ErrNoReply)
	switch {
	case server.taken.Load() > mostRead:
		return "the probe reads too much"
	case answer.Outcome != wire.Answered && answer.Outcome != wire.Failed:
		return "the answer is no sign of life"
	case len(server.beginning)+server.size >= 70<<10 && silent:
		return "an oversized answer counts as none"
	case len(words) > foreign.MaxMessage || len(answer.Code) > 40:
		return "the words are too long"
	case !utf8.ValidString(words) || strings.ContainsFunc(words, func(r rune) bool { return !unicode.IsPrint(r) }):
		return "the words are not printable"
	case strings.Contains(words, token[:4]):
		return "the words have the token"
	default:
		return ""
	}
}

func TestEveryDatabaseGetsNoise(t *testing.T) {
	for database := range probe.Databases {
		if !slices.ContainsFunc(slices.Collect(maps.Values(noisyProtocols)), func(p noisyProtocol) bool { return p.Database == database }) {
			t.Errorf("add %s to noisyProtocols", database)
		}
	}
}
