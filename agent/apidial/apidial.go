// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package apidial connects to Kubernetes' API so that nothing waits for an API server whose host has died.
//
// The Service of the API keeps such a server for half a minute, and sends a share of all new connections to it. TCP itself
// tries for minutes. A host that is merely slow still acknowledges packets, so nothing here gives up on a slow API server.
package apidial

import (
	"cmp"
	"context"
	"net"
	"time"
)

const (
	// againAfter is the time between two attempts to connect. Each has another source port, and so may get another server.
	againAfter  = 200 * time.Millisecond
	maxAttempts = 8
	// connectTimeout is client-go's.
	connectTimeout = 30 * time.Second
)

// dialer probes an idle connection every second, so that watches notice a dead host too.
var dialer = net.Dialer{
	Timeout:         connectTimeout,
	KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 2},
}

// Dial has the signature of [net.Dialer.DialContext].
func Dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := First(ctx, maxAttempts, againAfter, func(ctx context.Context, _ int) (net.Conn, error) {
		return dialer.DialContext(ctx, network, address)
	})
	if tcp, ok := conn.(*net.TCPConn); ok {
		// A sandbox such as gVisor may not have the option, and the connection works without it.
		return newLimitedConn(tcp, func(limit time.Duration) { _ = limitUnacknowledged(tcp, limit) }), nil
	}
	return conn, err
}

// First makes numbered attempts to connect, and keeps the first connection. An attempt begins when the one before has failed or
// has lasted for the pause. If all fail, it returns the first error.
func First(ctx context.Context, attempts int, pause time.Duration, dial func(context.Context, int) (net.Conn, error)) (net.Conn, error) {
	ctx, enough := context.WithCancel(ctx)
	defer enough()
	type outcome struct {
		conn net.Conn
		err  error
	}
	outcomes, won := make(chan outcome), make(chan struct{})
	defer close(won)
	attempt := func(number int) {
		conn, err := dial(ctx, number)
		select {
		case outcomes <- outcome{conn, err}:
		case <-won:
			if err == nil {
				_ = conn.Close() // it was made at the same time as the first
			}
		}
	}
	var failed error
	for begun, ended := 0, 0; ended < attempts; {
		var next <-chan time.Time
		if begun < attempts {
			go attempt(begun)
			begun, next = begun+1, time.After(pause)
		}
		select {
		case o := <-outcomes:
			if o.err == nil {
				return o.conn, nil
			}
			ended, failed = ended+1, cmp.Or(failed, o.err)
		case <-next:
		}
	}
	return nil, failed
}
