// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package facts

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"syscall"

	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// reply is the result of one check.
type reply int

const (
	// unclear: the result is none of the others.
	unclear reply = iota
	// answered: the checked service answered.
	answered
	// refused: the kernel refused the connection.
	refused
	// silent: no answer came in time.
	silent
)

// httpTarget is a service that is checked over HTTP.
type httpTarget struct {
	url    string
	client *http.Client
}

// Use of connections. The checks of thousands of agents would cost the API server many TLS handshakes, so those
// connections are kept. A dead one is given up after the first silence.
const (
	withoutKeepAlive = true
	withKeepAlive    = false
)

func newHTTPTarget(url string, tlsConfig *tls.Config, disableKeepAlives bool) httpTarget {
	return httpTarget{url: url, client: &http.Client{
		Transport: &http.Transport{
			// HTTP/1.1 only: a request that is given up closes its connection, so the next request uses a new one.
			TLSClientConfig: tlsConfig, ForceAttemptHTTP2: false, DisableKeepAlives: disableKeepAlives, MaxIdleConnsPerHost: 1,
			MaxResponseHeaderBytes: foreign.MaxHeader,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// ask sends a GET request. Any HTTP answer counts as answered, even an error status: the server is alive.
func (w httpTarget) ask(ctx context.Context) reply {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, w.url, nil)
	if err != nil {
		return unclear
	}
	resp, err := w.client.Do(req)
	if err != nil {
		return replyOfError(ctx, err)
	}
	defer resp.Body.Close()
	// The body must be read before the connection can be used again. Health checks are short.
	_, _ = io.Copy(io.Discard, io.LimitReader(resp.Body, 64<<10))
	return answered
}

func (w httpTarget) close() { w.client.CloseIdleConnections() }

// replyOfError tells a refusal from silence. A missing route counts as silence, since it says nothing about the other
// host.
func replyOfError(ctx context.Context, err error) reply {
	var timeout net.Error
	switch {
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.ENOENT):
		return refused
	case ctx.Err() != nil,
		errors.As(err, &timeout) && timeout.Timeout(),
		errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH), errors.Is(err, syscall.EAGAIN):
		return silent
	default:
		return unclear
	}
}
