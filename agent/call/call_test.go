// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package call_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr"

	"github.com/holdfast-dev/holdfast/agent/api"
	"github.com/holdfast-dev/holdfast/agent/authority"
	"github.com/holdfast-dev/holdfast/agent/call"
	"github.com/holdfast-dev/holdfast/agent/identity"
	"github.com/holdfast-dev/holdfast/agent/wire"
)

func newAuthority(t *testing.T) *authority.Authority {
	t.Helper()
	a, err := authority.New(time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// newIdentity returns an identity from one authority that accepts certificates of another.
func newIdentity(t *testing.T, own, others *authority.Authority, name string, at time.Time) *identity.Identity {
	t.Helper()
	certificate, key, err := own.IssueKeyPair(name, at)
	if err != nil {
		t.Fatal(err)
	}
	authorities, _, err := others.PEM()
	if err != nil {
		t.Fatal(err)
	}
	i, err := identity.Parse(certificate, key, authorities)
	if err != nil {
		t.Fatal(err)
	}
	return i
}

// changingIdentity is an identity that the test changes.
type changingIdentity struct {
	now atomic.Pointer[identity.Identity]
}

func (s *changingIdentity) Identity() (*identity.Identity, error) {
	if i := s.now.Load(); i != nil {
		return i, nil
	}
	return nil, errors.New("the Secret is gone")
}

// fakeView is the view of the agent.
type fakeView struct{ view wire.View }

func (s fakeView) View() wire.View { return s.view }

func (s fakeView) Await(_ context.Context, index uint64) wire.View {
	v := s.view
	v.Index = index + 1
	return v
}

func (s fakeView) Ping(_ context.Context, node, _ string) (string, error) {
	return "boot of " + node, nil
}

func age(ms int64) *int64 { return &ms }

// fullView returns a view that uses all fields.
func fullView(node string) wire.View {
	return wire.View{Node: node, BootID: "boot-a", Index: 41, Hosts: []wire.Host{
		{
			Facts: wire.Facts{Node: "a", BootID: "boot-a", SystemUUID: "u", Kubelet: wire.Alive, Runtime: wire.Dead, Revision: 3},
			State: wire.StateAlive, StateAge: 60000, HeardAge: age(0),
		},
		{Facts: wire.Facts{Node: "b", BootID: "boot-b"}, State: wire.StateDead, StateAge: 1200},
	}}
}

// serveAgent runs the real server.
func serveAgent(t *testing.T, who api.Identity, view wire.View) string {
	return serveAgentWithActions(t, who, view, api.Actions{})
}

// serveAgentWithActions runs the real server with actions.
func serveAgentWithActions(t *testing.T, who api.Identity, view wire.View, actions api.Actions) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	over := make(chan error)
	server := api.New(fakeView{view}, who, logr.Discard())
	server.SetActions(actions)
	go func() { over <- server.Serve(ctx, l) }()
	t.Cleanup(func() {
		stop()
		if err := <-over; err != nil {
			t.Error(err)
		}
	})
	return l.Addr().String()
}

// fakeAgent is a server with a valid certificate and the test's handler. It counts connections.
func fakeAgent(t *testing.T, who *identity.Identity, handler http.HandlerFunc) (address string, connections *atomic.Int32) {
	t.Helper()
	connections = &atomic.Int32{}
	s := httptest.NewUnstartedServer(handler)
	s.TLS = &tls.Config{Certificates: []tls.Certificate{*who.Certificate()}, MinVersion: tls.VersionTLS13}
	s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	s.StartTLS()
	t.Cleanup(s.Close)
	return s.Listener.Addr().String(), connections
}

func client(t *testing.T, who call.Identity) *call.Client {
	t.Helper()
	c := call.New("a", who)
	t.Cleanup(c.Close)
	return c
}

func TestClientAgainstRealServer(t *testing.T) {
	ca := newAuthority(t)
	address := serveAgent(t, newIdentity(t, ca, ca, wire.AgentName("a"), time.Now()), fullView("a"))
	c := client(t, newIdentity(t, ca, ca, wire.ManagerName, time.Now()))
	view, err := c.View(t.Context(), address)
	if err != nil || !reflect.DeepEqual(view, fullView("a")) {
		t.Errorf("%+v, %v", view, err)
	}
	if view, err := c.Await(t.Context(), address, 41); err != nil || view.Index != 42 {
		t.Errorf("%+v, %v", view, err)
	}
	if view, err := c.Await(t.Context(), address, 0); err != nil || view.Index != 1 {
		t.Errorf("index 0 was not sent: %+v, %v", view, err)
	}
	got, err := c.Probe(t.Context(), address, []wire.Question{{Name: "x", Agent: "b", Address: "10.0.0.2"}})
	if err != nil || len(got.Answers) != 1 || got.BootID != "boot-a" || got.Answers[0].Outcome != wire.Answered || got.Answers[0].BootID != "boot of b" {
		t.Errorf("%+v, %v", got, err)
	}
	_, err = c.Probe(t.Context(), address, []wire.Question{{Name: "x", Address: "127.0.0.1", Port: 1}})
	var refused *call.RefusedError
	if !errors.As(err, &refused) || refused.Status != http.StatusBadRequest || !strings.Contains(refused.Why, "questions[0].address") {
		t.Errorf("%v", err)
	}
}

// fakeHost implements the agent's actions.
type fakeHost struct {
	lost []netip.Addr
	off  bool
}

func (*fakeHost) LocalAddresses(context.Context) ([]netip.Addr, error) { return nil, nil }

func (h *fakeHost) ResetConnections(_ context.Context, addresses []netip.Addr, _ time.Duration) (int, error) {
	h.lost = append(h.lost, addresses...)
	return 7, nil
}

func (h *fakeHost) IsLost(a netip.Addr) bool { return slices.Contains(h.lost, a) }

func (h *fakeHost) Restore(a netip.Addr) error {
	h.lost = slices.DeleteFunc(h.lost, func(b netip.Addr) bool { return a == b })
	return nil
}

func (*fakeHost) String() string { return "a test" }

func (*fakeHost) Restart(context.Context) (bool, error) { return true, nil }

func (*fakeHost) HasPersistentVolume() (bool, error) { return false, nil }

func (h *fakeHost) PowerOff(context.Context) error { h.off = true; return nil }

func TestClientPowerOff(t *testing.T) {
	ca, h := newAuthority(t), &fakeHost{}
	address := serveAgentWithActions(t, newIdentity(t, ca, ca, wire.AgentName("a"), time.Now()), fullView("a"), api.Actions{Host: h})
	c := client(t, newIdentity(t, ca, ca, wire.ManagerName, time.Now()))
	if err := c.PowerOff(t.Context(), address, wire.PowerOffRequest{BootID: "boot-b", Reason: "a test"}); !errors.Is(err, wire.ErrNothingDone) || h.off {
		t.Errorf("the order for another boot: %v, off %v", err, h.off)
	}
	if err := c.PowerOff(t.Context(), address, wire.PowerOffRequest{BootID: "boot-a", Reason: "a test"}); err != nil || !h.off {
		t.Errorf("%v, off %v", err, h.off)
	}
}

func TestClientResetAndRestart(t *testing.T) {
	ca, h := newAuthority(t), &fakeHost{}
	address := serveAgentWithActions(t, newIdentity(t, ca, ca, wire.AgentName("a"), time.Now()), fullView("a"), api.Actions{Connections: h, Kubelet: h})
	c := client(t, newIdentity(t, ca, ca, wire.ManagerName, time.Now()))
	got, err := c.Reset(t.Context(), address, wire.ResetRequest{Lost: []string{"10.2.0.2", "10.2.0.3"}, ForMillis: 60000})
	if err != nil || got != (wire.ResetAnswer{Node: "a", BootID: "boot-a", Found: 7}) || len(h.lost) != 2 {
		t.Errorf("%+v, %v; lost %v", got, err, h.lost)
	}
	if _, err := c.Reset(t.Context(), address, wire.ResetRequest{Back: []string{"10.2.0.2"}}); err != nil || len(h.lost) != 1 {
		t.Errorf("%v; lost %v", err, h.lost)
	}
	restart := wire.RestartRequest{BootID: "boot-a", Reason: "a test"}
	done, err := c.Restart(t.Context(), address, restart)
	if err != nil || done != (wire.RestartAnswer{Node: "a", BootID: "boot-a", State: wire.RestartDone, By: "a test"}) {
		t.Errorf("%+v, %v", done, err)
	}
	var refused *call.RefusedError
	if _, err := c.Restart(t.Context(), address, restart); !errors.As(err, &refused) || refused.Status != http.StatusConflict || refused.RetryAfter <= 9*time.Minute || !errors.Is(err, wire.ErrNothingDone) || !errors.Is(err, wire.ErrFailedPrecondition) {
		t.Errorf("a second restart: %v", err)
	}
}

// After an internal error the agent may have done something.
func TestErrNothingDoneByStatus(t *testing.T) {
	ca := newAuthority(t)
	for status, nothing := range map[int]bool{http.StatusForbidden: true, http.StatusConflict: true, http.StatusTooManyRequests: true, http.StatusNotImplemented: true,
		http.StatusServiceUnavailable: true, http.StatusInternalServerError: false} {
		address, _ := fakeAgent(t, newIdentity(t, ca, ca, wire.AgentName("a"), time.Now()), func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no", status) })
		_, err := client(t, newIdentity(t, ca, ca, wire.ManagerName, time.Now())).Restart(t.Context(), address, wire.RestartRequest{BootID: "boot-a", Reason: "a test"})
		if err == nil || errors.Is(err, wire.ErrNothingDone) != nothing {
			t.Errorf("%d: %v", status, err)
		}
	}
}

func TestRestartRefusesAnswerOfOtherHostOrBoot(t *testing.T) {
	ca := newAuthority(t)
	for name, says := range map[string]any{
		"another host":   map[string]any{"node": "b", "bootID": "boot-a", "state": "Done"},
		"another boot":   map[string]any{"node": "a", "bootID": "boot-z", "state": "Done"},
		"no boot at all": map[string]any{"node": "a", "state": "Done"},
	} {
		t.Run(name, func(t *testing.T) {
			address, _ := fakeAgent(t, newIdentity(t, ca, ca, wire.AgentName("a"), time.Now()), func(w http.ResponseWriter, _ *http.Request) {
				_ = json.NewEncoder(w).Encode(says)
			})
			c := client(t, newIdentity(t, ca, ca, wire.ManagerName, time.Now()))
			if got, err := c.Restart(t.Context(), address, wire.RestartRequest{BootID: "boot-a", Reason: "a test"}); err == nil {
				t.Errorf("accepted: %+v", got)
			}
		})
	}
}

func TestClientVerifiesAgentCertificate(t *testing.T) {
	ca := newAuthority(t)
	for name, test := range map[string]struct {
		server *identity.Identity
		says   string
	}{
		"of another authority": {newIdentity(t, newAuthority(t), ca, wire.AgentName("a"), time.Now()), "unknown authority"},
		"expired":              {newIdentity(t, ca, ca, wire.AgentName("a"), time.Now().Add(-authority.CertificateLifetime-time.Hour)), "expired"},
		"another host's":       {newIdentity(t, ca, ca, wire.AgentName("b"), time.Now()), `"holdfast:witness/b"`},
		"the manager's":        {newIdentity(t, ca, ca, wire.ManagerName, time.Now()), `"holdfast:manager"`},
		"without a name":       {newIdentity(t, ca, ca, "", time.Now()), `""`},
	} {
		t.Run(name, func(t *testing.T) {
			asked := false
			address, _ := fakeAgent(t, test.server, func(w http.ResponseWriter, _ *http.Request) {
				asked = true
				_ = json.NewEncoder(w).Encode(fullView("a"))
			})
			view, err := client(t, newIdentity(t, ca, ca, wire.ManagerName, time.Now())).View(t.Context(), address)
			if err == nil || !strings.Contains(err.Error(), test.says) {
				t.Errorf("%+v, %v; want an error that says %s", view, err, test.says)
			}
			if asked {
				t.Error("the request was sent before the certificate was verified")
			}
		})
	}
}

func TestClientRefusesInvalidAnswers(t *testing.T) {
	ca := newAuthority(t)
	question := []wire.Question{{Name: "x", Address: "10.0.0.1", Port: 1}}
	future := fullView("a")
	future.Hosts = []wire.Host{{Facts: wire.Facts{Node: "b"}, HeardAge: age(-1)}}
	futureState := fullView("a")
	futureState.Hosts = []wire.Host{{Facts: wire.Facts{Node: "b"}, StateAge: -1}}
	noBoot := fullView("a")
	noBoot.BootID = ""
	answer := func(node string, answers ...wire.Answer) wire.ProbeAnswer {
		return wire.ProbeAnswer{Node: node, BootID: "boot-a", Answers: answers}
	}
	for name, test := range map[string]struct {
		says  any
		probe bool
		want  string
	}{
		"a view of another host":        {fullView("b"), false, `in the name of "b"`},
		"a view without a name":         {fullView(""), false, `in the name of ""`},
		"a view without a boot":         {noBoot, false, "which boot"},
		"a negative HeardAge":           {future, false, "a negative age"},
		"a negative StateAge":           {futureState, false, "a negative age"},
		"no JSON object":                {"hello", false, "read the answer"},
		"answers of another host":       {answer("b", wire.Answer{Name: "x"}), true, `in the name of "b"`},
		"a missing answer":              {answer("a"), true, "0 answers to 1"},
		"an answer to another question": {answer("a", wire.Answer{Name: "y"}), true, `answers "y"`},
		"a negative age":                {answer("a", wire.Answer{Name: "x", Age: -1}), true, "a negative age"},
		"too many answers":              {answer("a", wire.Answer{Name: "x"}, wire.Answer{Name: "x"}), true, "2 answers to 1"},
		"countless hosts":               {map[string]any{"node": "a", "bootID": "b", "hosts": make([]struct{}, 60_000)}, false, "a list of more than"},
		"a long name":                   {wire.View{Node: strings.Repeat("x", 1<<20)}, false, "x…x"},
		"too large":                     {strings.Repeat("x", 9<<20), false, "larger than"},
	} {
		t.Run(name, func(t *testing.T) {
			address, _ := fakeAgent(t, newIdentity(t, ca, ca, wire.AgentName("a"), time.Now()), func(w http.ResponseWriter, _ *http.Request) {
				_ = json.NewEncoder(w).Encode(test.says) // the client may have stopped reading
			})
			c := client(t, newIdentity(t, ca, ca, wire.ManagerName, time.Now()))
			var err error
			var got any
			if test.probe {
				got, err = c.Probe(t.Context(), address, question)
			} else {
				got, err = c.Await(t.Context(), address, 0) // View's deadline is too short for 9 MiB on a busy machine
			}
			if err == nil || !strings.Contains(err.Error(), test.want) || !reflect.ValueOf(got).IsZero() {
				t.Errorf("%+v, %v; want an error that says %s", got, err, test.want)
			}
		})
	}
}

func TestRefusedErrorHasReasonAndRetryAfter(t *testing.T) {
	ca := newAuthority(t)
	address, _ := fakeAgent(t, newIdentity(t, ca, ca, wire.AgentName("a"), time.Now()), func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "7")
		http.Error(w, "too many", http.StatusTooManyRequests)
	})
	_, err := client(t, newIdentity(t, ca, ca, wire.ManagerName, time.Now())).View(t.Context(), address)
	var refused *call.RefusedError
	if !errors.As(err, &refused) || *refused != (call.RefusedError{Status: http.StatusTooManyRequests, Why: "too many", RetryAfter: 7 * time.Second}) {
		t.Errorf("%v", err)
	}
}

