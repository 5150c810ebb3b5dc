// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/agent/lease"
	"github.com/holdfast-dev/holdfast/agent/watchdog"
	"github.com/holdfast-dev/holdfast/agent/wire"
)

// fakeLeaseAPI is an API server with one Lease, whose version changes with each write.
type fakeLeaseAPI struct {
	*testing.T
	lease   coordinationv1.Lease
	version int
	// loseAnswer: writes are taken, but the client gets an error.
	loseAnswer bool
	// deleted: the Lease does not exist, and a write with a UID does not create it.
	deleted bool
	// unchanged: a write changes nothing, so the version stays.
	unchanged bool
}

func (s *fakeLeaseAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPatch || r.URL.Path != "/apis/coordination.k8s.io/v1/namespaces/place/leases/host-1" || r.URL.Query().Get("force") != "true" {
		s.Errorf("unexpected request %s %s", r.Method, r.URL)
	}
	var sent coordinationv1.Lease
	if err := json.NewDecoder(r.Body).Decode(&sent); err != nil {
		s.Error(err)
	}
	if s.deleted && sent.UID != "" {
		w.WriteHeader(http.StatusConflict)
		return
	}
	if sent.ResourceVersion != "" && sent.ResourceVersion != strconv.Itoa(s.version) {
		w.WriteHeader(http.StatusConflict)
		return
	}
	if !s.unchanged {
		s.version++
	}
	s.lease = sent
	s.lease.ResourceVersion, s.lease.UID = strconv.Itoa(s.version), "u1"
	if s.loseAnswer {
		w.WriteHeader(http.StatusGatewayTimeout)
		return
	}
	if err := json.NewEncoder(w).Encode(s.lease); err != nil {
		s.Error(err)
	}
}

func (s *fakeLeaseAPI) selfFence() string { return s.lease.Annotations[wire.AnnotationSelfFence] }

func newFakeLeaseAPI(t *testing.T) (*fakeLeaseAPI, *leaseClient) {
	s := &fakeLeaseAPI{T: t}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	token := filepath.Join(t.TempDir(), "token")
	must(t, os.WriteFile(token, []byte("x"), 0o600))
	return s, &leaseClient{namespace: "place", node: "host-1", apiServer: apiServer{url: server.URL, client: server.Client(), tokens: []string{token}}}
}

func TestLeaseAnnouncesSelfFence(t *testing.T) {
	s, l := newFakeLeaseAPI(t)
	renewal := lease.Renewal{BootID: "b1", At: time.Unix(1_700_000_000, 0), Interval: time.Second, Heartbeat: true, ResetWithin: 40 * time.Second}
	must(t, l.Write(t.Context(), renewal))
	if s.selfFence() != "" || s.lease.Annotations[wire.AnnotationPulse] != "true" || *s.lease.Spec.HolderIdentity != "b1" {
		t.Errorf("before the version is known the Lease is %+v", s.lease)
	}
	must(t, l.Write(t.Context(), renewal))
	if s.selfFence() != "40" || s.lease.Annotations[wire.AnnotationSelfFenceFeeds] != "2" {
		t.Errorf("after the second write the Lease is %+v", s.lease)
	}
	must(t, l.announceDisarm(t.Context(), "b1"))
	if s.selfFence() != "" {
		t.Errorf("before the watchdog is disarmed the Lease is %+v", s.lease)
	}
}

// A renewal is asked for whenever the Lease lags behind the watchdog, and only then.
func TestLeaseFollowsTheWatchdog(t *testing.T) {
	s, l := newFakeLeaseAPI(t)
	l.outdated = make(chan struct{}, 1)
	asked := func() bool {
		select {
		case <-l.outdated:
			return true
		default:
			return false
		}
	}
	bounded := lease.Renewal{BootID: "b1", Interval: time.Second, ResetWithin: 40 * time.Second}
	if must(t, l.Write(t.Context(), bounded)); !asked() {
		t.Error("no renewal follows one that had to leave the bound out")
	}
	if must(t, l.Write(t.Context(), bounded)); asked() || s.lease.Annotations[wire.AnnotationStandby] != "" {
		t.Errorf("another renewal is asked for, or the armed watchdog stands by: %q", s.lease.Annotations)
	}
	l.setWatchdog(watchdog.State{Standby: true})
	must(t, l.Write(t.Context(), lease.Renewal{BootID: "b1", Interval: time.Second}))
	if !asked() || s.selfFence() != "" || s.lease.Annotations[wire.AnnotationStandby] != "true" {
		t.Errorf("no renewal was asked for, or the watchdog does not stand by: %q", s.lease.Annotations)
	}
}

// A bound that systemd can exceed is withdrawn, and the Lease says why for as long as that lasts.
func TestLeaseSaysWhyThereIsNoBound(t *testing.T) {
	s, l := newFakeLeaseAPI(t)
	l.unavailable = []string{"it has no nf_tables"}
	bounded := lease.Renewal{BootID: "b1", Interval: time.Second, ResetWithin: 40 * time.Second}
	must(t, l.Write(t.Context(), bounded))
	must(t, l.Write(t.Context(), bounded))
	l.setWatchdog(watchdog.State{NoProof: errors.New("set RebootWatchdogSec=0")})
	must(t, l.Write(t.Context(), lease.Renewal{BootID: "b1", Interval: time.Second}))
	if s.selfFence() != "" || s.lease.Annotations[wire.AnnotationUnable] != "it has no nf_tables; its watchdog gives no proof: set RebootWatchdogSec=0" {
		t.Errorf("with the setting the annotations are %q", s.lease.Annotations)
	}
	l.setWatchdog(watchdog.State{})
	must(t, l.Write(t.Context(), bounded))
	if s.selfFence() != "40" || s.lease.Annotations[wire.AnnotationUnable] != "it has no nf_tables" {
		t.Errorf("without the setting the annotations are %q", s.lease.Annotations)
	}
}

