// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package credential

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr/funcr"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/agent/authority"
	"github.com/holdfast-dev/holdfast/agent/identity"
	"github.com/holdfast-dev/holdfast/agent/wire"
)

// fakeRequests is an API server whose answers the test sets.
type fakeRequests struct {
	ca    *authority.Authority
	clock *clocktesting.FakeClock

	mu sync.Mutex
	// answer returns the status of a request when it is read.
	answer func(request []byte) (RequestStatus, error)
	create error
	asked  []string // names of requests that were created
	texts  map[string][]byte
	looked chan struct{}
}

func (s *fakeRequests) Create(_ context.Context, name string, request []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked = append(s.asked, name)
	if s.create == nil {
		s.texts[name] = request
	}
	return s.create
}

func (s *fakeRequests) Get(_ context.Context, name string) (RequestStatus, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer func() { s.looked <- struct{}{} }()
	request, made := s.texts[name]
	if !made {
		return RequestStatus{}, fmt.Errorf("%w: %s was never made", ErrRequestGone, name)
	}
	return s.answer(request)
}

func (s *fakeRequests) set(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *fakeRequests) requests() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.asked
}

// issue answers like the manager.
func (s *fakeRequests) issue(request []byte) (RequestStatus, error) {
	return s.issueAs("host-1", s.clock.Now())(request)
}

func (s *fakeRequests) issueAs(node string, at time.Time) func([]byte) (RequestStatus, error) {
	return func(request []byte) (RequestStatus, error) {
		key, err := authority.Check(request, "host-1")
		if err != nil {
			return RequestStatus{}, err
		}
		certificate, err := s.ca.Issue(key, wire.AgentName(node), at)
		return RequestStatus{Certificate: certificate}, err
	}
}

func neverAnswer([]byte) (RequestStatus, error) { return RequestStatus{}, nil }

type testCredential struct {
	*testing.T
	*fakeRequests
	credential *Credential
	file       string
	log        chan string
}

