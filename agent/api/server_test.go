// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package api

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-logr/logr/funcr"

	"github.com/holdfast-dev/holdfast/agent/authority"
	"github.com/holdfast-dev/holdfast/agent/gossip"
	"github.com/holdfast-dev/holdfast/agent/identity"
	"github.com/holdfast-dev/holdfast/agent/wire"
)

// gossip.Member must implement View.
var _ View = (*gossip.Member)(nil)

// fakeView is the view of a test's agent.
type fakeView struct {
	mu      sync.Mutex
	view    wire.View
	changed chan struct{}
	entered chan struct{} // receives a value for each call of Await
	ended   chan error    // receives a value for each call of Await that ends
	ping    func(ctx context.Context, node, address string) (string, error)
}

func newFakeView() *fakeView {
	return &fakeView{
		view:    wire.View{Node: "a", BootID: "boot-a", Index: 7, Hosts: []wire.Host{{Facts: wire.Facts{Node: "a", BootID: "boot-a"}, State: wire.StateAlive}}},
		changed: make(chan struct{}), entered: make(chan struct{}, 100), ended: make(chan error, 100),
	}
}

func (s *fakeView) View() wire.View {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.view
}

func (s *fakeView) Await(ctx context.Context, index uint64) wire.View {
	s.entered <- struct{}{}
	for {
		s.mu.Lock()
		view, changed := s.view, s.changed
		s.mu.Unlock()
		if view.Index != index {
			s.ended <- nil
			return view
		}
		select {
		case <-changed:
		case <-ctx.Done():
			s.ended <- ctx.Err()
			return view
		}
	}
}

func (s *fakeView) change() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.view.Index++
	close(s.changed)
	s.changed = make(chan struct{})
}

func (s *fakeView) Ping(ctx context.Context, node, address string) (string, error) {
	return s.ping(ctx, node, address)
}

// testServer is a server on loopback, with identity files that the test writes.
type testServer struct {
	*testing.T
	server  *Server
	view    *fakeView
	ca      *authority.Authority
	files   identity.Files
	address string
	refused chan string // log lines of refusals
	dialled atomic.Int32
	stop    func() error
}

func newTestServer(t *testing.T, change func(*Server)) *testServer {
	t.Helper()
	dir := t.TempDir()
	r := &testServer{
		T: t, view: newFakeView(), ca: newAuthority(t), refused: make(chan string, 1000),
		files: identity.Files{Certificate: filepath.Join(dir, "tls.crt"), Key: filepath.Join(dir, "tls.key"), Authorities: filepath.Join(dir, "ca.crt")},
	}
	r.write(r.ca, r.ca)
	who, err := identity.Open(r.files)
	if err != nil {
		t.Fatal(err)
	}
	r.server = New(r.view, who, funcr.New(func(_, args string) { r.refused <- args }, funcr.Options{}))
	at := time.Now()
	r.server.refusals.now = func() time.Time { at = at.Add(logEvery); return at } // each refusal is logged
	dial := r.server.Dial
	r.server.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		r.dialled.Add(1)
		return dial(ctx, network, address)
	}
	if change != nil {
		change(r.server)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r.address = l.Addr().String()
	ctx, stop := context.WithCancel(context.Background())
	over := make(chan error, 1)
	go func() { over <- r.server.Serve(ctx, l) }()
	r.stop = sync.OnceValue(func() error { stop(); return <-over })
	t.Cleanup(func() {
		if err := r.stop(); err != nil {
			t.Errorf("Serve: %v", err)
		}
	})
	return r
}

