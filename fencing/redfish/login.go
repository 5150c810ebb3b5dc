// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package redfish

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/holdfast-dev/holdfast/fencing"
)

// sessions is where a client logs in.
const sessions = "/redfish/v1/SessionService/Sessions"

// scheme is how a call authenticates. A device without Basic authentication answers as it does to a wrong password, and
// each wrong password counts towards the lockout of the account. So only a call that knows nothing tries both schemes.
type scheme uint8

const (
	basicThenSession scheme = iota
	basicOnly
	sessionOnly
)

// errNoSession means that a login has failed for another cause than the credentials.
var errNoSession = errors.New("it opens no session")

// getAuthenticated sends a GET by the call's scheme. An error for refused credentials wraps fencing.ErrLoginRejected.
func (c *connection) getAuthenticated(ctx context.Context, path string) (answer, error) {
	if c.refusal == nil && c.scheme == sessionOnly && c.token == "" {
		if _, c.refusal = c.login(ctx); errors.Is(c.refusal, errNoSession) {
			c.scheme, c.refusal = basicThenSession, nil
		}
	}
	if c.refusal != nil {
		return answer{}, c.refusal
	}
	a, err := c.send(ctx, http.MethodGet, path, nil)
	if err != nil || a.status != http.StatusUnauthorized {
		return a, err
	}
	c.refusal = c.denied(a)
	if c.scheme == basicThenSession {
		c.scheme = sessionOnly
		if status, err := c.login(ctx); !lacksSessions(status) {
			c.refusal = err
		}
	}
	return c.getAuthenticated(ctx, path) // with a refusal, or with a session that is not opened again
}

// lacksSessions reports whether the status of a login means that the device has no sessions, as iDRAC 8 does with 405.
func lacksSessions(status int) bool {
	return status == http.StatusNotFound || status == http.StatusMethodNotAllowed || status == http.StatusNotImplemented
}

// login begins a session. It is called only for a device that has answered Basic authentication with 401, so a login
// that is answered with 400 confirms that refusal.
func (c *connection) login(ctx context.Context) (status int, err error) {
	a, err := c.send(ctx, http.MethodPost, sessions, map[string]string{"UserName": c.credentials.Username, "Password": c.credentials.Password})
	switch {
	case err != nil:
		return 0, err
	case a.status == http.StatusUnauthorized || a.status == http.StatusForbidden || a.status == http.StatusBadRequest:
		return a.status, c.denied(a)
	case a.status/100 != 2 || a.header.Get("X-Auth-Token") == "":
		return a.status, fmt.Errorf("%w: it answers %s to the login", errNoSession, c.reason(a))
	}
	c.token = a.header.Get("X-Auth-Token")
	if at, err := url.Parse(a.header.Get("Location")); err == nil {
		c.session = at.Path // some devices send a whole URL
	}
	return a.status, nil
}

func (c *connection) denied(a answer) error {
	return fmt.Errorf("%w: correct them: it answers %s", fencing.ErrLoginRejected, c.reason(a))
}