func newTestCredential(t *testing.T) *testCredential {
	t.Helper()
	at := clocktesting.NewFakeClock(time.Now().Truncate(time.Second))
	ca, err := authority.New(at.Now().Add(-365 * 24 * time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	r := &testCredential{T: t, file: filepath.Join(t.TempDir(), "witness.pem"), log: make(chan string, 1000)}
	r.fakeRequests = &fakeRequests{ca: ca, clock: at, texts: map[string][]byte{}, looked: make(chan struct{}, 1000)}
	r.answer = r.issue
	r.credential = New(Config{Node: "host-1", File: r.file, Requests: r.fakeRequests, Clock: at,
		Log: funcr.New(func(_, args string) { r.log <- args }, funcr.Options{})})
	return r
}

// keep calls Run until the test ends.
func (r *testCredential) keep() {
	r.Helper()
	ctx, stop := context.WithCancel(context.Background())
	over := make(chan error)
	go func() { over <- r.credential.Run(ctx) }()
	r.Cleanup(func() {
		stop()
		if err := <-over; !errors.Is(err, context.Canceled) {
			r.Errorf("Run: %v", err)
		}
	})
}

// wantLog waits for the next line of the log.
func (r *testCredential) wantLog(part string) {
	r.Helper()
	if line := <-r.log; !strings.Contains(line, part) {
		r.Fatalf("the log has %s, want %q in it", line, part)
	}
}

// awaitIdle waits until the credential waits for the clock.
func (r *testCredential) awaitIdle() {
	for !r.clock.HasWaiters() {
		runtime.Gosched()
	}
}

// advance advances the clock, once the credential waits for it.
func (r *testCredential) advance(d time.Duration) {
	r.awaitIdle()
	r.clock.Step(d)
}

// expiry returns the end of the certificate in the file. It fails if an agent could not use the file.
func (r *testCredential) expiry() time.Time {
	r.Helper()
	text, err := os.ReadFile(r.file)
	if err != nil {
		r.Fatal(err)
	}
	authorities, _, err := r.ca.PEM()
	if err != nil {
		r.Fatal(err)
	}
	own, err := identity.Parse(text, text, authorities)
	if err != nil {
		r.Fatal(err)
	}
	return own.Certificate().Leaf.NotAfter
}

func TestObtain(t *testing.T) {
	r := newTestCredential(t)
	if err := r.credential.Obtain(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := r.expiry(); !got.Equal(r.clock.Now().Add(authority.CertificateLifetime)) {
		t.Errorf("good until %s", got)
	}
	if stat, err := os.Stat(r.file); err != nil || stat.Mode().Perm() != 0o600 {
		t.Errorf("the key is readable by others: %v, %v", stat.Mode(), err)
	}
	if left, err := os.ReadDir(filepath.Dir(r.file)); err != nil || len(left) != 1 {
		t.Errorf("temporary files are left: %v, %v", left, err)
	}
	if err := New(r.credential.Config).Obtain(t.Context()); err != nil || len(r.requests()) != 1 {
		t.Errorf("a restarted agent requests another certificate: %v, %v", r.requests(), err)
	}
}

func TestRunRenewsAtTwoThirdsOfLifetime(t *testing.T) {
	r := newTestCredential(t)
	r.keep()
	r.wantLog("Renewed the certificate")
	first := r.expiry()
	const validity = 24*time.Hour + authority.CertificateLifetime // it is dated back by a day
	due := first.Add(-validity / 3)
	for r.clock.Now().Add(2 * checkPeriod).Before(due) {
		r.advance(checkPeriod)
	}
	if n := len(r.requests()); n != 1 {
		t.Fatalf("%d requests before the time", n)
	}
	r.advance(checkPeriod)
	r.advance(checkPeriod)
	r.awaitIdle()
	if n := len(r.requests()); n != 2 || !r.expiry().After(first) {
		t.Errorf("%d requests, good until %s", n, r.expiry())
	}
}

func TestRunKeepsOldCertificateOnFailure(t *testing.T) {
	gone := fmt.Errorf("%w: not found", ErrRequestGone)
	refused := func(why string) func(*testCredential) {
		return func(r *testCredential) {
			r.answer = func([]byte) (RequestStatus, error) { return RequestStatus{Refused: why}, nil }
		}
	}
	for name, test := range map[string]struct {
		fail func(*testCredential)
		says string
	}{
		"the API is away": {func(r *testCredential) { r.create = errors.New("connection refused") }, "connection refused"},
		"denied":          {refused("Denied, NotAnAgentsOwn: another host"), "another host"},
		"the request is deleted": {func(r *testCredential) {
			r.answer = func([]byte) (RequestStatus, error) { return RequestStatus{}, gone }
		}, "not found"},
		"another host's is issued": {func(r *testCredential) { r.answer = r.issueAs("host-2", r.clock.Now()) }, "host-2"},
		"an old one is issued": {func(r *testCredential) {
			r.answer = r.issueAs("host-1", r.clock.Now().Add(-2*authority.CertificateLifetime))
		}, "clocks"},
		"one almost over is issued": {func(r *testCredential) {
			r.answer = r.issueAs("host-1", r.clock.Now().Add(-authority.CertificateLifetime*3/4))
		}, "clocks"},
		"nonsense is issued": {func(r *testCredential) {
			r.answer = func([]byte) (RequestStatus, error) { return RequestStatus{Certificate: []byte("x")}, nil }
		}, "PEM"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTestCredential(t)
			if err := r.credential.Obtain(t.Context()); err != nil {
				t.Fatal(err)
			}
			r.wantLog("Renewed the certificate")
			first := r.expiry()
			r.clock.Step(authority.CertificateLifetime * 5 / 6)
			r.set(func() { test.fail(r) })
			r.keep()
			if name == "one almost over is issued" {
				r.wantLog("Renewed the certificate")
			}
			r.wantLog(test.says)
			if name != "one almost over is issued" && !r.expiry().Equal(first) {
				t.Error("the old certificate was replaced")
			}
			if n := len(r.requests()); n != 2 {
				t.Errorf("%d requests, want 2 before the pause is over", n)
			}
			r.set(func() { r.create, r.answer = nil, r.issue })
			r.advance(minRetryDelay)
			r.wantLog("Renewed the certificate")
			if !r.expiry().After(first) {
				t.Error("it was not renewed after the failure had ended")
			}
		})
	}
}

func TestRunKeepsWaitingForPendingRequest(t *testing.T) {
	r := newTestCredential(t)
	r.answer = neverAnswer
	r.keep()
	<-r.looked
	for range answerTimeout / pollPeriod {
		r.advance(pollPeriod)
		<-r.looked
	}
	r.wantLog("no manager has answered")
	r.advance(minRetryDelay)
	<-r.looked
	r.set(func() {
		r.answer = func([]byte) (RequestStatus, error) { return RequestStatus{}, errors.New("connection refused") }
	})
	r.advance(pollPeriod)
	<-r.looked // a temporary error of the API is no answer
	r.set(func() { r.answer = r.issue })
	r.advance(pollPeriod)
	r.wantLog("Renewed the certificate")
	if n := len(r.requests()); n != 1 {
		t.Errorf("%d requests", n)
	}
}

func TestObtainReplacesInvalidFile(t *testing.T) {
	for name, content := range map[string]func(*testCredential) []byte{
		"nonsense": func(*testCredential) []byte { return []byte("nonsense") },
		"another host's": func(r *testCredential) []byte {
			certificate, key, err := r.ca.IssueKeyPair(wire.AgentName("host-2"), r.clock.Now())
			if err != nil {
				r.Fatal(err)
			}
			return append(key, certificate...)
		},
		"expired": func(r *testCredential) []byte {
			certificate, key, err := r.ca.IssueKeyPair(wire.AgentName("host-1"), r.clock.Now().Add(-authority.CertificateLifetime))
			if err != nil {
				r.Fatal(err)
			}
			return append(key, certificate...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTestCredential(t)
			if err := os.WriteFile(r.file, content(r), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := r.credential.Obtain(t.Context()); err != nil {
				t.Fatal(err)
			}
			if got := r.expiry(); !got.After(r.clock.Now()) {
				t.Errorf("good until %s", got)
			}
		})
	}
}

func TestObtainEndsWithContext(t *testing.T) {
	r := newTestCredential(t)
	r.answer = neverAnswer
	ctx, stop := context.WithCancel(t.Context())
	over := make(chan error)
	go func() { over <- r.credential.Obtain(ctx) }()
	<-r.looked
	stop()
	if err := <-over; !errors.Is(err, context.Canceled) {
		t.Errorf("%v", err)
	}
}

func TestRunLogsUnwritableDirectory(t *testing.T) {
	r := newTestCredential(t)
	r.credential.File = filepath.Join(filepath.Dir(r.file), "none", "witness.pem")
	r.keep()
	r.wantLog("no such file")
}

func TestRunRenewsACertificateThatExpiredDuringAnOutage(t *testing.T) {
	r := newTestCredential(t)
	signs := r.answer
	var away atomic.Bool
	r.answer = func(request []byte) (RequestStatus, error) {
		if away.Load() {
			return RequestStatus{}, ErrRequestGone
		}
		return signs(request)
	}
	r.keep()
	r.wantLog("Renewed the certificate")
	away.Store(true)
	for range 20 {
		r.advance(24 * time.Hour)
	}
	r.awaitIdle()
	expired := r.expiry().Before(r.clock.Now())
	away.Store(false)
	r.advance(maxRetryDelay)
	if r.awaitIdle(); !expired || r.expiry().Before(r.clock.Now()) {
		t.Errorf("it had expired: %t, and is good until %s", expired, r.expiry())
	}
}
