// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package call is the manager's client for the agents' API, which is in package api. See docs/contributing/witness-agent.md, "The API
// of the agent".
package call

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/agent/identity"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// Identity is the caller's certificate, and the authorities of the agents' certificates: an [identity.Source] or
// [identity.Identity]. It returns the same pointer as long as nothing changed. After a change the client opens new
// connections. With an error it may still return the previous identity.
type Identity interface {
	Identity() (*identity.Identity, error)
}

// RefusedError is an agent's answer with an error status.
type RefusedError struct {
	Status int
	Why    string
	// RetryAfter is the pause that the agent requests, if any.
	RetryAfter time.Duration
}

// Error implements error.
func (r *RefusedError) Error() string {
	return fmt.Sprintf("refused: %d %s: %s", r.Status, http.StatusText(r.Status), r.Why)
}

// Is implements the interface of errors.Is. A refusal is [wire.ErrNothingDone] unless the agent tried and failed. It is
// [wire.ErrFailedPrecondition] if the status says so.
func (r *RefusedError) Is(target error) bool {
	return target == wire.ErrNothingDone && r.Status != http.StatusInternalServerError || target == wire.ErrFailedPrecondition && r.Status == http.StatusConflict
}

const (
	// connectTimeout bounds opening a connection, and the TLS handshake. An agent on the same network takes
	// milliseconds.
	connectTimeout = 3 * time.Second
	// timeoutMargin is added to the agent's own time limit.
	timeoutMargin = 3 * time.Second
	// answerBytes bounds an answer. The view of 5,000 hosts is smaller.
	answerBytes = 8 << 20
)

// Client asks the agent of one Node, at any address. It is safe for concurrent use.
type Client struct {
	// Dial opens connections. It must not be changed after the first request.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	node     string
	identity Identity
	now      func() time.Time
	http     *http.Client

	mu   sync.Mutex
	last *identity.Identity
}

