// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package sysbus

import (
	"net"

	"github.com/godbus/dbus/v5"
)

// newConn speaks D-Bus over the socket. The library passes no file descriptors on macOS, where only tests of the
// packages that import this one run.
func newConn(socket *net.UnixConn, options ...dbus.ConnOption) (*dbus.Conn, error) {
	return dbus.NewConn(socket, options...)
}
