// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe_test

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/agent/probe"
	"github.com/holdfast-dev/holdfast/agent/wire"
)

// TestOtherProtocolIsNamed asks servers that say which protocol they speak.
func TestOtherProtocolIsNamed(t *testing.T) {
	redis, web := wire.Question{Database: wire.Redis}, "/"
	c := certificate()
	says := func(words string) int32 { return talkingServer(t, words) }
	for name, test := range map[string]struct {
		ask  wire.Question
		port int32
		want string
	}{
		"MySQL":                        {redis, says("\x59\x00\x00\x00\x0a8.4.2\x00"), "this is a MySQL greeting: set mysql"},
		"MySQL that has locked us out": {wire.Question{Database: wire.Kafka}, says("\x45\x00\x00\x00\xff\x69\x04Host '10.0.0.1' is blocked"), "this is a MySQL greeting: set mysql"},
		"MySQL, by HTTP":               {wire.Question{HTTP: &web}, says("\x59\x00\x00\x00\x0a8.4.2\x00\r\n\r\n"), "this is a MySQL greeting: set mysql"},
		"Redis":                        {wire.Question{HTTP: &web}, says("-ERR unknown command\r\n"), "this is an answer of Redis: set redis"},
		"PostgreSQL":                   {wire.Question{Database: wire.Kafka}, says("E\x00\x00\x00\x84SFATAL\x00"), "this is an answer of PostgreSQL: set postgresql"},
		"HTTP":                         {redis, says("HTTP/1.1 400 Bad Request\r\n\r\n"), "this is an HTTP answer: set httpGet"},
		"gRPC":                         {wire.Question{HTTP: &web}, healthServer(t), "this is an HTTP/2 greeting: set grpc"},
		"TLS": {redis, serve(t, func(conn net.Conn) {
			_ = tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{c}}).Handshake() //nolint:gosec // a test
			_, _ = io.WriteString(conn, "\x15\x03\x01\x00\x02\x02\x0a\n")                     // the alert of OpenSSL
		}), "this is a TLS alert: set tls"},
		"nothing that is known": {redis, says("SSH-2.0-x\r\n"), "correct the port, or the type"},
		"the expected protocol": {wire.Question{HTTP: &web}, says("HTTP/1.1 x\r\n\r\n"), "malformed HTTP"},
	} {
		t.Run(name, func(t *testing.T) {
			test.ask.Port = test.port
			answer, err := askQuestion(t, test.ask, 20*time.Second)
			if answer.Summary() != "Answers Unexpected" || !strings.Contains(err.Error(), test.want) {
				t.Errorf("%+v (%v), want %q", answer, err, test.want)
			}
		})
	}
}

// hungUp is a connection on which the server has said something and has hung up before the client's first write. It
// hands those words over only after that write has failed, which is one of the orders that a real connection has.
type hungUp struct {
	net.Conn
	words  io.Reader
	failed chan struct{}
	once   sync.Once
}

func (c *hungUp) Write([]byte) (int, error) {
	c.once.Do(func() { close(c.failed) })
	return 0, syscall.ECONNRESET
}

func (c *hungUp) Read(into []byte) (int, error) {
	<-c.failed
	return c.words.Read(into)
}

func TestOtherProtocolIsNamedAfterAFailedWrite(t *testing.T) {
	for _, database := range []wire.Database{wire.Etcd, wire.Redis, wire.Kafka} {
		dial := func(context.Context, string, string) (net.Conn, error) {
			conn, _ := net.Pipe()
			return &hungUp{Conn: conn, words: strings.NewReader("\x59\x00\x00\x00\x0a8.4.2\x00"), failed: make(chan struct{})}, nil
		}
		_, err := probe.Ask(t.Context(), dial, wire.Question{Address: "127.0.0.1", Port: 3306, Database: database})
		if err == nil || err.Error() != "this is a MySQL greeting: set mysql" {
			t.Errorf("a probe of %s says %v", database, err)
		}
	}
}
