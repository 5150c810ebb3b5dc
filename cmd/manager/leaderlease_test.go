// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	clocktesting "k8s.io/utils/clock/testing"
)

// fakeLock is a Lease in an API server, seen by the replica "me".
type fakeLock struct {
	resourcelock.Interface
	holder string
	// written is the last record written.
	written resourcelock.LeaderElectionRecord
	failure error
	// duringRequest is called during each write.
	duringRequest func()
	// loseAnswer makes writes succeed but return an error.
	loseAnswer bool
}

func (d *fakeLock) Identity() string { return "me" }

func (d *fakeLock) Get(context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	record := d.written
	record.HolderIdentity = d.holder
	raw, err := json.Marshal(record) // as client-go's lock does
	return &record, raw, errors.Join(err, d.failure)
}

func (d *fakeLock) Update(_ context.Context, r resourcelock.LeaderElectionRecord) error {
	if d.duringRequest != nil {
		d.duringRequest()
	}
	if d.failure == nil {
		d.holder, d.written = r.HolderIdentity, r
	}
	if d.loseAnswer {
		return context.DeadlineExceeded
	}
	return d.failure
}

func (d *fakeLock) Create(ctx context.Context, r resourcelock.LeaderElectionRecord) error {
	return d.Update(ctx, r)
}

type leaseFixture struct {
	*testing.T
	*fakeLock
	lease *leaderLease
	clock *clocktesting.FakeClock
	exits []string
}

func newLeaseFixture(t *testing.T) *leaseFixture {
	o := &leaseFixture{T: t, fakeLock: &fakeLock{}, clock: clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0))}
	o.lease = &leaderLease{Interface: o.fakeLock, clock: o.clock, exit: func(why string) { o.exits = append(o.exits, why) }}
	return o
}

// renew renews the lease; an empty name releases it.
func (o *leaseFixture) renew(name string) error {
	return o.lease.Update(o.Context(), resourcelock.LeaderElectionRecord{HolderIdentity: name})
}

func (o *leaseFixture) checkExits(times int) {
	o.Helper()
	if len(o.exits) != times {
		o.Fatalf("the process ended %d times: %q", len(o.exits), o.exits)
	}
}

func (o *leaseFixture) must(err error) {
	o.Helper()
	if err != nil {
		o.Fatal(err)
	}
}

func TestLeaderLeaseExitsWithoutRenewal(t *testing.T) {
	o := newLeaseFixture(t)
	o.must(o.lease.Create(t.Context(), resourcelock.LeaderElectionRecord{HolderIdentity: "me"}))
	for range 100 {
		o.clock.Step(retryPeriod)
		o.must(o.renew("me"))
	}
	o.checkExits(0)
	o.clock.Step(renewEvery)
	o.failure = errors.New("the API is away")
	// This renewal takes 2 s to succeed. Its lease counts from the start of the request.
	o.duringRequest = func() { o.clock.Step(2 * time.Second); o.failure = nil }
	o.must(o.renew("me"))
	o.duringRequest, o.failure = nil, errors.New("the API is away")
	o.clock.Step(exitAfter - 2*time.Second - time.Millisecond)
	if err := o.renew("me"); err == nil {
		t.Error("the failed renewal returned no error")
	}
	o.checkExits(0)
	o.clock.Step(time.Millisecond)
	o.checkExits(1)
}

// TestLeaderLeaseSkipsEarlyRenewal checks that a skipped renewal does not extend the lease.
func TestLeaderLeaseSkipsEarlyRenewal(t *testing.T) {
	o := newLeaseFixture(t)
	o.must(o.renew("me"))
	sent := 0
	o.duringRequest = func() { sent++ }
	o.clock.Step(renewEvery - time.Millisecond)
	o.must(o.renew("me"))
	if sent != 0 {
		t.Error("an early renewal was sent")
	}
	o.clock.Step(exitAfter - renewEvery)
	o.checkExits(0)
	o.clock.Step(time.Millisecond)
	o.checkExits(1)
	o.must(o.renew("me"))
	if sent != 1 {
		t.Error("the next renewal was not sent")
	}
}

