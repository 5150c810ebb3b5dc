// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package apidial

import (
	"net"
	"sync"
	"time"
)

// Linux has one limit for how long data and keep-alive probes may stay unacknowledged. Data is sent again after 200 ms, but a
// probe only after a second, so the limit has to follow what the connection does.
const (
	// sendingLimit allows for two retransmissions.
	sendingLimit = time.Second
	// idleLimit counts from the last packet that has arrived, and allows for a second probe.
	idleLimit = 2500 * time.Millisecond
	// idleAfter is when the last write has been acknowledged or has ended the connection. A lost probe counts only later.
	idleAfter = sendingLimit + 250*time.Millisecond
)

// limitedConn ends when its peer acknowledges nothing, but outlasts one lost packet.
type limitedConn struct {
	net.Conn
	limit func(time.Duration)

	mu sync.Mutex
	// lastWrite is zero while the connection is idle.
	lastWrite time.Time
}

func newLimitedConn(conn net.Conn, limit func(time.Duration)) *limitedConn {
	limit(idleLimit)
	return &limitedConn{Conn: conn, limit: limit}
}

// Write implements net.Conn.
func (c *limitedConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	if c.lastWrite.IsZero() {
		c.limit(sendingLimit)
		time.AfterFunc(idleAfter, c.noticeIdle)
	}
	c.lastWrite = time.Now()
	c.mu.Unlock()
	return c.Conn.Write(p)
}

func (c *limitedConn) noticeIdle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if left := idleAfter - time.Since(c.lastWrite); left > 0 {
		time.AfterFunc(left, c.noticeIdle)
		return
	}
	c.lastWrite = time.Time{}
	c.limit(idleLimit)
}
