// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe_test

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/agent/probe"
	"github.com/holdfast-dev/holdfast/agent/wire"
)

// answeredConn is a connection whose server has answered already.
type answeredConn struct {
	net.Conn
	answer io.Reader
}

func (c answeredConn) Read(p []byte) (int, error) { return c.answer.Read(p) }
func (answeredConn) Write(p []byte) (int, error)  { return len(p), nil }

// TestAnswerBeforeTheRequestCounts repeats the probe, because the answer races with the request.
func TestAnswerBeforeTheRequestCounts(t *testing.T) {
	dial := func(context.Context, string, string) (net.Conn, error) {
		conn, _ := net.Pipe()
		return answeredConn{conn, strings.NewReader("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")}, nil
	}
	for range 5000 {
		if answer, err := probe.Ask(t.Context(), dial, wire.Question{Address: "127.0.0.1", Port: 9200, HTTP: new("/")}); err != nil || answer.Outcome != wire.Answered {
			t.Fatalf("%+v (%v), want that the probe passes", answer, err)
		}
	}
}