func newAuthority(t *testing.T) *authority.Authority {
	t.Helper()
	a, err := authority.New(time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// write issues a new server certificate from one authority, and sets the authority of the callers.
func (r *testServer) write(own, callers *authority.Authority) {
	r.Helper()
	certificate, key, err := own.IssueKeyPair(wire.AgentName("a"), time.Now())
	if err != nil {
		r.Fatal(err)
	}
	authorities, _, err := callers.PEM()
	if err != nil {
		r.Fatal(err)
	}
	for path, text := range map[string][]byte{r.files.Certificate: certificate, r.files.Key: key, r.files.Authorities: authorities} {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			r.Fatal(err)
		}
	}
}

// caller returns a client with a certificate of that name, or without a certificate if a is nil.
func (r *testServer) caller(a *authority.Authority, name string, at time.Time) *http.Client {
	r.Helper()
	config := &tls.Config{InsecureSkipVerify: true} // the tests of package call cover the verification
	if a != nil {
		certificate, key, err := a.IssueKeyPair(name, at)
		if err != nil {
			r.Fatal(err)
		}
		pair, err := tls.X509KeyPair(certificate, key)
		if err != nil {
			r.Fatal(err)
		}
		// The certificate is also sent if the server asks for another authority.
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	transport := &http.Transport{TLSClientConfig: config, MaxIdleConnsPerHost: 100}
	r.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

func (r *testServer) manager() *http.Client { return r.caller(r.ca, wire.ManagerName, time.Now()) }

// httpResponse is an answer of the server.
type httpResponse struct {
	status int
	header http.Header
	body   string
}

func (r *testServer) do(ctx context.Context, c *http.Client, method, path, body string) (httpResponse, error) {
	r.Helper()
	request, err := http.NewRequestWithContext(ctx, method, "https://"+r.address+path, strings.NewReader(body))
	if err != nil {
		return httpResponse{}, err
	}
	response, err := c.Do(request)
	if err != nil {
		return httpResponse{}, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return httpResponse{response.StatusCode, response.Header, string(text)}, err
}

func (r *testServer) must(c *http.Client, method, path, body string, status int) httpResponse {
	r.Helper()
	got, err := r.do(r.Context(), c, method, path, body)
	if err != nil {
		r.Fatal(err)
	}
	if got.status != status {
		r.Fatalf("%s %s: %d %s, want %d", method, path, got.status, got.body, status)
	}
	return got
}

// wantRefusal waits for the next logged refusal, and checks that it is the only one and of that kind.
func (r *testServer) wantRefusal(kind RefusalKind) {
	r.Helper()
	line := <-r.refused
	if !strings.Contains(line, `"kind"="`+string(kind)+`"`) {
		r.Errorf("logged %s, want %s", line, kind)
	}
	total := uint64(0)
	for _, n := range r.server.RefusalCounts() {
		total += n
	}
	if r.server.RefusalCounts()[kind] != 1 || total != 1 {
		r.Errorf("counted %v, want one %s", r.server.RefusalCounts(), kind)
	}
}

func TestServerRefusesBadClientCertificate(t *testing.T) {
	long := time.Now().Add(-authority.CertificateLifetime - time.Hour)
	for name, who := range map[string]func(*testServer) *http.Client{
		"no certificate":    func(r *testServer) *http.Client { return r.caller(nil, "", time.Time{}) },
		"another authority": func(r *testServer) *http.Client { return r.caller(newAuthority(t), wire.ManagerName, time.Now()) },
		"expired":           func(r *testServer) *http.Client { return r.caller(r.ca, wire.ManagerName, long) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newTestServer(t, nil)
			if got, err := r.do(t.Context(), who(r), http.MethodGet, wire.PathView, ""); err == nil {
				t.Errorf("answered %d %s", got.status, got.body)
			}
			r.wantRefusal(Handshake)
			r.must(r.manager(), http.MethodGet, wire.PathView, "", http.StatusOK)
		})
	}
}

func TestServerRefusesTLS12(t *testing.T) {
	r := newTestServer(t, nil)
	c := r.manager()
	c.Transport.(*http.Transport).TLSClientConfig.MaxVersion = tls.VersionTLS12
	if got, err := r.do(t.Context(), c, http.MethodGet, wire.PathView, ""); err == nil {
		t.Errorf("answered %d %s", got.status, got.body)
	}
	r.wantRefusal(Handshake)
}

func TestServerAuthorization(t *testing.T) {
	probe := `{"questions":[{"name":"x","address":"192.0.2.1","port":1}]}`
	for _, test := range []struct {
		name, caller, method, path, body string
		want                             int
		kind                             RefusalKind
	}{
		{"view for the manager", wire.ManagerName, http.MethodGet, wire.PathView, "", http.StatusOK, ""},
		{"probe for the manager", wire.ManagerName, http.MethodPost, wire.PathProbe, probe, http.StatusOK, ""},
		{"view for an agent", wire.AgentName("b"), http.MethodGet, wire.PathView, "", http.StatusForbidden, Forbidden},
		{"probe for an agent", wire.AgentName("b"), http.MethodPost, wire.PathProbe, probe, http.StatusForbidden, Forbidden},
		{"probe for the agent itself", wire.AgentName("a"), http.MethodPost, wire.PathProbe, probe, http.StatusForbidden, Forbidden},
		{"a name with the manager's as prefix", wire.ManagerName + "s", http.MethodGet, wire.PathView, "", http.StatusForbidden, UnknownCaller},
		{"an agent's name without a node", wire.AgentName(""), http.MethodGet, wire.PathView, "", http.StatusForbidden, UnknownCaller},
		{"a foreign name", "spiffe://cluster/manager", http.MethodGet, wire.PathView, "", http.StatusForbidden, UnknownCaller},
		{"a foreign name, unknown path", "spiffe://cluster/manager", http.MethodGet, "/", "", http.StatusForbidden, UnknownCaller},
		{"no such path", wire.ManagerName, http.MethodGet, "/v1/views", "", http.StatusNotFound, NoSuchPath},
		{"a path that is not clean", wire.ManagerName, http.MethodGet, "/v1//view", "", http.StatusNotFound, NoSuchPath},
		{"the root", wire.ManagerName, http.MethodGet, "/", "", http.StatusNotFound, NoSuchPath},
		{"no such path, for an agent", wire.AgentName("b"), http.MethodGet, "/metrics", "", http.StatusNotFound, NoSuchPath},
		{"POST of a view", wire.ManagerName, http.MethodPost, wire.PathView, "", http.StatusMethodNotAllowed, NoSuchMethod},
		{"GET of a probe", wire.ManagerName, http.MethodGet, wire.PathProbe, "", http.StatusMethodNotAllowed, NoSuchMethod},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := newTestServer(t, func(s *Server) {
				s.Dial = func(context.Context, string, string) (net.Conn, error) {
					if test.kind != "" {
						t.Error("a question was asked")
					}
					return nil, syscall.ECONNREFUSED
				}
			})
			got := r.must(r.caller(r.ca, test.caller, time.Now()), test.method, test.path, test.body, test.want)
			if test.want == http.StatusMethodNotAllowed && got.header.Get("Allow") == "" {
				t.Error("the answer has no Allow header")
			}
			if test.kind != "" {
				r.wantRefusal(test.kind)
			} else if n := len(r.server.RefusalCounts()); n != 0 {
				t.Errorf("counted %v", r.server.RefusalCounts())
			}
		})
	}
}

func TestViewWaitsForNextIndex(t *testing.T) {
	r := newTestServer(t, nil)
	c := r.manager()
	index := func(got httpResponse) uint64 {
		t.Helper()
		var v wire.View
		if err := json.Unmarshal([]byte(got.body), &v); err != nil || v.Node != "a" || len(v.Hosts) != 1 {
			t.Fatalf("%s: %v", got.body, err)
		}
		return v.Index
	}
	if got := index(r.must(c, http.MethodGet, wire.PathView, "", http.StatusOK)); got != 7 {
		t.Errorf("index %d", got)
	}
	if got := index(r.must(c, http.MethodGet, wire.PathView+"?index=6", "", http.StatusOK)); got != 7 {
		t.Errorf("with an old index: %d", got)
	}
	<-r.view.entered
	answers := make(chan httpResponse)
	go func() {
		got, err := r.do(t.Context(), c, http.MethodGet, wire.PathView+"?index=7", "")
		if err != nil {
			t.Error(err)
		}
		answers <- got
	}()
	<-r.view.entered
	select {
	case got := <-answers:
		t.Fatalf("answered before anything changed: %s", got.body)
	default:
	}
	r.view.change()
	if got := index(<-answers); got != 8 {
		t.Errorf("index %d after the change", got)
	}
}

func TestViewUnchangedAfterWaitTimeout(t *testing.T) {
	r := newTestServer(t, func(s *Server) { s.wait = time.Millisecond })
	got := r.must(r.manager(), http.MethodGet, wire.PathView+"?index=7", "", http.StatusOK)
	if !strings.Contains(got.body, `"index":7`) {
		t.Errorf("got %s", got.body)
	}
	if err := <-r.view.ended; !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the wait ended with %v", err)
	}
}

