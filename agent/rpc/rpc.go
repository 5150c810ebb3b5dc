// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package rpc makes gRPC calls over a connection that is open already.
package rpc

import (
	"context"
	"errors"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// Over returns a client for one connection, which it closes with the client. It never opens another one, so that an
// answer comes from the process that accepted this connection. authority is sent as the name of the server.
func Over(conn net.Conn, authority string) (*grpc.ClientConn, error) {
	next := SingleUse(conn)
	return grpc.NewClient("passthrough:///"+authority,
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithUserAgent("holdfast"), grpc.WithDisableRetry(), grpc.WithDisableServiceConfig(),
		grpc.WithMaxHeaderListSize(foreign.MaxHeader),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return next() }))
}

// SingleUse returns a function that returns conn once, and then errors.
func SingleUse(conn net.Conn) func() (net.Conn, error) {
	given := make(chan net.Conn, 1)
	given <- conn
	return func() (net.Conn, error) {
		select {
		case conn := <-given:
			return conn, nil
		default:
			return nil, errors.New("the connection has ended")
		}
	}
}
