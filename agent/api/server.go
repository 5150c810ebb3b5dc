// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package api is the agent's HTTPS server: docs/contributing/witness-agent.md, "The API of the agent".
package api

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-logr/logr"

	"github.com/holdfast-dev/holdfast/agent/identity"
	"github.com/holdfast-dev/holdfast/agent/probe"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// View is the agent's view of the other hosts, and its way to ask their agents. Its methods are safe for concurrent
// use.
type View interface {
	// View returns the current view.
	View() wire.View
	// Await returns the view once its index differs from index, or when ctx ends.
	Await(ctx context.Context, index uint64) wire.View
	// Ping asks the agent of a host and returns the boot ID that it answers with. Without an answer in time the error
	// is context.DeadlineExceeded. A network error wraps the kernel's. Ping ends with ctx.
	Ping(ctx context.Context, node, address string) (bootID string, err error)
}

// Identity is the server's certificate, and the authorities of its callers' certificates. With an error it may still
// return the previous identity.
type Identity interface {
	Identity() (*identity.Identity, error)
}

const (
	// maxPolls bounds the requests that wait for a view. maxProbes bounds the probe requests that are handled at a
	// time.
	maxPolls  = 16
	maxProbes = 4
	// bodyTimeout bounds how long a caller may take to send a body.
	bodyTimeout = 2 * time.Second
	// shutdownGrace is how long open requests may go on after the server is told to stop.
	shutdownGrace = time.Second
)

// Server is the agent's HTTPS server. It answers the manager.
type Server struct {
	// Dial opens the connections of probes. It must not be changed after Serve is called.
	Dial probe.Dial

	view     View
	identity Identity
	log      logr.Logger
	refusals *refusalLog

	now        func() time.Time
	wait       time.Duration
	pollSlots  chan struct{}
	probeSlots chan struct{}
	actions    actions
}

// New returns a server that does nothing before Serve.
func New(view View, who Identity, log logr.Logger) *Server {
	return &Server{
		view: view, identity: who, Dial: (&net.Dialer{}).DialContext, log: log, now: time.Now, wait: wire.MaxWaitMillis * time.Millisecond,
		refusals:  &refusalLog{log: log, now: time.Now, counts: map[RefusalKind]uint64{}, logged: map[RefusalKind]time.Time{}},
		pollSlots: make(chan struct{}, maxPolls), probeSlots: make(chan struct{}, maxProbes),
		actions: actions{resetSlots: make(chan struct{}, maxResets), restartSlots: make(chan struct{}, 1), recycleSlots: make(chan struct{}, 1), counts: map[Action]uint64{}},
	}
}

// Serve answers requests on the listener until ctx ends, and closes the listener. It returns nil if it ended because of
// ctx.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	if _, err := s.currentIdentity(); err != nil {
		return err
	}
	protocols := &http.Protocols{}
	protocols.SetHTTP1(true)
	server := &http.Server{
		Handler: http.HandlerFunc(s.serve), BaseContext: func(net.Listener) context.Context { return ctx }, Protocols: protocols,
		ReadHeaderTimeout: handshakeTimeout, WriteTimeout: s.wait + 10*time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 16 << 10,
		ErrorLog: log.New(httpLog{s.log}, "", 0),
	}
	over := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(over)
		last, done := context.WithTimeout(context.WithoutCancel(ctx), shutdownGrace)
		defer done()
		if server.Shutdown(last) != nil {
			_ = server.Close()
		}
	})
	err := server.Serve(newTLSListener(ctx, l, s.tlsConfig, s.refusals.record))
	// The listener may notice the end of ctx before the function above has started.
	if ctx.Err() == nil && stop() { // Serve has failed
		_ = server.Close()
		return err
	}
	<-over
	return nil
}

// httpLog logs the errors of net/http.
type httpLog struct{ log logr.Logger }

func (l httpLog) Write(p []byte) (int, error) {
	l.log.Info("HTTP server error", "line", strings.TrimSpace(string(p)))
	return len(p), nil
}

// currentIdentity returns the current identity, or the previous one if the files cannot be read again.
func (s *Server) currentIdentity() (*identity.Identity, error) {
	own, err := s.identity.Identity()
	if own == nil {
		return nil, fmt.Errorf("the agent has no certificate: %w", err)
	}
	if err != nil {
		s.refusals.record(IdentityUnreadable, "", err.Error())
	}
	return own, nil
}

