// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"net"
	"time"
)

// hostSilence is how long the other host may acknowledge nothing before a connection that waits is given up.
const hostSilence = 3 * time.Second

// breakWithHost makes a connection fail soon after the other host has gone. It asks that host for an acknowledgement
// every second.
func breakWithHost(conn net.Conn) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return
	}
	// These calls fail only on a connection that has ended.
	_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second})
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = limitSilence(int(fd), hostSilence) })
	}
}

// acknowledgesWithin is the time between two such requests, with room for the timers and the way. A probe lasts a second or
// more, so an acknowledgement that is this old at its end came at most half a second before its beginning.
const acknowledgesWithin = 1500 * time.Millisecond

// hostAcknowledges reports whether the other host still answers the requests of breakWithHost. Its kernel then lives, and the
// server's process exists.
func hostAcknowledges(conn net.Conn) (lives bool) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return true
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { lives = acknowledgedWithin(int(fd), acknowledgesWithin) }) // it fails if the connection has ended
	}
	return lives
}
