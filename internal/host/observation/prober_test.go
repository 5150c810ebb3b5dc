// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/clock"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/agent/probe"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/ports"
)

func dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return (&net.Dialer{}).DialContext(ctx, network, addr)
}

// noAnswer is a Dial for a network in which nothing answers or refuses.
func noAnswer(context.Context, string, string) (net.Conn, error) {
	return nil, &net.OpError{Op: "dial", Err: syscall.ETIMEDOUT}
}

// acceptOnly is a Dial whose connections are accepted, but never deliver data before their deadline.
func acceptOnly(context.Context, string, string) (net.Conn, error) {
	here, _ := net.Pipe()
	return here, here.SetDeadline(time.Unix(1, 0))
}

// wrongProtocol is a Dial whose connections are accepted, receive the greeting of another protocol, and are closed.
func wrongProtocol(context.Context, string, string) (net.Conn, error) {
	here, there := net.Pipe()
	go func() {
		go func() { _, _ = io.Copy(io.Discard, there) }() // ends with the connection
		_, _ = io.WriteString(there, "SSH-2.0-x\r\n")
		_ = there.Close()
	}()
	return here, nil
}

func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() }) // some tests close it themselves
	return l
}

func portNumber(l net.Listener) int { return l.Addr().(*net.TCPAddr).Port }

func TestProbes(t *testing.T) {
	status := func(code int) int {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }))
		t.Cleanup(s.Close)
		return portNumber(s.Listener)
	}
	secure := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusOK) }))
	t.Cleanup(secure.Close)
	tcp := func(port int) v1alpha1.Probe {
		return v1alpha1.Probe{TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromInt(port)}}
	}
	web := func(port int, scheme string) v1alpha1.Probe {
		return v1alpha1.Probe{HTTPGet: &v1alpha1.HTTPProbe{Port: intstr.FromInt(port), Scheme: scheme}}
	}
	rpc := func(port int, service string) v1alpha1.Probe {
		return v1alpha1.Probe{GRPC: &v1alpha1.GRPCProbe{Port: intstr.FromInt(port), Service: service}}
	}
	serving := healthServer(t)
	tests := []struct {
		name  string
		probe v1alpha1.Probe
		dial  Dial
		want  error // nil: the application answers; errUnhealthy: the host lives, whatever the application says; errRefused: the connection is refused
	}{
		{"TCP accepts", tcp(portNumber(listen(t))), dial, nil},
		{"TCP refuses", tcp(ports.Reserve(t).Port), dial, errRefused},
		{"TCP silent", tcp(1), noAnswer, syscall.ETIMEDOUT},
		{"HTTP 200", web(status(200), ""), dial, nil},
		{"HTTP 302 is not followed", web(status(302), ""), dial, nil},
		{"HTTP 503", web(status(503), ""), dial, errUnhealthy},
		{"HTTP refuses", web(ports.Reserve(t).Port, ""), dial, errRefused},
		{"HTTP, connection accepted by the kernel only", web(1, ""), acceptOnly, errUnhealthy},
		{"HTTP, answer in another protocol", web(1, ""), wrongProtocol, errUnhealthy},
		{"HTTPS, certificate not verified", web(portNumber(secure.Listener), "HTTPS"), dial, nil},
		{"gRPC SERVING", rpc(serving, "well"), dial, nil},
		{"gRPC NOT_SERVING", rpc(serving, "ill"), dial, errUnhealthy},
		{"gRPC unknown service", rpc(serving, "none"), dial, errUnhealthy},
		{"gRPC refuses", rpc(ports.Reserve(t).Port, ""), dial, errRefused},
		{"gRPC, connection closed", rpc(1, ""), wrongProtocol, errUnhealthy},
		{"gRPC silent", rpc(1, ""), noAnswer, syscall.ETIMEDOUT},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			ctx, done := context.WithTimeout(t.Context(), 10*time.Second)
			defer done()
			err := ask(ctx, test.dial, test.probe, Target{IP: "127.0.0.1"}).err
			if !errors.Is(err, test.want) || test.want == nil && err != nil {
				t.Errorf("%v; want %v", err, test.want)
			}
		})
	}
}

