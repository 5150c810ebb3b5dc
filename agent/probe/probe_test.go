// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/holdfast-dev/holdfast/agent/probe"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/test/lab/ports"
)

func port(a net.Addr) int32 { return int32(a.(*net.TCPAddr).Port) }

func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() }) // some tests close it themselves
	return l
}

// closedPort returns a port without a listener.
func closedPort(t *testing.T) int32 { return port(ports.Reserve(t)) }

// closingServer accepts connections, writes a few words and closes them at once.
func closingServer(t *testing.T, words string) int32 {
	return serve(t, func(conn net.Conn) { _, _ = io.WriteString(conn, words) })
}

// serve handles each connection, and closes it then.
func serve(t *testing.T, handle func(net.Conn)) int32 {
	l := listen(t)
	go func() { // ends with the listener
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				handle(conn)
			}()
		}
	}()
	return port(l.Addr())
}

func httpServer(t *testing.T, secure bool) int32 {
	mux := http.NewServeMux()
	mux.HandleFunc("/well", func(w http.ResponseWriter, r *http.Request) {
		if r.UserAgent() != "holdfast-probe" {
			w.WriteHeader(http.StatusTeapot)
		}
	})
	mux.HandleFunc("/moved", func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/nowhere", http.StatusFound) })
	mux.HandleFunc("/ill", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	s := httptest.NewUnstartedServer(mux)
	if secure {
		s.StartTLS()
	} else {
		s.Start()
	}
	t.Cleanup(s.Close)
	return port(s.Listener.Addr())
}

func healthServer(t *testing.T) int32 {
	l := listen(t)
	server, services := grpc.NewServer(), health.NewServer()
	services.SetServingStatus("well", healthpb.HealthCheckResponse_SERVING)
	services.SetServingStatus("ill", healthpb.HealthCheckResponse_NOT_SERVING)
	healthpb.RegisterHealthServer(server, services)
	go func() { _ = server.Serve(l) }() // ends with Stop
	t.Cleanup(server.Stop)
	return port(l.Addr())
}

// clientCertServer is a TLS server that requires a client certificate. It uses TLS 1.2, where the client sees the
// refusal during the handshake.
func clientCertServer(t *testing.T) int32 {
	s := httptest.NewUnstartedServer(http.NotFoundHandler())
	s.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert, MaxVersion: tls.VersionTLS12} //nolint:gosec // on purpose
	s.StartTLS()
	t.Cleanup(s.Close)
	return port(s.Listener.Addr())
}

func TestAskOutcomes(t *testing.T) {
	plain, secure, rpc, mute := httpServer(t, false), httpServer(t, true), healthServer(t), port(listen(t).Addr())
	path := func(port int32, path string) wire.Question { return wire.Question{Port: port, HTTP: &path} }
	https := func(port int32, path string) wire.Question { return wire.Question{Port: port, HTTP: &path, TLS: true} }
	check := func(port int32, service string) wire.Question { return wire.Question{Port: port, GRPC: &service} }
	hello := func(port int32) wire.Question { return wire.Question{Port: port, TLS: true} }
	tests := []struct {
		name  string
		ask   wire.Question
		want  wire.Outcome
		mute  bool
		state string
	}{
		{"TCP is accepted", wire.Question{Port: mute}, wire.Answered, false, "Answers TCP"},
		{"TCP is refused", wire.Question{Port: closedPort(t)}, wire.Refused, false, "Closed"},
		{"TLS answers", hello(secure), wire.Answered, false, "Answers TLS"},
		{"TLS requires a client certificate", hello(clientCertServer(t)), wire.Answered, false, "RefusesOnlyUs TLS"},
		{"TLS is refused", hello(closedPort(t)), wire.Refused, false, "Closed"},
		{"TLS to a plain HTTP server", hello(plain), wire.Failed, false, "Answers Unexpected"},
		{"TLS to a silent server", hello(mute), wire.Failed, true, "Silent"},
		{"TLS to a closing server", hello(closingServer(t, "")), wire.Failed, false, "Closed"},
		{"HTTP 200", path(plain, "/well"), wire.Answered, false, "Answers 200"},
		{"HTTP without a path", path(plain, ""), wire.Failed, false, "Answers 404"}, // 404
		{"HTTP 302 is not followed", path(plain, "/moved"), wire.Answered, false, "Answers 302"},
		{"HTTP 503", path(plain, "/ill"), wire.Failed, false, "Answers 503"},
		{"HTTP is refused", path(closedPort(t), "/"), wire.Refused, false, "Closed"},
		{"HTTP to a silent server", path(mute, "/"), wire.Failed, true, "Silent"},
		{"HTTP to an SSH server", path(closingServer(t, "SSH-2.0-x\r\n"), "/"), wire.Failed, false, "Answers Unexpected"},
		{"HTTPS with an unknown certificate", https(secure, "/well"), wire.Answered, false, "Answers 200"},
		{"HTTPS 503", https(secure, "/ill"), wire.Failed, false, "Answers 503"},
		{"HTTPS to a silent server", https(mute, "/"), wire.Failed, true, "Silent"},
		{"gRPC serves", check(rpc, "well"), wire.Answered, false, "Answers SERVING"},
		{"gRPC does not serve", check(rpc, "ill"), wire.Failed, false, "Answers NOT_SERVING"},
		{"gRPC knows no such service", check(rpc, "none"), wire.Failed, false, "Answers NotFound"},
		{"gRPC to an HTTP server", check(plain, ""), wire.Failed, false, "Answers Unexpected"},
		{"gRPC is refused", check(closedPort(t), ""), wire.Refused, false, "Closed"},
		{"gRPC to a silent server", check(mute, ""), wire.Failed, true, "Silent"},
		{"gRPC to a closing server", check(closingServer(t, ""), ""), wire.Failed, false, "Closed"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			timeout := 20 * time.Second // for a busy machine
			if test.mute {
				timeout = time.Second
			}
			ctx, done := context.WithTimeout(t.Context(), timeout)
			defer done()
			test.ask.Address = "127.0.0.1"
			got, err := probe.Ask(ctx, (&net.Dialer{}).DialContext, test.ask)
			if got.Outcome != test.want || errors.Is(err, probe.ErrNoReply) != test.mute || (err == nil) != (got.Outcome == wire.Answered) {
				t.Errorf("%+v (%v), want %s, mute %v", got, err, test.want, test.mute)
			}
			if got.Summary() != test.state {
				t.Errorf("the server's answer is %q, want %q (%v)", got.Summary(), test.state, err)
			}
		})
	}
}