func TestClientIgnoresRedirects(t *testing.T) {
	ca := newAuthority(t)
	elsewhere := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("followed") }))
	t.Cleanup(elsewhere.Close)
	address, _ := fakeAgent(t, newIdentity(t, ca, ca, wire.AgentName("a"), time.Now()), func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, elsewhere.URL, http.StatusTemporaryRedirect)
	})
	if view, err := client(t, newIdentity(t, ca, ca, wire.ManagerName, time.Now())).View(t.Context(), address); err == nil {
		t.Errorf("%+v", view)
	}
}

func TestClientReusesConnectionsUntilIdentityChanges(t *testing.T) {
	ca := newAuthority(t)
	address, connections := fakeAgent(t, newIdentity(t, ca, ca, wire.AgentName("a"), time.Now()), func(w http.ResponseWriter, _ *http.Request) {
		if err := json.NewEncoder(w).Encode(fullView("a")); err != nil {
			t.Error(err)
		}
	})
	own := &changingIdentity{}
	own.now.Store(newIdentity(t, ca, ca, wire.ManagerName, time.Now()))
	c := client(t, own)
	ask := func(want int32, wantErr string) {
		t.Helper()
		_, err := c.View(t.Context(), address)
		if wantErr == "" && err != nil || wantErr != "" && (err == nil || !strings.Contains(err.Error(), wantErr)) {
			t.Errorf("%v, want %q", err, wantErr)
		}
		if got := connections.Load(); got != want {
			t.Errorf("%d connections, want %d", got, want)
		}
	}
	ask(1, "")
	ask(1, "")
	own.now.Store(newIdentity(t, ca, ca, wire.ManagerName, time.Now()))
	ask(2, "") // with the new certificate
	ask(2, "")
	own.now.Store(newIdentity(t, ca, newAuthority(t), wire.ManagerName, time.Now()))
	ask(3, "unknown authority")
	own.now.Store(nil)
	ask(3, "the Secret is gone")
}