func healthServer(t *testing.T) int {
	t.Helper()
	l := listen(t)
	server, services := grpc.NewServer(), health.NewServer()
	services.SetServingStatus("well", healthpb.HealthCheckResponse_SERVING)
	services.SetServingStatus("ill", healthpb.HealthCheckResponse_NOT_SERVING)
	healthpb.RegisterHealthServer(server, services)
	go func() { _ = server.Serve(l) }() // ends with Stop
	t.Cleanup(server.Stop)
	return portNumber(l)
}

func TestQuestionOfNamedPort(t *testing.T) {
	p := v1alpha1.Probe{TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromString("sql")}}
	got, err := QuestionOf(p, Target{IP: "fd00::1", Ports: map[string]int32{"sql": 5432}})
	if err != nil || got.Address != "fd00::1" || got.Port != 5432 {
		t.Errorf("got %+v, %v", got, err)
	}
}

// TestQuestionsOfDatabases: the fields of the API have the names that the probes know.
func TestQuestionsOfDatabases(t *testing.T) {
	db := &v1alpha1.DatabaseProbe{Port: intstr.FromInt32(4711), TLS: true}
	asked := map[wire.Database]bool{}
	for _, p := range []v1alpha1.Probe{{PostgreSQL: db}, {MySQL: db}, {Redis: db}, {MongoDB: db}, {Kafka: db}, {Etcd: db}} {
		q, err := QuestionOf(p, Target{IP: "10.0.0.1"})
		if err == nil {
			err = probe.Check(q)
		}
		if err != nil || q.Port != 4711 || !q.TLS || asked[q.Database] {
			t.Errorf("%+v asks %+v, %v", p, q, err)
		}
		asked[q.Database] = true
	}
}

func TestAskPortTellsKernelFromProcess(t *testing.T) {
	silent := listen(t) // the kernel accepts, no process answers
	answering := listen(t)
	server := &http.Server{TLSConfig: &tls.Config{ClientAuth: tls.RequireAnyClientCert}, ReadHeaderTimeout: time.Second, Handler: http.NotFoundHandler()}
	fixture := httptest.NewTLSServer(nil)
	t.Cleanup(fixture.Close)
	server.TLSConfig.Certificates = fixture.TLS.Certificates
	go func() { _ = server.ServeTLS(answering, "", "") }() // ends with Close
	t.Cleanup(func() { _ = server.Close() })
	fails := func(err error) Dial {
		return func(context.Context, string, string) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Err: err}
		}
	}
	tests := []struct {
		name string
		dial Dial
		port int
		want evidence.Answer
	}{
		{"closed", dial, ports.Reserve(t).Port, evidence.AnswerReset},
		{"accepted, but no data", dial, portNumber(silent), evidence.AnswerAccepted},
		{"TLS that requires a client certificate", dial, portNumber(answering), evidence.AnswerSpoke},
		{"no packet comes back", noAnswer, 1, evidence.AnswerNone},
		{"own timeout expires", fails(context.DeadlineExceeded), 1, evidence.AnswerNone},
		{"host reported unreachable", fails(syscall.EHOSTUNREACH), 1, evidence.AnswerUnreachable},
		{"no route from this host", fails(syscall.ENETUNREACH), 1, evidence.AnswerUnread},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			limit := time.Minute
			if test.want == evidence.AnswerAccepted || test.want == evidence.AnswerNone { // these end with their time
				limit = 2 * time.Second
			}
			ctx, done := context.WithTimeout(t.Context(), limit)
			defer done()
			b := NewProber(monotonic.NewClock(clock.RealClock{}), func(string) {})
			b.Dial = test.dial
			round := b.askPorts(ctx, Kubelet{Node: "a", Addresses: []string{"127.0.0.1"}, Port: int32(test.port)})
			if got := round.Replies[0].Answer; got != test.want {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}

// proberFixture is a Prober with one pod, whose answers the test sets.
type proberFixture struct {
	prober  *Prober
	source  *clocktesting.FakeClock
	answer  atomic.Pointer[error]
	asked   chan struct{}
	changed chan string
}

const podUID = "uid-1"

func newProberFixture(t *testing.T, startup int32, probes ...v1alpha1.Probe) *proberFixture {
	t.Helper()
	return newProberFixtureWith(t, func(*proberFixture) {}, startup, probes...)
}

// newProberFixtureWith calls prepare before the pod is probed for the first time.
func newProberFixtureWith(t *testing.T, prepare func(*proberFixture), startup int32, probes ...v1alpha1.Probe) *proberFixture {
	t.Helper()
	source, clock := newFakeClock()
	r := &proberFixture{source: source, asked: make(chan struct{}, 100), changed: make(chan string, 100)}
	prepare(r)
	r.prober = NewProber(clock, func(host string) { r.changed <- host })
	r.prober.Dial = func(context.Context, string, string) (net.Conn, error) {
		defer func() { r.asked <- struct{}{} }()
		if err := r.answer.Load(); err != nil {
			return nil, *err
		}
		a, b := net.Pipe()
		_ = b.Close() // nothing reads there
		return a, nil
	}
	ctx, stop := context.WithCancel(t.Context())
	over := make(chan error)
	go func() { over <- r.prober.Start(ctx) }()
	t.Cleanup(func() { stop(); <-over })
	waitUntil(t, "the prober to run", func() bool { r.prober.mu.Lock(); defer r.prober.mu.Unlock(); return r.prober.ctx != nil })
	r.prober.SetTargets("shop/db", []Target{{App: "shop/db", Pod: "shop/db-0", UID: podUID, Host: "a", IP: "10.0.0.1", Health: v1alpha1.Health{StartupSeconds: startup, Probes: probes}}})
	return r
}

func (r *proberFixture) fail(err error) { r.answer.Store(&err) }

// round steps the clock by one period, and waits until the probe has run and was counted.
func (r *proberFixture) round(t *testing.T) evidence.App {
	t.Helper()
	waitUntil(t, "the probe to wait for its period", r.source.HasWaiters)
	for len(r.asked) > 0 {
		<-r.asked
	}
	before := r.streak("sql")
	r.source.Step(time.Second)
	<-r.asked
	waitUntil(t, "the answer to be counted", func() bool { return r.streak("sql") != before })
	a, _ := r.prober.App(podUID)
	return a
}

func (r *proberFixture) streak(probe string) int32 {
	r.prober.mu.Lock()
	defer r.prober.mu.Unlock()
	return r.prober.pods[podUID].tally[probe].streak
}

func waitUntil(t *testing.T, what string, is func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if err := await.Every(ctx, time.Millisecond, what, func() (bool, error) { return is(), nil }); err != nil {
		t.Fatal(err)
	}
}

func sql(success, failure int32) v1alpha1.Probe {
	return v1alpha1.Probe{Name: "sql", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromInt(5432)}, PeriodSeconds: 1, TimeoutSeconds: 1,
		SuccessThreshold: success, FailureThreshold: failure}
}

