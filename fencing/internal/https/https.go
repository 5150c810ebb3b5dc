// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package https connects drivers to devices that speak HTTP over TLS.
package https

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"

	"github.com/holdfast-dev/holdfast/fencing/internal/stagger"
	"github.com/holdfast-dev/holdfast/fencing/names"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// Client returns a client for one call of a driver. It uses no proxy and follows no redirect. The caller limits
// the body of each answer, and ends with CloseIdleConnections.
func Client(config *tls.Config) *http.Client {
	return &http.Client{
		Transport:     &http.Transport{TLSClientConfig: config, DialContext: dial, MaxConnsPerHost: 1, DisableCompression: true, MaxResponseHeaderBytes: foreign.MaxHeader},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// dial connects to the first of the host's addresses that answers.
func dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	addresses, err := names.Default.Addresses(ctx, host)
	if err != nil {
		return nil, err
	}
	return stagger.First(ctx, addresses, func(ctx context.Context, a string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(a, port))
	}, func(late net.Conn) { _ = late.Close() })
}