func TestClientRefusesAnswerAfterAuthorityChange(t *testing.T) {
	ca := newAuthority(t)
	own := &changingIdentity{}
	own.now.Store(newIdentity(t, ca, ca, wire.ManagerName, time.Now()))
	next := newIdentity(t, ca, newAuthority(t), wire.ManagerName, time.Now())
	address, _ := fakeAgent(t, newIdentity(t, ca, ca, wire.AgentName("a"), time.Now()), func(w http.ResponseWriter, _ *http.Request) {
		own.now.Store(next) // while the agent answers
		if err := json.NewEncoder(w).Encode(fullView("a")); err != nil {
			t.Error(err)
		}
	})
	if view, err := client(t, own).View(t.Context(), address); err == nil || !strings.Contains(err.Error(), "unknown authority") {
		t.Errorf("%+v, %v", view, err)
	}
}

func TestAwaitEndsWithContext(t *testing.T) {
	ca := newAuthority(t)
	entered := make(chan struct{})
	address, _ := fakeAgent(t, newIdentity(t, ca, ca, wire.AgentName("a"), time.Now()), func(_ http.ResponseWriter, r *http.Request) {
		close(entered)
		<-r.Context().Done()
		panic(http.ErrAbortHandler) // a return would send an empty 200, which the leaving client may still read
	})
	ctx, leave := context.WithCancel(t.Context())
	c := client(t, newIdentity(t, ca, ca, wire.ManagerName, time.Now()))
	over := make(chan error)
	go func() {
		_, err := c.Await(ctx, address, 1)
		over <- err
	}()
	<-entered
	leave()
	if err := <-over; !errors.Is(err, context.Canceled) {
		t.Errorf("%v", err)
	}
}

func TestClientRefusesInvalidAddress(t *testing.T) {
	ca := newAuthority(t)
	c := client(t, newIdentity(t, ca, ca, wire.ManagerName, time.Now()))
	for _, address := range []string{"", "a b:1", "10.0.0.1:x"} {
		if _, err := c.View(t.Context(), address); err == nil {
			t.Errorf("address %q was accepted", address)
		}
	}
}