func firstResult(t *testing.T, r *proberFixture) evidence.App {
	t.Helper()
	<-r.asked
	waitUntil(t, "the first answer to be counted", func() bool { return r.streak("sql") != 0 })
	a, _ := r.prober.App(podUID)
	return a
}

func TestProberAppliesThresholds(t *testing.T) {
	r := newProberFixture(t, 1, sql(2, 3))
	if a := firstResult(t, r); a.Serving != evidence.ServingUnread || a.Answered != 1 || a.Asked != 1 {
		t.Errorf("after 1 of 2 successes: %+v", a)
	}
	if a := r.round(t); a.Serving != evidence.ServingYes || !a.HasAnswer || a.LastAnswer != at(1) || a.FailingFor != 0 {
		t.Errorf("after 2 of 2 successes: %+v", a)
	}
	if host := <-r.changed; host != "a" {
		t.Errorf("change reported for host %s, want a", host)
	}
	r.fail(&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED})
	r.round(t)
	if a := r.round(t); a.Serving != evidence.ServingYes || !a.Refused || a.UnexpectedAnswer || a.FailingFor != 2*time.Second {
		t.Errorf("after 2 of 3 failures: %+v", a)
	}
	if a := r.round(t); a.Serving != evidence.ServingNo || !a.HasRefusal || a.LastRefusal != at(4) || a.LastAnswer != at(1) {
		t.Errorf("after 3 of 3 failures: %+v", a)
	}
	<-r.changed
	r.fail(&net.OpError{Op: "dial", Err: syscall.ETIMEDOUT})
	if a := r.round(t); a.Refused || !a.HasRefusal || a.LastRefusal != at(4) {
		t.Errorf("silence was counted as a refusal, or the earlier refusal was lost: %+v", a)
	}
}

