// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package sysbus

import (
	"net"

	"github.com/godbus/dbus/v5"
)

// newConn speaks D-Bus over the socket, with file descriptors.
func newConn(socket *net.UnixConn, options ...dbus.ConnOption) (*dbus.Conn, error) {
	return dbus.DialUnix(socket, options...)
}