// TestLeaderLeaseRenewalsAreDistinct includes renewals whose response is lost. client-go repeats them with the same
// time.
func TestLeaderLeaseRenewalsAreDistinct(t *testing.T) {
	o := newLeaseFixture(t)
	candidate := &leaderLease{Interface: o.fakeLock, clock: o.clock, exit: func(why string) { t.Error(why) }}
	seen := map[string]int{}
	sees := func(n int) {
		_, raw, err := candidate.Get(t.Context())
		o.must(err)
		if before, again := seen[string(raw)]; again {
			t.Errorf("writes %d and %d have the same raw record: %s", n, before, raw)
		}
		seen[string(raw)] = n
	}
	for n := range 12 {
		first := resourcelock.LeaderElectionRecord{HolderIdentity: "me", RenewTime: metav1.Time{Time: o.clock.Now()}}
		o.loseAnswer = true
		if o.lease.Update(t.Context(), first) == nil {
			t.Fatal("the renewal with a lost response returned no error")
		}
		sees(2 * n)
		o.loseAnswer = false
		o.clock.Step(retryPeriod)
		o.must(o.lease.Update(t.Context(), first))
		sees(2*n + 1)
		o.clock.Step(2*time.Second - retryPeriod)
	}
}

func TestLeaderLeaseRelease(t *testing.T) {
	o := newLeaseFixture(t)
	if err := o.renew(""); !errors.Is(err, errNotReleased) {
		t.Errorf("released a lease that it does not hold: %v", err)
	}
	o.must(o.renew("me"))
	o.clock.Step(renewDeadline)
	if err := o.renew(""); !errors.Is(err, errNotReleased) || o.holder != "me" {
		t.Errorf("released a lease after failed renewals: %v, holder %q", err, o.holder)
	}
	o.must(o.renew("me"))
	o.clock.Step(renewDeadline - time.Millisecond)
	o.must(o.renew(""))
	if o.holder != "" || o.lease.LeadingFor() != 0 {
		t.Errorf("holder %q after the release, leading for %s", o.holder, o.lease.LeadingFor())
	}
	for range 2 {
		o.must(o.renew("me"))
		if o.holder != "me" {
			t.Error("the lease was not acquired again after its release")
		}
		o.must(o.renew(""))
	}
	o.clock.Step(time.Hour)
	o.checkExits(0)
}

func TestLeaderLeaseExitsWhenTaken(t *testing.T) {
	o := newLeaseFixture(t)
	o.holder = "another"
	look := func() {
		_, _, err := o.lease.Get(t.Context())
		o.must(err)
	}
	look()
	o.checkExits(0) // normal on a standby
	o.must(o.renew("me"))
	look()
	o.checkExits(0)
	o.holder = "another"
	look()
	o.checkExits(1)
}

func TestLeaderLeaseLeadingFor(t *testing.T) {
	o := newLeaseFixture(t)
	if o.lease.LeadingFor() != 0 {
		t.Error("leading before the lease was acquired")
	}
	o.must(o.renew("me"))
	if o.lease.LeadingFor() == 0 {
		t.Error("not leading after the lease was acquired")
	}
	o.clock.Step(time.Second)
	o.must(o.renew("me"))
	o.clock.Step(time.Second)
	if o.lease.LeadingFor() != 2*time.Second {
		t.Errorf("leading for %s, want 2s", o.lease.LeadingFor())
	}
}

// TestLeaderLeaseTimings checks the arithmetic in docs/adr/0014-one-leader-and-the-next-within-seven-seconds.md. The
// tests TestElection... measure it.
func TestLeaderLeaseTimings(t *testing.T) {
	const (
		jitter   = 22 * retryPeriod / 10  // client-go waits for 1 to 2.2 periods
		requests = 500 * time.Millisecond // one read and one write
		stall    = 2 * time.Second        // of the API server
		attempt  = renewEvery + retryPeriod + renewDeadline
	)
	if worst := leaseDuration + 2*jitter + requests; worst > 7*time.Second {
		t.Errorf("a change of leader takes up to %s, want 7s at most", worst)
	}
	if leaseDuration%time.Second != 0 {
		t.Error("leaseDuration must be whole seconds")
	}
	if left := leaseDuration - exitAfter - exitWithin; left < 500*time.Millisecond {
		t.Errorf("only %s between the exit of a leader and the start of the next", left)
	}
	if renewDeadline < stall+retryPeriod+requests || attempt > exitAfter {
		t.Errorf("client-go gives up after %s, want a time between a stall of the API server and exitAfter", attempt)
	}
}

// TestLeaderLeaseCopiesConfig checks that the short timeout does not apply to other clients, because it would end their
// watches.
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