func TestProberReportsFirstFailure(t *testing.T) {
	r := newProberFixture(t, 1, sql(1, 3))
	firstResult(t, r)
	<-r.changed
	r.fail(&net.OpError{Op: "dial", Err: syscall.ETIMEDOUT})
	if a := r.round(t); a.Serving != evidence.ServingYes || a.Answered != 0 || a.Asked != 1 {
		t.Errorf("after 1 of 3 failures: %+v", a)
	}
	<-r.changed // without a report of the failure, the test runs into its timeout
	r.round(t)
	if n := len(r.changed); n != 0 {
		t.Errorf("%d more changes reported while the probe kept failing", n)
	}
}

func TestProberToleratesStartup(t *testing.T) {
	r := newProberFixtureWith(t, func(r *proberFixture) { r.fail(&net.OpError{Op: "dial", Err: syscall.ETIMEDOUT}) }, 4, sql(1, 1))
	firstResult(t, r)
	for second := 1; second <= 3; second++ {
		if a := r.round(t); a.Serving != evidence.ServingUnread && second > 1 {
			t.Errorf("%d s after the start: %+v", second, a)
		}
	}
	if a := r.round(t); a.Serving != evidence.ServingNo {
		t.Errorf("4 s after the start: %+v", a)
	}
}

// TestRestartedContainerGetsTimeToStart: a database that was killed recovers for a while. One that never answers again
// gets no more time by ending again.
func TestRestartedContainerGetsTimeToStart(t *testing.T) {
	const startup = 5
	r := newProberFixture(t, startup, sql(1, 1))
	firstResult(t, r)
	for range 2 * startup {
		r.round(t)
	}
	restart := func() {
		target := r.prober.pods[podUID].target
		target.Uptime = 0
		r.prober.SetTargets("shop/db", []Target{target})
	}
	restart()
	r.fail(&net.OpError{Op: "dial", Err: syscall.ETIMEDOUT})
	for second := 1; second < startup; second++ {
		if a := r.round(t); a.Serving != evidence.ServingUnread {
			t.Errorf("%d s after the restart: %s, want %s", second, a.Serving, evidence.ServingUnread)
		}
		if second == startup-1 {
			restart()
		}
	}
	if a := r.round(t); a.Serving != evidence.ServingNo {
		t.Errorf("%d s after the restart: %s, want %s", startup, a.Serving, evidence.ServingNo)
	}
}

func TestProberForgetsRemovedPod(t *testing.T) {
	r := newProberFixture(t, 1, sql(1, 1))
	firstResult(t, r)
	r.prober.SetTargets("shop/other", nil)
	if _, known := r.prober.App(podUID); !known {
		t.Error("the targets of another app replaced those of this one")
	}
	r.prober.SetTargets("shop/db", nil)
	if _, known := r.prober.App(podUID); known {
		t.Error("the removed pod is still known")
	}
}

func TestProberKeepsAnswersOfUnchangedTarget(t *testing.T) {
	r := newProberFixture(t, 1, sql(1, 1))
	firstResult(t, r)
	target := r.prober.pods[podUID].target
	target.Uptime = time.Hour
	r.prober.SetTargets("shop/db", []Target{target})
	if a, _ := r.prober.App(podUID); !a.HasAnswer {
		t.Error("the pod lost its answers when only its uptime had changed")
	}
	r.fail(&net.OpError{Op: "dial", Err: syscall.ETIMEDOUT})
	target.IP = "10.0.0.2"
	r.prober.SetTargets("shop/db", []Target{target})
	if a, _ := r.prober.App(podUID); a.HasAnswer {
		t.Error("answers from the old address count for the new one")
	}
	if q, err := QuestionOf(target.Health.Probes[0], target); err != nil || q.Address != "10.0.0.2" {
		t.Errorf("question %+v, %v; want address 10.0.0.2", q, err)
	}
}

var hostA = Kubelet{Node: "a", Addresses: []string{"10.0.0.9"}, Port: DefaultKubeletPort}