// tlsConfig returns the configuration for one connection, so that each connection uses the current certificate and
// authorities.
func (s *Server) tlsConfig() *tls.Config {
	config := &tls.Config{
		MinVersion: tls.VersionTLS13, Time: s.now,
		ClientAuth: tls.RequireAndVerifyClientCert,
		// A ticket would let a caller resume after the authorities have changed.
		SessionTicketsDisabled: true,
	}
	if own, err := s.currentIdentity(); err == nil { // without an identity, each handshake fails
		config.Certificates, config.ClientCAs = []tls.Certificate{*own.Certificate()}, own.Authorities()
	}
	return config
}

// caller is the kind of caller that a certificate's name stands for.
type caller string

const (
	managerCaller caller = "manager"
	agentCaller   caller = "witness"
)

func callerOf(name string) (caller, bool) {
	node, isWitness := strings.CutPrefix(name, wire.AgentName(""))
	switch {
	case name == wire.ManagerName:
		return managerCaller, true
	case isWitness && node != "":
		return agentCaller, true
	default:
		return "", false
	}
}

// verb is one request of the API, and the callers that may send it.
type verb struct {
	callers []caller
	handle  func(*Server, http.ResponseWriter, *http.Request) *refusal
}

// verbs are the API's requests, by path and method.
var verbs = map[string]map[string]verb{
	wire.PathView:     {http.MethodGet: {callers: []caller{managerCaller}, handle: (*Server).handleView}},
	wire.PathProbe:    {http.MethodPost: {callers: []caller{managerCaller}, handle: (*Server).handleProbe}},
	wire.PathReset:    {http.MethodPost: {callers: []caller{managerCaller}, handle: (*Server).handleReset}},
	wire.PathRecycle:  {http.MethodPost: {callers: []caller{managerCaller}, handle: (*Server).handleRecycle}},
	wire.PathRestart:  {http.MethodPost: {callers: []caller{managerCaller}, handle: (*Server).handleRestart}},
	wire.PathPowerOff: {http.MethodPost: {callers: []caller{managerCaller}, handle: (*Server).handlePowerOff}},
}

// refusal is the reason why a request is refused.
type refusal struct {
	kind   RefusalKind // empty: not the caller's fault, so it is not counted
	status int
	why    string
	header [2]string
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	name, no := s.name(r)
	if no == nil {
		no = s.handle(w, r, name)
	}
	if no == nil {
		return
	}
	why := foreign.Text(no.why)
	if no.kind != "" {
		s.refusals.record(no.kind, strings.TrimSpace(name+" "+r.RemoteAddr), why)
	}
	if no.header[0] != "" {
		w.Header().Set(no.header[0], no.header[1])
	}
	http.Error(w, why, no.status)
}

// name returns the name in the caller's certificate. It verifies the certificate for each request, since connections
// outlive certificates and authorities.
func (s *Server) name(r *http.Request) (string, *refusal) {
	own, err := s.currentIdentity()
	if err != nil {
		return "", &refusal{status: http.StatusServiceUnavailable, why: err.Error()}
	}
	name, err := own.Name(r.TLS.PeerCertificates, x509.ExtKeyUsageClientAuth, s.now())
	if err != nil {
		return "", &refusal{kind: UnknownCaller, status: http.StatusForbidden, why: err.Error(), header: [2]string{"Connection", "close"}}
	}
	return name, nil
}

func (s *Server) handle(w http.ResponseWriter, r *http.Request, name string) *refusal {
	who, known := callerOf(name)
	if !known {
		return &refusal{kind: UnknownCaller, status: http.StatusForbidden, why: fmt.Sprintf("the certificate's name %q is neither the manager's nor an agent's", name)}
	}
	methods, ok := verbs[r.URL.Path]
	if !ok {
		return &refusal{kind: NoSuchPath, status: http.StatusNotFound, why: "the API has the paths " + strings.Join([]string{wire.PathView, wire.PathProbe, wire.PathReset, wire.PathRecycle, wire.PathRestart, wire.PathPowerOff}, ", ")}
	}
	verb, ok := methods[r.Method]
	if !ok {
		var allowed []string
		for method := range methods {
			allowed = append(allowed, method)
		}
		allow := strings.Join(allowed, ", ")
		return &refusal{kind: NoSuchMethod, status: http.StatusMethodNotAllowed, why: r.URL.Path + " answers " + allow, header: [2]string{"Allow", allow}}
	}
	if !slices.Contains(verb.callers, who) {
		return &refusal{kind: Forbidden, status: http.StatusForbidden, why: fmt.Sprintf("%s may not %s %s", name, r.Method, r.URL.Path)}
	}
	return verb.handle(s, w, r)
}

