// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"net"
	"slices"
	"sync"
	"time"
)

// bufferedConn is one end of a pipe with buffered writes, like those of a socket. net/http closes connections with a
// lock held, and a goroutine that waits for a lock stops the simulated clock.
type bufferedConn struct {
	net.Conn
	out    chan []byte
	closed chan struct{}
	once   sync.Once
}

const (
	// maxQueuedWrites is the size of the write buffer.
	maxQueuedWrites = 4096
	// flushTimeout bounds how long Close may take to flush the buffer.
	flushTimeout = 5 * time.Second
)

// pipe returns two connected ends. Their goroutines end when both are closed.
func pipe() (here, far net.Conn) {
	a, b := net.Pipe()
	return newBufferedConn(a), newBufferedConn(b)
}

func newBufferedConn(conn net.Conn) *bufferedConn {
	e := &bufferedConn{Conn: conn, out: make(chan []byte, maxQueuedWrites), closed: make(chan struct{})}
	go e.writeLoop()
	return e
}

func (e *bufferedConn) writeLoop() {
	defer e.Conn.Close()
	for {
		select {
		case b := <-e.out:
			if _, err := e.Conn.Write(b); err != nil {
				return
			}
		case <-e.closed:
			for len(e.out) > 0 {
				if _, err := e.Conn.Write(<-e.out); err != nil {
					return
				}
			}
			return
		}
	}
}

func (e *bufferedConn) Write(b []byte) (int, error) {
	select {
	case <-e.closed:
		return 0, net.ErrClosed
	default:
	}
	select {
	case e.out <- slices.Clone(b):
		return len(b), nil
	case <-e.closed:
		return 0, net.ErrClosed
	}
}

// SetDeadline affects reads only, since writes do not block.
func (e *bufferedConn) SetDeadline(t time.Time) error { return e.SetReadDeadline(t) }

func (e *bufferedConn) SetWriteDeadline(time.Time) error { return nil }

func (e *bufferedConn) Close() error {
	e.once.Do(func() {
		_ = e.Conn.SetWriteDeadline(time.Now().Add(flushTimeout))
		_ = e.SetReadDeadline(time.Now())
		close(e.closed)
	})
	return nil
}
