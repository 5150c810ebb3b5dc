// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// heldLease is the lock of the replica "me", without an elector.
type heldLease struct {
	*leaderLease
	t      *testing.T
	server *leaseServer
	exited atomic.Bool
}

// testHeldLease runs a test when the first renewal is due.
func testHeldLease(t *testing.T, test func(t *testing.T, l *heldLease)) {
	synctest.Test(t, func(t *testing.T) {
		l := &heldLease{t: t, server: &leaseServer{network: quick}}
		l.leaderLease = &leaderLease{leases: &candidate{server: l.server}, identity: "me", exit: func(string) { l.exited.Store(true) }}
		if l.IsLeader() || l.LeadingFor() != 0 || !errors.Is(l.write(""), errNotReleased) {
			t.Fatal("it leads before it has the lease")
		}
		l.must(l.Create(t.Context(), resourcelock.LeaderElectionRecord{HolderIdentity: "me"}))
		time.Sleep(renewEvery - latency)
		test(t, l)
	})
}

// write renews the lease; an empty name releases it.
func (l *heldLease) write(holder string) error {
	return l.Update(l.t.Context(), resourcelock.LeaderElectionRecord{HolderIdentity: holder})
}

func (l *heldLease) read() []byte {
	_, raw, err := l.Get(l.t.Context())
	l.must(err)
	return raw
}

func (l *heldLease) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *heldLease) checkExitsAt(end time.Time) {
	l.t.Helper()
	if time.Sleep(time.Until(end) - time.Millisecond); l.exited.Load() || !l.IsLeader() {
		l.t.Error("the lead ends too early")
	}
	if time.Sleep(2 * time.Millisecond); !l.exited.Load() || l.IsLeader() {
		l.t.Error("the lead ends too late")
	}
}

// TestLeaderLeaseExitsWithoutRenewal checks that a lease counts from the start of its request.
func TestLeaderLeaseExitsWithoutRenewal(t *testing.T) {
	for renewals, lasts := range map[int]time.Duration{1: 4 * time.Second, 2: 14 * time.Second} {
		testHeldLease(t, func(_ *testing.T, l *heldLease) {
			l.server.set(writesMeet(fate{after: 1500 * time.Millisecond}))
			var sent time.Time
			for range renewals {
				sent = time.Now()
				l.must(l.write("me"))
			}
			l.checkExitsAt(sent.Add(lasts))
		})
	}
}

func TestLeaderLeaseIsNotExtendedBySkippedRenewal(t *testing.T) {
	testHeldLease(t, func(_ *testing.T, l *heldLease) {
		sent := time.Now()
		l.must(l.write("me"))
		time.Sleep(renewEvery / 2)
		l.must(l.write("me"))
		l.checkExitsAt(sent.Add(4 * time.Second))
	})
}

// TestLeaderLeaseRenewalsAreDistinct loses an answer. client-go then repeats its record, within the same second.
func TestLeaderLeaseRenewalsAreDistinct(t *testing.T) {
	testHeldLease(t, func(t *testing.T, l *heldLease) {
		l.server.set(writesMeet(fate{after: never}))
		ctx, done := context.WithTimeout(t.Context(), 2*latency)
		defer done()
		if l.Update(ctx, resourcelock.LeaderElectionRecord{HolderIdentity: "me"}) == nil {
			t.Fatal("the renewal with a lost answer returned no error")
		}
		l.server.set(quick)
		first := l.read()
		if l.must(l.write("me")); bytes.Equal(first, l.read()) {
			t.Errorf("both writes have the raw record %s", first)
		}
	})
}

func TestLeaderLeaseRelease(t *testing.T) {
	testHeldLease(t, func(t *testing.T, l *heldLease) {
		if l.must(l.write("")); *l.server.lease.Spec.HolderIdentity != "" || l.IsLeader() || l.LeadingFor() != 0 {
			t.Error("it leads after the release")
		}
		if time.Sleep(time.Hour); l.exited.Load() {
			t.Error("a released lease has ended the process")
		}
	})
	testHeldLease(t, func(t *testing.T, l *heldLease) {
		l.noteSlow()
		l.must(l.write("me"))
		time.Sleep(renewDeadline)
		if err := l.write(""); !errors.Is(err, errNotReleased) || *l.server.lease.Spec.HolderIdentity != "me" {
			t.Errorf("released a lease after failed renewals: %v", err)
		}
	})
}

func TestLeaderLeaseExitsWhenTaken(t *testing.T) {
	testHeldLease(t, func(t *testing.T, l *heldLease) {
		for _, holder := range []string{"me", "another"} {
			l.server.lease.Spec.HolderIdentity = &holder
			if l.read(); l.exited.Load() != (holder != "me") {
				t.Errorf("holder %s: the process has ended: %t", holder, l.exited.Load())
			}
		}
	})
}

func TestLeaderLeaseLeadingFor(t *testing.T) {
	testHeldLease(t, func(t *testing.T, l *heldLease) {
		if l.must(l.write("me")); l.LeadingFor() != renewEvery+latency {
			t.Errorf("leading for %s", l.LeadingFor())
		}
	})
}

func TestLeaderLeaseCopiesConfig(t *testing.T) {
	config := &rest.Config{Host: "https://127.0.0.1:6443", UserAgent: "manager"}
	if _, err := newLeaderLease(t.Context(), config, "holdfast-system", nil); err != nil {
		t.Fatal(err)
	}
	if config.Timeout != 0 || config.UserAgent != "manager" {
		t.Errorf("the shared config was changed: timeout %s, user agent %q", config.Timeout, config.UserAgent)
	}
}

func TestLeaderLeaseRestartsUnlessAskedToEnd(t *testing.T) {
	signals, terminate := context.WithCancel(t.Context())
	var restarts bool
	lease, err := newLeaderLease(signals, &rest.Config{Host: "https://127.0.0.1:6443"}, "holdfast-system", func(_ string, anew bool) { restarts = anew })
	if err != nil {
		t.Fatal(err)
	}
	if lease.exit("cut off"); !restarts {
		t.Error("a leader that lost its lease does not become a standby")
	}
	terminate()
	if lease.exit("cut off"); restarts {
		t.Error("a leader that was asked to end becomes a standby")
	}
}

// TestLeaderLeaseWarnsOnlyTheNextProcess passes the environment on, as restartAsStandby does.
func TestLeaderLeaseWarnsOnlyTheNextProcess(t *testing.T) {
	t.Setenv(envEndedBySlowWrite, "")
	for process, warned := range []bool{false, true, false} {
		lease, err := newLeaderLease(t.Context(), &rest.Config{Host: "https://127.0.0.1:6443"}, "holdfast-system", nil)
		if err != nil || lease.isWary() != warned {
			t.Fatalf("process %d is wary: %v, %v", process, lease.isWary(), err)
		}
		if process == 0 {
			lease.warnNext()
		}
	}
}
