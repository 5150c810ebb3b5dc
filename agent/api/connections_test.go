// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Only Linux has loopback addresses other than 127.0.0.1.
//go:build linux

package api

import (
	"net"
	"net/http"
	"testing"

	"github.com/holdfast-dev/holdfast/agent/wire"
)

func TestServerLimitsConnectionsPerAddress(t *testing.T) {
	r := newTestServer(t, nil)
	from := func(ip string) net.Conn {
		t.Helper()
		conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}}).DialContext(t.Context(), "tcp", r.address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() }) // the server may have closed it
		return conn
	}
	for range maxConnectionsPerAddress {
		from("127.0.0.2")
	}
	if _, err := from("127.0.0.2").Read(make([]byte, 1)); err == nil {
		t.Error("a connection over the limit was accepted")
	}
	r.wantRefusal(TooManyConnections)
	r.must(r.manager(), http.MethodGet, wire.PathView, "", http.StatusOK) // comes from 127.0.0.1
}
