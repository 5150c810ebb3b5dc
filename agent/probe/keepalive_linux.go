// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"time"

	"golang.org/x/sys/unix"
)

// limitSilence makes the socket fail when the other host has acknowledged nothing for that long.
func limitSilence(fd int, limit time.Duration) error {
	return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(limit.Milliseconds()))
}

// acknowledgedWithin reports whether the socket has got an acknowledgement in that time. In doubt, the host lives.
func acknowledgedWithin(fd int, span time.Duration) bool {
	state, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	return err != nil || time.Duration(state.Last_ack_recv)*time.Millisecond <= span
}