// waitForFreeSlots waits until all slots are free.
func waitForFreeSlots(slots chan struct{}) {
	for range cap(slots) {
		slots <- struct{}{}
	}
	for range cap(slots) {
		<-slots
	}
}

func TestViewWaitEndsWhenCallerLeaves(t *testing.T) {
	// Without a buffer, the handler waits until the caller is gone. A TLS client that is still closing could read its reply.
	r := newTestServer(t, func(s *Server) { s.view.(*fakeView).ended = make(chan error) })
	ctx, leave := context.WithCancel(t.Context())
	gone := make(chan error)
	go func() {
		_, err := r.do(ctx, r.manager(), http.MethodGet, wire.PathView+"?index=7", "")
		gone <- err
	}()
	<-r.view.entered
	leave()
	if err := <-gone; err == nil {
		t.Error("a caller that had left got an answer")
	}
	if err := <-r.view.ended; !errors.Is(err, context.Canceled) {
		t.Errorf("the wait ended with %v", err)
	}
	waitForFreeSlots(r.server.pollSlots)
}

func TestViewWaitEndsAtShutdown(t *testing.T) {
	r := newTestServer(t, nil)
	answers := make(chan httpResponse, 1)
	go func() {
		got, err := r.do(context.WithoutCancel(t.Context()), r.manager(), http.MethodGet, wire.PathView+"?index=7", "")
		if err != nil {
			t.Error(err)
		}
		answers <- got
	}()
	<-r.view.entered
	if err := r.stop(); err != nil {
		t.Error(err)
	}
	if got := <-answers; got.status != http.StatusServiceUnavailable {
		t.Errorf("%d %s", got.status, got.body)
	}
	if len(r.server.pollSlots) != 0 {
		t.Error("a request still holds a slot")
	}
}

