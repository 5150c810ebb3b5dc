// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package ports reserves TCP ports for tests. A port that a test only finds free may go to any other socket of the machine
// before the test uses it.
package ports

import (
	"errors"
	"net"
	"syscall"
	"testing"
)

// Reserve returns a port of 127.0.0.1 that the kernel gives to nobody else until the test ends. The port refuses
// connections until a server listens on it. That server must set SO_REUSEADDR, as those in Go do. On the other IPv4
// addresses the port is free too, but is not held.
func Reserve(t testing.TB) *net.TCPAddr {
	t.Helper()
	peer, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = peer.Close() })
	// The local end of a connection holds the port.
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4zero}, Control: shareWithServer}
	conn, err := dialer.DialContext(t.Context(), "tcp", peer.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn.LocalAddr().(*net.TCPAddr)
}

func shareWithServer(_, _ string, socket syscall.RawConn) error {
	var refused error
	err := socket.Control(func(fd uintptr) {
		refused = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1)
	})
	return errors.Join(err, refused)
}