func TestProberWatchesPortOfSuspectHost(t *testing.T) {
	r := newProberFixture(t, 1, sql(1, 1))
	if p := r.prober.KubeletPort("a"); p.Answer != evidence.AnswerUnread {
		t.Errorf("port that was never probed: %+v", p)
	}
	r.fail(&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED})
	r.prober.WatchPort(hostA)
	waitUntil(t, "the port's answer", func() bool { return r.prober.KubeletPort("a").Answer == evidence.AnswerReset })
	r.fail(&net.OpError{Op: "dial", Err: syscall.ETIMEDOUT})
	r.prober.WatchPort(Kubelet{Node: "a"}) // the Node is gone, and its address with it
	waitUntil(t, "silence", func() bool {
		r.source.Step(suspectEvery)
		return r.prober.KubeletPort("a").Answer == evidence.AnswerNone
	})
	if p := r.prober.KubeletPort("a"); !p.HasRefusal || p.HasAnswer {
		t.Errorf("the earlier refusal was lost, or counted as an answer: %+v", p)
	}
	r.prober.UnwatchPort("a")
	if p := r.prober.KubeletPort("a"); p != (evidence.Port{}) {
		t.Errorf("the port of a removed host is still known: %+v", p)
	}
}

// TestProberPollsPortOfHealthyHost: silence counts only if the port answered while its host was healthy.
func TestProberPollsPortOfHealthyHost(t *testing.T) {
	r := newProberFixture(t, 1, sql(1, 1))
	r.prober.updateKubelets([]Kubelet{hostA})
	waitUntil(t, "the port to answer", func() bool { return r.prober.KubeletPort("a").HasAnswer })
	if p := r.prober.KubeletPort("a"); p.Answer != evidence.AnswerUnread || p.Failing {
		t.Errorf("the latest answer is shown although the host is not suspect: %+v", p)
	}
	r.fail(&net.OpError{Op: "dial", Err: syscall.ETIMEDOUT})
	r.prober.WatchPort(hostA)
	waitUntil(t, "silence", func() bool { return r.prober.KubeletPort("a").Silent() })
	r.prober.UnwatchPort("a")
	if p := r.prober.KubeletPort("a"); !p.HasAnswer || !p.Failing || p.Answer != evidence.AnswerUnread {
		t.Errorf("the history of the port was lost: %+v", p)
	}
	r.prober.updateKubelets(nil)
	if p := r.prober.KubeletPort("a"); p != (evidence.Port{}) {
		t.Errorf("the port of a removed host is still known: %+v", p)
	}
}

// TestProberTriesAllAddresses: this process may not reach the family of a Node's first address.
func TestProberTriesAllAddresses(t *testing.T) {
	b := NewProber(monotonic.NewClock(clock.RealClock{}), func(string) {})
	b.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if address != "10.0.0.9:4711" {
			return nil, &net.OpError{Op: "dial", Err: syscall.ENETUNREACH}
		}
		return acceptOnly(ctx, network, address)
	}
	var heard memory.Ports
	heard.Observe(b.askPorts(t.Context(), Kubelet{Node: "a", Addresses: []string{"fd00::9", "10.0.0.9"}, Port: 4711}))
	if heard.Seen.Answer != evidence.AnswerAccepted {
		t.Error(heard.Seen.Answer)
	}
	probe := v1alpha1.Probe{TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromInt(4711)}}
	if err := askAll(t.Context(), b.Dial, probe, Target{IP: "fd00::9", IPs: []string{"fd00::9", "10.0.0.9"}}).err; err != nil {
		t.Errorf("pod that answers at its second address: %v", err)
	}
}

// TestProberBoundsConnectTime: silence is known before a busy kubelet would have had to answer.
func TestProberBoundsConnectTime(t *testing.T) {
	b := NewProber(monotonic.NewClock(clock.RealClock{}), func(string) {})
	left := make(chan time.Duration, 1)
	b.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
		by, _ := ctx.Deadline()
		select {
		case left <- time.Until(by):
		default:
		}
		return nil, context.DeadlineExceeded
	}
	ran := make(chan error)
	ctx, stop := context.WithCancel(t.Context())
	go func() { ran <- b.Start(ctx) }()
	for asking := false; !asking; runtime.Gosched() {
		b.WatchPort(hostA)
		b.mu.Lock()
		asking = len(b.ports) > 0
		b.mu.Unlock()
	}
	if got := <-left; got > portConnect || portConnect >= portTimeout {
		t.Errorf("the connection may take %v, want at most %v", got, portConnect)
	}
	waitUntil(t, "silence", func() bool { return b.KubeletPort("a").Answer == evidence.AnswerNone })
	stop()
	if err := <-ran; err != nil {
		t.Error(err)
	}
}