func TestViewLimitsWaitingRequests(t *testing.T) {
	r := newTestServer(t, nil)
	c := r.manager()
	answers := make(chan httpResponse, maxPolls)
	for range maxPolls {
		go func() {
			got, err := r.do(t.Context(), c, http.MethodGet, wire.PathView+"?index=7", "")
			if err != nil {
				t.Error(err)
			}
			answers <- got
		}()
		<-r.view.entered
	}
	if got := r.must(c, http.MethodGet, wire.PathView+"?index=7", "", http.StatusTooManyRequests); got.header.Get("Retry-After") == "" {
		t.Error("the answer has no Retry-After")
	}
	r.wantRefusal(TooManyRequests)
	r.must(c, http.MethodGet, wire.PathView, "", http.StatusOK) // a request that does not wait takes no slot
	r.view.change()
	for range maxPolls {
		if got := <-answers; got.status != http.StatusOK {
			t.Errorf("%d %s", got.status, got.body)
		}
	}
}

func TestViewRefusesMalformedQuery(t *testing.T) {
	for query, says := range map[string]string{
		"index=": "index:", "index=x": "index:", "index=-1": "index:", "index=18446744073709551616": "index:",
		"index=1&index=2": "index:", "indx=1": "indx:", "index=%zz": "query", "a;b": "query",
	} {
		t.Run(query, func(t *testing.T) {
			r := newTestServer(t, nil)
			got := r.must(r.manager(), http.MethodGet, wire.PathView+"?"+query, "", http.StatusBadRequest)
			if !strings.Contains(got.body, says) {
				t.Errorf("%q does not name %q", got.body, says)
			}
			r.wantRefusal(Malformed)
		})
	}
}

