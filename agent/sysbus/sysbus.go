// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package sysbus connects to the D-Bus system bus of this host.
package sysbus

import (
	"context"
	"fmt"
	"net"

	"github.com/godbus/dbus/v5"
)

// Connect opens a new connection, which ends with ctx. It can receive file descriptors.
func Connect(ctx context.Context, socket string) (*dbus.Conn, error) {
	plain, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return nil, err
	}
	over, ok := plain.(*net.UnixConn)
	if !ok {
		return nil, fmt.Errorf("a connection to %s is a %T", socket, plain)
	}
	conn, err := newConn(over, dbus.WithContext(ctx))
	if err != nil {
		_ = plain.Close()
		return nil, err
	}
	if err := conn.Auth(nil); err != nil {
		_ = conn.Close()
		return nil, err
	}
	if err := conn.Hello(); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}