// The write before the watchdog is disarmed may be the last one before the host is down. It must not remove an
// announced shutdown.
func TestLeaseKeepsShutdownWhenDisarming(t *testing.T) {
	s, l := newFakeLeaseAPI(t)
	at := time.Date(2026, 12, 22, 18, 0, 0, 0, time.UTC)
	must(t, l.Write(t.Context(), lease.Renewal{BootID: "b1", Interval: time.Second, Shutdown: wire.Shutdown{Announced: true, BootID: "b1", At: at}}))
	must(t, l.announceDisarm(t.Context(), "b1"))
	if got := s.lease.Annotations[wire.AnnotationShutdown]; got != "Announced 2026-12-22T18:00:00Z b1" {
		t.Errorf("the shutdown annotation is %q", got)
	}
	must(t, l.Write(t.Context(), lease.Renewal{BootID: "b1", Interval: time.Second}))
	if got, says := s.lease.Annotations[wire.AnnotationShutdown]; says {
		t.Errorf("without a shutdown the annotation is %q", got)
	}
}

// A write from before the disarming that arrives after it must not announce the reset bound again.
func TestLeaseRefusesLateWrite(t *testing.T) {
	s, l := newFakeLeaseAPI(t)
	renewal := lease.Renewal{BootID: "b1", Interval: time.Second, ResetWithin: 40 * time.Second}
	must(t, l.Write(t.Context(), renewal))
	must(t, l.Write(t.Context(), renewal))
	late := &leaseClient{apiServer: l.apiServer, namespace: l.namespace, node: l.node, version: l.version, uid: l.uid}
	must(t, l.announceDisarm(t.Context(), "b1"))
	if err := late.Write(t.Context(), renewal); err == nil || !strings.Contains(err.Error(), "409") || s.selfFence() != "" {
		t.Errorf("%v; the bound in the Lease is %q", err, s.selfFence())
	}
	if late.version != "" {
		t.Error("the client keeps an outdated version")
	}
	must(t, late.Write(t.Context(), renewal))
	must(t, late.Write(t.Context(), renewal))
	if s.selfFence() != "40" {
		t.Error("the bound is not announced again")
	}
}

// A deleted Lease must not stop the agent's contacts.
func TestLeaseRecreatedAfterDelete(t *testing.T) {
	s, l := newFakeLeaseAPI(t)
	renewal := lease.Renewal{BootID: "b1", Interval: time.Second, ResetWithin: 40 * time.Second}
	must(t, l.Write(t.Context(), renewal))
	s.deleted = true
	if err := l.Write(t.Context(), renewal); err == nil {
		t.Error("a write with the UID of a deleted Lease was taken")
	}
	must(t, l.Write(t.Context(), renewal))
}

// A write whose answer is lost may have been taken. The next write finds out.
func TestLeaseWriteAfterLostAnswer(t *testing.T) {
	s, l := newFakeLeaseAPI(t)
	renewal := lease.Renewal{BootID: "b1", Interval: time.Second, ResetWithin: 40 * time.Second}
	must(t, l.Write(t.Context(), renewal))
	s.loseAnswer = true
	if err := l.Write(t.Context(), renewal); err == nil {
		t.Error("a lost answer counts as success")
	}
	s.loseAnswer = false
	if err := l.Write(t.Context(), renewal); err == nil {
		t.Error("a write with an outdated version was taken")
	}
	must(t, l.Write(t.Context(), renewal))
	must(t, l.Write(t.Context(), renewal))
	if s.selfFence() != "40" {
		t.Errorf("the bound is %q", s.selfFence())
	}
}

// A write that changes nothing is invisible to readers of the Lease, so it must not count as a contact. It happens if
// the host's clock stands still, or is set back by exactly the time that has passed.
func TestLeaseUnchangedIsError(t *testing.T) {
	s, l := newFakeLeaseAPI(t)
	renewal := lease.Renewal{BootID: "b1", At: time.Unix(1_700_000_000, 0), Interval: time.Second, ResetWithin: 40 * time.Second}
	must(t, l.Write(t.Context(), renewal))
	must(t, l.Write(t.Context(), renewal))
	s.unchanged = true
	if err := l.Write(t.Context(), renewal); err == nil || !strings.Contains(err.Error(), "wrote nothing") {
		t.Errorf("%v", err)
	}
	s.unchanged = false
	must(t, l.Write(t.Context(), renewal))
}

// A touch without a heartbeat repeats the last renewal, sets acquireTime, and announces nothing.
func TestLeaseTouchSetsAcquireTime(t *testing.T) {
	s, l := newFakeLeaseAPI(t)
	renewal := lease.Renewal{BootID: "b1", At: time.Unix(1_700_000_000, 0), Interval: time.Second, Touched: time.Unix(1_700_000_007, 0)}
	must(t, l.Write(t.Context(), renewal))
	if s.lease.Spec.AcquireTime == nil || !s.lease.Spec.AcquireTime.Equal(&metav1.MicroTime{Time: renewal.Touched}) || !s.lease.Spec.RenewTime.Equal(&metav1.MicroTime{Time: renewal.At}) || len(s.lease.Annotations) != 0 {
		t.Errorf("the Lease is %+v", s.lease)
	}
}
