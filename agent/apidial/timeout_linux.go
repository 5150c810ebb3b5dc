// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package apidial

import (
	"errors"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// limitUnacknowledged has the kernel end a connection whose peer acknowledges nothing for so long.
func limitUnacknowledged(conn syscall.Conn, limit time.Duration) error {
	c, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var set error
	err = c.Control(func(fd uintptr) {
		set = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(limit.Milliseconds()))
	})
	return errors.Join(err, set)
}