// New returns a client for the agent of a Node. It accepts only that agent's certificate.
func New(node string, who Identity) *Client {
	c := &Client{Dial: (&net.Dialer{Timeout: connectTimeout}).DialContext, node: node, identity: who, now: time.Now}
	c.http = &http.Client{
		Transport: &http.Transport{
			DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
				return c.Dial(ctx, network, address)
			},
			TLSHandshakeTimeout: connectTimeout, TLSClientConfig: c.tlsConfig(),
			MaxIdleConnsPerHost: 4, IdleConnTimeout: 90 * time.Second, MaxResponseHeaderBytes: 16 << 10,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return c
}

// Close closes idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// View returns the current view of the agent at the address, which is an IP address with a port.
func (c *Client) View(ctx context.Context, address string) (wire.View, error) {
	return c.view(ctx, address, "", 0)
}

// Await returns the view once its index differs from index, or after wire.MaxWaitMillis.
func (c *Client) Await(ctx context.Context, address string, index uint64) (wire.View, error) {
	return c.view(ctx, address, "index="+strconv.FormatUint(index, 10), wire.MaxWaitMillis*time.Millisecond)
}

func (c *Client) view(ctx context.Context, address, query string, wait time.Duration) (wire.View, error) {
	ctx, done := context.WithTimeout(ctx, wait+timeoutMargin)
	defer done()
	var view wire.View
	if err := c.send(ctx, http.MethodGet, url.URL{Host: address, Path: wire.PathView, RawQuery: query}, nil, &view); err != nil {
		return wire.View{}, err
	}
	if err := c.checkSender(view.Node, view.BootID); err != nil {
		return wire.View{}, err
	}
	for _, h := range view.Hosts {
		if h.StateAge < 0 || h.HeardAge != nil && *h.HeardAge < 0 {
			return wire.View{}, fmt.Errorf("the agent of %s reports a negative age for %q", c.node, foreign.Text(h.Node))
		}
	}
	return view, nil
}

// Probe has the agent try questions. It returns one answer for each, in order.
func (c *Client) Probe(ctx context.Context, address string, questions []wire.Question) (wire.ProbeAnswer, error) {
	var answer wire.ProbeAnswer
	request := wire.ProbeRequest{Questions: questions}
	if err := c.post(ctx, url.URL{Host: address, Path: wire.PathProbe}, wire.ProbeTimeoutMillis*time.Millisecond, request, &answer); err != nil {
		return wire.ProbeAnswer{}, err
	}
	if err := errors.Join(c.checkSender(answer.Node, answer.BootID), c.checkAnswers(questions, answer.Answers)); err != nil {
		return wire.ProbeAnswer{}, err
	}
	return answer, nil
}

// Reset has the agent end connections to lost addresses, and restore others. It returns when that is done. After an
// error that is [wire.ErrNothingDone] the agent did nothing.
func (c *Client) Reset(ctx context.Context, address string, request wire.ResetRequest) (wire.ResetAnswer, error) {
	var answer wire.ResetAnswer
	err := c.post(ctx, url.URL{Host: address, Path: wire.PathReset}, wire.ResetTimeoutMillis*time.Millisecond, request, &answer)
	if err == nil {
		err = c.checkSender(answer.Node, answer.BootID)
	}
	if err != nil {
		return wire.ResetAnswer{}, err
	}
	return answer, nil
}

// Recycle has the agent start a round of connections to running pods, or end some connections of a round. After an
// error that is [wire.ErrNothingDone] it ended none.
func (c *Client) Recycle(ctx context.Context, address string, request wire.RecycleRequest) (wire.RecycleAnswer, error) {
	var answer wire.RecycleAnswer
	err := c.post(ctx, url.URL{Host: address, Path: wire.PathRecycle}, wire.RecycleTimeoutMillis*time.Millisecond, request, &answer)
	if err == nil {
		err = c.checkSender(answer.Node, answer.BootID)
	}
	if err == nil && (answer.Found < 0 || answer.Left < 0 || answer.Begun < 0 || answer.Begun > request.Most) {
		err = fmt.Errorf("the agent of %s was asked to end %d connections, and reports %d of %d ended, with %d left", c.node, request.Most, answer.Begun, answer.Found, answer.Left)
	}
	if err != nil {
		return wire.RecycleAnswer{}, err
	}
	return answer, nil
}

// Restart has the agent restart its kubelet. After an error that is [wire.ErrNothingDone] it did not; after any other
// error it may have.
func (c *Client) Restart(ctx context.Context, address string, request wire.RestartRequest) (wire.RestartAnswer, error) {
	var answer wire.RestartAnswer
	err := c.post(ctx, url.URL{Host: address, Path: wire.PathRestart}, wire.RestartTimeoutMillis*time.Millisecond, request, &answer)
	if err == nil {
		err = c.checkSender(answer.Node, answer.BootID)
	}
	if err == nil && answer.BootID != request.BootID {
		err = fmt.Errorf("the agent of %s restarted its kubelet in boot %q instead of boot %q", c.node, foreign.Text(answer.BootID), request.BootID)
	}
	if err != nil {
		return wire.RestartAnswer{}, err
	}
	answer.State, answer.By = wire.RestartState(foreign.Text(string(answer.State))), foreign.Text(answer.By)
	return answer, nil
}

// PowerOff has the agent shut its host down. After an error that is [wire.ErrNothingDone] it did not; after any other
// error it may have.
func (c *Client) PowerOff(ctx context.Context, address string, request wire.PowerOffRequest) error {
	var answer wire.PowerOffAnswer
	err := c.post(ctx, url.URL{Host: address, Path: wire.PathPowerOff}, wire.PowerOffTimeoutMillis*time.Millisecond, request, &answer)
	if err != nil {
		return err
	}
	return c.checkSender(answer.Node, answer.BootID)
}

// post sends a request for which the agent allows itself the timeout.
func (c *Client) post(ctx context.Context, to url.URL, timeout time.Duration, request, into any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	ctx, done := context.WithTimeout(ctx, timeout+timeoutMargin)
	defer done()
	return c.send(ctx, http.MethodPost, to, body, into)
}

// checkAnswers returns an error if the answers do not fit the questions.
func (c *Client) checkAnswers(questions []wire.Question, answers []wire.Answer) error {
	if len(answers) != len(questions) {
		return fmt.Errorf("the agent of %s gives %d answers to %d questions", c.node, len(answers), len(questions))
	}
	for n, a := range answers {
		if a.Name != questions[n].Name {
			return fmt.Errorf("the agent of %s answers %q where %q was asked", c.node, foreign.Text(a.Name), questions[n].Name)
		}
		if a.Age < 0 {
			return fmt.Errorf("the agent of %s reports a negative age for its answer to %q", c.node, a.Name)
		}
	}
	return nil
}

// checkSender refuses an answer that names another Node than the agent's certificate. The TLS connection has verified
// the certificate.
func (c *Client) checkSender(node, boot string) error {
	if node != c.node {
		return fmt.Errorf("the agent of %s answers in the name of %q", c.node, foreign.Text(node))
	}
	if boot == "" {
		return fmt.Errorf("the agent of %s does not say in which boot it answers", c.node)
	}
	return nil
}

// send sends one request. It uses an open connection again only while the agent's certificate is still valid.
func (c *Client) send(ctx context.Context, method string, to url.URL, body []byte, into any) error {
	if err := c.refreshIdentity(); err != nil {
		return err
	}
	to.Scheme = "https"
	request, err := http.NewRequestWithContext(ctx, method, to.String(), bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("User-Agent", "holdfast-manager")
	if deadline, has := ctx.Deadline(); has {
		request.Header.Set(wire.HeaderWaitMillis, strconv.FormatInt(time.Until(deadline).Milliseconds(), 10))
	}
	response, err := c.http.Do(request)
	if err != nil {
		return fmt.Errorf("ask the agent of %s: %w", c.node, foreign.Error(err))
	}
	defer response.Body.Close()
	if err := c.verify(*response.TLS); err != nil {
		c.Close()
		return fmt.Errorf("ask the agent of %s: %w", c.node, err)
	}
	text, err := foreign.ReadJSON(response.Body, answerBytes)
	switch {
	case err != nil:
		return fmt.Errorf("read the answer of the agent of %s: %w", c.node, foreign.Error(err))
	case response.StatusCode != http.StatusOK:
		seconds, _ := strconv.Atoi(response.Header.Get("Retry-After")) // the header is optional
		why := foreign.Text(string(text))
		return fmt.Errorf("ask the agent of %s: %w", c.node, &RefusedError{Status: response.StatusCode, Why: why, RetryAfter: time.Duration(seconds) * time.Second})
	}
	if err := json.Unmarshal(text, into); err != nil { // fields of a newer agent are ignored
		return fmt.Errorf("read the answer of the agent of %s: %w", c.node, foreign.Error(err))
	}
	return nil
}

// refreshIdentity closes idle connections after the caller's identity has changed.
func (c *Client) refreshIdentity() error {
	own, err := c.identity.Identity()
	if own == nil {
		return fmt.Errorf("the manager has no certificate for the agents: %w", err)
	}
	c.mu.Lock()
	changed := c.last != own
	c.last = own
	c.mu.Unlock()
	if changed {
		c.Close()
	}
	return nil
}

func (c *Client) tlsConfig() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Time: c.now,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			own, err := c.identity.Identity()
			if own == nil {
				return nil, err
			}
			return own.Certificate(), nil
		},
		// crypto/tls verifies only DNS names and addresses, and agents are named by a URI. VerifyConnection is called
		// for every connection. It does the same checks with the current authorities, and compares the URI.
		InsecureSkipVerify: true, //nolint:gosec // see above
		VerifyConnection:   c.verify,
	}
}

func (c *Client) verify(state tls.ConnectionState) error {
	own, err := c.identity.Identity()
	if own == nil {
		return err
	}
	name, err := own.Name(state.PeerCertificates, x509.ExtKeyUsageServerAuth, c.now())
	switch {
	case err != nil:
		return fmt.Errorf("its certificate: %w", err)
	case name != wire.AgentName(c.node):
		return fmt.Errorf("its certificate is that of %q, and not of %q", name, wire.AgentName(c.node))
	default:
		return nil
	}
}