func TestAskDialErrors(t *testing.T) {
	tests := []struct {
		name  string
		err   error
		want  wire.Outcome
		state string
	}{
		{"RST", syscall.ECONNREFUSED, wire.Refused, "Closed"},
		{"RST in the middle", syscall.ECONNRESET, wire.Refused, "Closed"},
		{"no neighbour, or refused by a router", syscall.EHOSTUNREACH, wire.Unreachable, "Silent NoConnection"},
		{"the host is known to be down", syscall.EHOSTDOWN, wire.Unreachable, "Silent NoConnection"},
		{"no packet, timeout of the kernel", syscall.ETIMEDOUT, wire.Silent, "Silent NoConnection"},
		{"no packet, timeout of the context", context.DeadlineExceeded, wire.Silent, "Silent NoConnection"},
		{"no packet, timeout of the socket", os.ErrDeadlineExceeded, wire.Silent, "Silent NoConnection"},
		{"no route, here or at a router", syscall.ENETUNREACH, wire.NoRoute, ""},
		{"a router prohibits IPv6", syscall.EACCES, wire.NoRoute, ""},
		{"a blackhole route", syscall.EINVAL, wire.NoRoute, ""},
		{"no permission", syscall.EPERM, wire.NotAsked, ""},
		{"no more sockets here", syscall.EMFILE, wire.NotAsked, ""},
		{"the caller left", context.Canceled, wire.NotAsked, ""},
	}
	web, service := "/", ""
	for _, test := range tests {
		for kind, q := range map[string]wire.Question{"TCP": {}, "TLS": {TLS: true}, "HTTP": {HTTP: &web}, "gRPC": {GRPC: &service}} {
			t.Run(test.name+" "+kind, func(t *testing.T) {
				asked := ""
				dial := func(_ context.Context, network, address string) (net.Conn, error) {
					asked += network + " " + address
					return nil, &net.OpError{Op: "dial", Err: test.err}
				}
				q.Address, q.Port = "fd00::7", 5432
				got, err := probe.Ask(t.Context(), dial, q)
				if got.Outcome != test.want || got.Summary() != test.state || !errors.Is(err, test.err) {
					t.Errorf("%+v (%v), want %s: %s", got, err, test.want, test.state)
				}
				if asked != "tcp [fd00::7]:5432" {
					t.Errorf("dialled %q, want one connection to the address", asked)
				}
			})
		}
	}
}

func TestAskRefusesInvalidQuestions(t *testing.T) {
	path, odd, service := "/", "@10.0.0.9/", ""
	broken := "/\n"
	tests := []struct {
		name, says string
		ask        wire.Question
	}{
		{"a host name as address", "address", wire.Question{Address: "db.shop"}},
		{"an agent", "agent", wire.Question{Address: "10.0.0.1", Agent: "a"}},
		{"two handlers", "grpc", wire.Question{Address: "10.0.0.1", GRPC: &service, HTTP: &path}},
		{"gRPC over TLS", "grpc", wire.Question{Address: "10.0.0.1", GRPC: &service, TLS: true}},
		{"a text for an HTTP server", "send", wire.Question{Address: "10.0.0.1", HTTP: &path, Send: "x"}},
		{"a path that names another host", "http", wire.Question{Address: "10.0.0.1", HTTP: &odd}},
		{"a path with a line break", "http", wire.Question{Address: "10.0.0.1", HTTP: &broken}},
	}
	dial := func(context.Context, string, string) (net.Conn, error) {
		t.Error("an invalid question was sent")
		return nil, syscall.ECONNREFUSED
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			got, err := probe.Ask(t.Context(), dial, test.ask)
			if got.Outcome != wire.NotAsked || err == nil || !strings.HasPrefix(err.Error(), test.says+":") {
				t.Errorf("%+v, %v", got, err)
			}
			if checked := probe.Check(test.ask); checked == nil || checked.Error() != err.Error() {
				t.Errorf("Check returns %v, Ask %v", checked, err)
			}
		})
	}
}