func (s *Server) handleView(w http.ResponseWriter, r *http.Request) *refusal {
	index, wait, err := parseIndex(r.URL)
	if err != nil {
		return &refusal{kind: Malformed, status: http.StatusBadRequest, why: err.Error()}
	}
	if !wait {
		return s.reply(w, s.view.View())
	}
	leave, no := acquire(s.pollSlots, "requests are waiting for a view")
	if no != nil {
		return no
	}
	defer leave()
	ctx, done := context.WithTimeout(r.Context(), s.wait)
	defer done()
	view := s.view.Await(ctx, index)
	if r.Context().Err() != nil { // the caller has left, or the agent is stopping
		return &refusal{status: http.StatusServiceUnavailable, why: "the agent is stopping; ask another one"}
	}
	return s.reply(w, view)
}

// parseIndex reads the index of the view that the caller has. Without an index the caller does not wait.
func parseIndex(u *url.URL) (index uint64, wait bool, err error) {
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return 0, false, fmt.Errorf("the query is invalid: %w; it may have an index only", err)
	}
	for name, values := range query {
		if name != "index" || len(values) != 1 {
			return 0, false, fmt.Errorf("%s: it is given %d times; the query may have one index only", name, len(values))
		}
		if index, err = strconv.ParseUint(values[0], 10, 64); err != nil {
			return 0, false, fmt.Errorf("index: %q is not an unsigned 64-bit number; give that of the last view, or none", values[0])
		}
		wait = true
	}
	return index, wait, nil
}

// acquire takes a slot, or refuses the request if all are taken.
func acquire(slots chan struct{}, what string) (leave func(), no *refusal) {
	select {
	case slots <- struct{}{}:
		return func() { <-slots }, nil
	default:
		return nil, &refusal{
			kind: TooManyRequests, status: http.StatusTooManyRequests, why: fmt.Sprintf("%d %s already; retry when one is done", cap(slots), what),
			header: [2]string{"Retry-After", "1"},
		}
	}
}

func (s *Server) handleProbe(w http.ResponseWriter, r *http.Request) *refusal {
	leave, no := acquire(s.probeSlots, "probe requests are being answered")
	if no != nil {
		return no
	}
	defer leave()
	var request wire.ProbeRequest
	if no := decodeBody(w, r, &request); no != nil {
		return no
	}
	if err := checkAll(request.Questions); err != nil {
		return &refusal{kind: Malformed, status: http.StatusBadRequest, why: err.Error()}
	}
	self := s.view.View()
	return s.reply(w, wire.ProbeAnswer{Node: self.Node, BootID: self.BootID, Answers: s.probeAll(r.Context(), request.Questions)})
}

// decodeBody reads the request's body, within bodyTimeout and wire.MaxBodyBytes.
func decodeBody(w http.ResponseWriter, r *http.Request, into any) *refusal {
	controller := http.NewResponseController(w)
	if err := controller.SetReadDeadline(time.Now().Add(bodyTimeout)); err != nil {
		return &refusal{status: http.StatusInternalServerError, why: err.Error()}
	}
	err := decodeStrict(http.MaxBytesReader(w, r.Body, wire.MaxBodyBytes), into)
	var large *http.MaxBytesError
	switch {
	case errors.As(err, &large):
		return &refusal{kind: TooLarge, status: http.StatusRequestEntityTooLarge, why: fmt.Sprintf("the body is larger than %d bytes; send a smaller request", wire.MaxBodyBytes)}
	case err != nil:
		return &refusal{kind: Malformed, status: http.StatusBadRequest, why: err.Error()}
	}
	if err := controller.SetReadDeadline(time.Time{}); err != nil { // or this would look like a caller that left
		return &refusal{status: http.StatusInternalServerError, why: err.Error()}
	}
	return nil
}

func (s *Server) reply(w http.ResponseWriter, what any) *refusal {
	body, err := json.Marshal(what)
	if err != nil {
		return &refusal{status: http.StatusInternalServerError, why: err.Error()}
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(body) // an error means that the caller has left
	return nil
}
