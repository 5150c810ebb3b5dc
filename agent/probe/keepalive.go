// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"net"
	"time"
)

// hostSilence is how long the other host may acknowledge nothing before a connection that waits is given up.
const hostSilence = 3 * time.Second

// breakWithHost makes a connection fail soon after the other host has gone. Until then the open connection shows that
// its kernel lives, and that the server's process exists.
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
