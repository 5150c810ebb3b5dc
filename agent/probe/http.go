// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/net/http/httpguts"

	"github.com/holdfast-dev/holdfast/agent/rpc"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

func newHTTPRequest(q wire.Question) (*http.Request, error) {
	scheme, path := "http", *q.HTTP
	if q.TLS {
		scheme = "https"
	}
	if path == "" {
		path = "/"
	}
	if path[0] != '/' { // otherwise it could name another host
		return nil, fmt.Errorf("http: the path %q does not begin with /", path)
	}
	request, err := http.NewRequest(http.MethodGet, scheme+"://"+net.JoinHostPort(q.Address, strconv.Itoa(int(q.Port)))+path, nil)
	if err != nil {
		return nil, fmt.Errorf("http: %q is not a valid URL path: %w", path, err)
	}
	request.Header.Set("User-Agent", "holdfast-probe")
	given := http.Header{}
	for line := range strings.Lines(q.Headers) {
		name, value, found := strings.Cut(strings.TrimSuffix(line, "\n"), ":")
		if !found || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			return nil, errors.New(`headers: each line must have the form "Name: value"`)
		}
		given.Add(name, strings.TrimSpace(value))
	}
	maps.Copy(request.Header, given)
	request.Host = cmp.Or(given.Get("Host"), request.Host) // the connection is open already, so this names no other server
	return request, nil
}

// credentialsOf returns the values of the question's headers that a server must not repeat into a status or a log.
func credentialsOf(q wire.Question) (values []string) {
	for line := range strings.Lines(q.Headers) {
		name, value, _ := strings.Cut(line, ":")
		if words := strings.Fields(value); len(words) > 0 && secretHeader.MatchString(name) {
			values = append(values, strings.TrimSpace(value), words[len(words)-1]) // also without a scheme such as Bearer
		}
	}
	return values
}

var secretHeader = regexp.MustCompile(`(?i)auth|cookie|key|password|secret|token`)

func checkHTTP(request *http.Request, conn net.Conn) (wire.ServerAnswer, error) {
	next := rpc.SingleUse(conn)
	dial := func(context.Context, string, string) (net.Conn, error) {
		open, err := next()
		if err != nil {
			return nil, err
		}
		if request.URL.Scheme != "https" {
			return newRequestFirst(open), nil
		}
		secure := tls.Client(open, tlsConfig(open))
		if err := secure.HandshakeContext(request.Context()); err != nil {
			return nil, err
		}
		return newRequestFirst(secure), nil
	}
	transport := &http.Transport{
		DialContext:            dial,
		DialTLSContext:         dial,
		DisableKeepAlives:      true, // each probe opens a new connection, as a new client would
		MaxResponseHeaderBytes: foreign.MaxHeader,
	}
	client := &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	response, err := client.Do(request)
	if err != nil {
		return wire.ServerAnswer{}, err
	}
	defer response.Body.Close()
	// The body is read, so that the application sees no broken connection.
	_, _ = io.Copy(io.Discard, io.LimitReader(response.Body, maxMessage))
	said := wire.ServerAnswer{State: wire.ServerAnswers, Code: strconv.Itoa(response.StatusCode)}
	if response.StatusCode < 200 || response.StatusCode >= 400 {
		return said, fmt.Errorf("status %d", response.StatusCode)
	}
	return said, nil
}

// requestFirst is a connection that reads nothing until it has begun to write. A health check that is a script behind
// xinetd or socat answers without waiting for the request, and net/http fails if it sees that answer first.
type requestFirst struct {
	net.Conn
	mayRead chan struct{}
	allow   func()
}

func newRequestFirst(conn net.Conn) requestFirst {
	mayRead := make(chan struct{})
	return requestFirst{conn, mayRead, sync.OnceFunc(func() { close(mayRead) })}
}

func (c requestFirst) Read(p []byte) (int, error) {
	<-c.mayRead
	return c.Conn.Read(p)
}

func (c requestFirst) Write(p []byte) (int, error) {
	c.allow()
	return c.Conn.Write(p)
}

func (c requestFirst) Close() error {
	c.allow()
	return c.Conn.Close()
}
