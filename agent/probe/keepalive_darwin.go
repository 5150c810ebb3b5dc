// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"time"

	"golang.org/x/sys/unix"
)

// limitSilence makes the socket fail when the other host has acknowledged nothing for that long. macOS, where a
// contributor may run the manager, counts that in unanswered keep-alive probes, which are a second apart.
func limitSilence(fd int, limit time.Duration) error {
	return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPCNT, int(limit.Seconds()))
}

// acknowledgedWithin is always true, because macOS does not tell the age of an acknowledgement. A dead host therefore seems to
// live until the connection breaks.
func acknowledgedWithin(int, time.Duration) bool { return true }