func TestServerReloadsCertificate(t *testing.T) {
	r := newTestServer(t, nil)
	shown := func(c *http.Client) string {
		t.Helper()
		response, err := c.Get("https://" + r.address + wire.PathView)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		_, _ = io.Copy(io.Discard, response.Body)
		if response.StatusCode != http.StatusOK {
			t.Fatal(response.Status)
		}
		return response.TLS.PeerCertificates[0].SerialNumber.String()
	}
	old := r.manager()
	first := shown(old)
	r.write(r.ca, r.ca)
	if got := shown(old); got != first {
		t.Error("the open connection was closed")
	}
	second := shown(r.manager())
	if second == first {
		t.Error("a new connection has the old certificate")
	}

	if err := os.Remove(r.files.Key); err != nil {
		t.Fatal(err)
	}
	if got := shown(r.manager()); got != second {
		t.Error("without the key file it does not use the previous certificate")
	}
	if line := <-r.refused; !strings.Contains(line, string(IdentityUnreadable)) || !strings.Contains(line, r.files.Key) {
		t.Errorf("logged %s", line)
	}

	next := newAuthority(t)
	r.write(next, next)
	// This applies to the open connection too, since its authority is no longer valid.
	r.must(old, http.MethodGet, wire.PathView, "", http.StatusForbidden)
	if _, err := r.do(t.Context(), r.manager(), http.MethodGet, wire.PathView, ""); err == nil {
		t.Error("the old authority is still accepted")
	}
	third := shown(r.caller(next, wire.ManagerName, time.Now()))
	if third == second {
		t.Error("a new connection has the old certificate")
	}
}

func TestServerRefusesExpiredCertificateOnOpenConnection(t *testing.T) {
	var late atomic.Bool
	r := newTestServer(t, func(s *Server) {
		s.now = func() time.Time {
			if late.Load() {
				return time.Now().Add(authority.CertificateLifetime + time.Hour)
			}
			return time.Now()
		}
	})
	c := r.manager()
	r.must(c, http.MethodGet, wire.PathView, "", http.StatusOK)
	late.Store(true)
	r.must(c, http.MethodGet, wire.PathView, "", http.StatusForbidden)
	r.wantRefusal(UnknownCaller)
}

func TestRefusalLogOncePerMinuteAndKind(t *testing.T) {
	var log []string
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	r := &refusalLog{
		log: funcr.New(func(_, args string) { log = append(log, args) }, funcr.Options{}), now: func() time.Time { return at },
		counts: map[RefusalKind]uint64{}, logged: map[RefusalKind]time.Time{},
	}
	for range 5 {
		r.record(TooManyRequests, "10.0.0.1", "too many")
	}
	r.record(UnknownCaller, "10.0.0.1", "unknown")
	at = at.Add(logEvery - 1)
	r.record(TooManyRequests, "10.0.0.1", "too many")
	if len(log) != 2 || !strings.Contains(log[0], "10.0.0.1") || !strings.Contains(log[0], "too many") {
		t.Errorf("logged %q", log)
	}
	at = at.Add(1)
	r.record(TooManyRequests, "10.0.0.1", "too many")
	if len(log) != 3 || !strings.Contains(log[2], `"countOfThisKind"=7`) {
		t.Errorf("logged %q", log)
	}
	if r.counts[TooManyRequests] != 7 || r.counts[UnknownCaller] != 1 {
		t.Errorf("counted %v", r.counts)
	}
}

func TestServeFailsWithoutCertificate(t *testing.T) {
	s := New(newFakeView(), &identity.Source{}, funcr.New(func(string, string) {}, funcr.Options{}))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if err := s.Serve(t.Context(), l); err == nil {
		t.Error("Serve succeeds without a certificate")
	}
}

func questions(t *testing.T, q ...wire.Question) string {
	t.Helper()
	b := &bytes.Buffer{}
	if err := json.NewEncoder(b).Encode(wire.ProbeRequest{Questions: q}); err != nil {
		t.Fatal(err)
	}
	return b.String()
}
