// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/uuid"
	typed "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/client-go/tools/record"
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
)

// Timings of leader election. docs/adr/0014-one-leader-and-the-next-within-seven-seconds.md derives them.
const (
	// shortLease is the Lease's duration on a quick API server. longLease is that on a slow one: it outlasts two writes of
	// nearly requestTimeout, because it counts from the start of one, and is extended at the end of the next.
	shortLease, longLease = 5 * time.Second, 15 * time.Second
	// slowFor is how long the API server counts as slow after a write has taken slowAfter.
	slowFor = evidence.SlowFor
	// waryFor is how long the Lease stays long after a slow write has cost a leader the lead, and after each further slow write.
	// A disk that stalls usually does so again.
	waryFor = time.Hour
	// lateBy is how much later than the one before a renewal must have arrived to explain the end of its leader.
	lateBy = 2 * time.Second
	// renewEvery is how often a leader writes its Lease. client-go renews every retryPeriod, and leaderLease skips the
	// renewals in between.
	renewEvery = time.Second
	// exitMargin is how long before the end of its lease a process exits that could not renew it.
	exitMargin = time.Second
	// renewDeadline is when client-go gives up. It counts from a later moment than any lease, so leaderLease is first.
	renewDeadline = longLease - exitMargin
	// retryPeriod is the interval of client-go's tries. A candidate reads the lease at intervals of up to 2.2 times
	// this value.
	retryPeriod = 150 * time.Millisecond
	// callDeadline is how long a reconcile waits for a device or an agent. Slower calls continue in the background, for
	// as long as the journal allows.
	callDeadline = journal.DefaultCallDeadline
	// exitWithin bounds the exit itself, in case the log or the disk with the program hangs.
	exitWithin = 500 * time.Millisecond
)

// leaderLease is the managers' Lease as held by this replica. It ends the process before another replica can acquire
// the Lease, and only releases the Lease if no action may still be running. It implements resourcelock.Interface.
type leaderLease struct {
	leases   typed.LeaseInterface
	name     types.NamespacedName
	identity string
	// events, if set, is told of changes of leadership.
	events record.EventRecorder
	// exit ends the process and does not return.
	exit func(why string)
	// warnNext, if set, tells the process that replaces this one that a slow write has ended it.
	warnNext func()
	// waryFor is the constant of that name, except in tests.
	waryFor time.Duration

	// Only client-go's goroutine uses these two. stored is the Lease as last read or written.
	stored   *coordinationv1.Lease
	lastRead observedLease

	mu           sync.Mutex
	leadingSince time.Time // start of the request that acquired the lease; zero while not leading
	lastRenewal  time.Time // start of the last successful renewal
	leadsUntil   time.Time
	expiryTimer  *time.Timer
	slowUntil    time.Time
	waryUntil    time.Time
	openSince    time.Time // start of the renewal that has no answer yet; zero if there is none
}

// observedLease is the Lease as last read, and when this content was first read.
type observedLease struct {
	record resourcelock.LeaderElectionRecord
	raw    []byte
	at     time.Time
	// late is true if this renewal took much longer to arrive than the one before.
	late bool
}

// next returns the Lease after a read that has found it changed. It compares intervals, never the clocks of two hosts.
func (o observedLease) next(record resourcelock.LeaderElectionRecord, raw []byte) observedLease {
	delay := time.Since(o.at) - record.RenewTime.Sub(o.record.RenewTime.Time)
	return observedLease{record, raw, time.Now(), record.HolderIdentity != "" && record.HolderIdentity == o.record.HolderIdentity && delay >= lateBy}
}

// envEndedBySlowWrite is set in the environment of a process that replaces a leader whose renewal had no answer in time.
const envEndedBySlowWrite = "HOLDFAST_ENDED_BY_SLOW_WRITE"

var (
	errNotReleased  = errors.New("leader lease not released: actions may still be running; it will expire")
	errAcquiredLate = errors.New("the API server is slow, so too little is left of the leader lease; asking for a longer one")
)

// newLeaderLease returns the managers' Lease in a namespace. exit ends the process, as exitProcess does. When ctx ends,
// the process has been asked to exit and does not restart itself.
func newLeaderLease(ctx context.Context, config *rest.Config, namespace string, exit func(why string, anew bool)) (*leaderLease, error) {
	config = rest.AddUserAgent(rest.CopyConfig(config), "leader-election") // AddUserAgent changes its argument
	client, err := typed.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	host, err := os.Hostname()
	if err != nil {
		return nil, err
	}
	lease := &leaderLease{
		leases: client.Leases(namespace), name: types.NamespacedName{Namespace: namespace, Name: admission.ManagersLease},
		identity: host + "_" + string(uuid.NewUUID()), exit: func(why string) { exit(why, ctx.Err() == nil) },
		waryFor: waryFor, warnNext: func() { _ = os.Setenv(envEndedBySlowWrite, "true") }, // it fails only for invalid names
	}
	if os.Getenv(envEndedBySlowWrite) != "" {
		lease.becomeWary()
	}
	return lease, os.Unsetenv(envEndedBySlowWrite)
}

// Identity implements resourcelock.Interface.
func (t *leaderLease) Identity() string { return t.identity }

// Describe implements resourcelock.Interface.
func (t *leaderLease) Describe() string { return t.name.String() }

// RecordEvent implements resourcelock.Interface.
func (t *leaderLease) RecordEvent(what string) {
	if t.events != nil {
		t.events.Eventf(t.stored, corev1.EventTypeNormal, "LeaderElection", "%s %s", t.identity, what)
	}
}

// exitProcess ends this process, and restarts it as a standby if anew is true. If that takes longer than exitWithin,
// the process exits.
func exitProcess(why string, anew bool) {
	time.AfterFunc(exitWithin, func() { os.Exit(1) })
	log := ctrl.Log.WithName("leader-lease")
	log.Info("This process ends at once", "because", why)
	if anew {
		log.Error(restartAsStandby(), "Cannot restart as a standby, exiting")
	}
	os.Exit(1)
}

// Get implements resourcelock.Interface. It ends the process if another replica holds the lease that this one believes
// to hold.
//
// A candidate waits for the duration in the record, after the last change of the raw record. That has times in microseconds,
// so that two renewals within one second do not look the same.
func (t *leaderLease) Get(ctx context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	lease, err := firstAnswer(ctx, readCopies, func(ctx context.Context, _ bool) (*coordinationv1.Lease, error) {
		return t.leases.Get(ctx, t.name.Name, metav1.GetOptions{})
	})
	if apierrors.IsNotFound(err) {
		return t.recordOfDeleted(err)
	}
	if err != nil {
		return nil, nil, err
	}
	t.stored = lease
	record := resourcelock.LeaseSpecToLeaderElectionRecord(&lease.Spec)
	if record.HolderIdentity != "" && record.HolderIdentity != t.identity && t.LeadingFor() > 0 {
		t.exit("the lease was taken by " + record.HolderIdentity)
	}
	raw, err := json.Marshal(lease.Spec)
	if !bytes.Equal(raw, t.lastRead.raw) {
		t.lastRead = t.lastRead.next(*record, raw)
	}
	return record, raw, err
}

// recordOfDeleted returns the last record if the Lease was deleted, until that record has expired. Its holder still
// leads until its next renewal fails, and then creates a new Lease.
func (t *leaderLease) recordOfDeleted(notFound error) (*resourcelock.LeaderElectionRecord, []byte, error) {
	last := t.lastRead
	lasts := time.Duration(last.record.LeaseDurationSeconds) * time.Second
	if t.LeadingFor() > 0 || last.record.HolderIdentity == "" || time.Since(last.at) >= lasts {
		return nil, nil, notFound
	}
	return &last.record, last.raw, nil
}

// Create implements resourcelock.Interface.
func (t *leaderLease) Create(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	return t.renew(ctx, metav1.ObjectMeta{Namespace: t.name.Namespace, Name: t.name.Name}, record)
}

// Update implements resourcelock.Interface. It skips renewals within renewEvery of the last one. A skipped renewal does
// not extend the lease here either.
func (t *leaderLease) Update(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	switch {
	case record.HolderIdentity != t.identity:
		return t.release(ctx, record)
	case t.justRenewed():
		return nil
	default:
		return t.renew(ctx, t.stored.ObjectMeta, record)
	}
}

// store writes a record over one version of the Lease, or creates the Lease if there is no version.
func (t *leaderLease) store(
	ctx context.Context, over metav1.ObjectMeta, record resourcelock.LeaderElectionRecord,
) (*coordinationv1.Lease, error) {
	lease := &coordinationv1.Lease{ObjectMeta: over, Spec: resourcelock.LeaderElectionRecordToLeaseSpec(&record)}
	if over.ResourceVersion == "" {
		return t.leases.Create(ctx, lease, metav1.CreateOptions{})
	}
	return t.leases.Update(ctx, lease, metav1.UpdateOptions{})
}

// release gives the lease up on a normal stop, when all controllers have ended. client-go also asks for that after
// renewDeadline, before it stops the controllers.
func (t *leaderLease) release(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	if !t.IsLeader() {
		return errNotReleased
	}
	t.mu.Lock()
	t.leadingSince, t.leadsUntil = time.Time{}, time.Time{}
	t.mu.Unlock()
	ctx, done := context.WithTimeout(ctx, requestTimeout)
	defer done()
	_, err := t.store(ctx, t.stored.ObjectMeta, record)
	return err
}

// renew acquires or renews the lease. All copies of the request name the same version, so at most one of them is stored, and
// none after a later renewal.
func (t *leaderLease) renew(ctx context.Context, over metav1.ObjectMeta, record resourcelock.LeaderElectionRecord) error {
	sent := time.Now()
	record.RenewTime = metav1.Time{Time: sent} // client-go's second try has the time of its first, and might change nothing that others see
	if t.lastRead.late && t.LeadingFor() == 0 {
		t.becomeWary() // the last leader's last renewal came too late
	}
	duration := t.beginRenewal(sent)
	lease, err := firstAnswer(ctx, writeCopies, func(ctx context.Context, isCopy bool) (*coordinationv1.Lease, error) {
		record := record
		if record.LeaseDurationSeconds = int(duration.Seconds()); isCopy {
			t.noteSlow()
			record.LeaseDurationSeconds = int(longLease.Seconds())
		}
		return t.store(ctx, over, record)
	})
	t.mu.Lock()
	t.openSince = time.Time{}
	t.mu.Unlock()
	if time.Since(sent) >= slowAfter {
		t.noteSlow()
	}
	if err != nil {
		return err
	}
	t.stored = lease
	return t.endRenewal(sent, time.Duration(ptr.Deref(lease.Spec.LeaseDurationSeconds, 0))*time.Second)
}

// beginRenewal chooses the duration of a renewal. A shorter duration counts from now, because others may see it
// although its answer is lost. A longer one counts only in endRenewal.
func (t *leaderLease) beginRenewal(sent time.Time) (duration time.Duration) {
	if duration = shortLease; t.WritesAreSlow() || t.isWary() {
		duration = longLease
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if end := sent.Add(duration - exitMargin); end.Before(t.leadsUntil) {
		t.leadUntil(end)
	}
	t.openSince = sent
	return duration
}

// endRenewal counts an acknowledged lease from when it was asked for, because others may have seen it from then on.
func (t *leaderLease) endRenewal(sent time.Time, duration time.Duration) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.leadingSince.IsZero() {
		if duration < longLease && time.Since(sent) >= slowAfter {
			return errAcquiredLate
		}
		t.leadingSince = sent
	}
	t.lastRenewal = sent
	t.leadUntil(sent.Add(duration - exitMargin))
	return nil
}

// leadUntil sets when the process ends. The caller holds mu.
func (t *leaderLease) leadUntil(end time.Time) {
	if t.expiryTimer != nil {
		t.expiryTimer.Stop()
	}
	t.leadsUntil = end
	t.expiryTimer = time.AfterFunc(time.Until(end), func() {
		if !t.IsLeader() && t.LeadingFor() > 0 { // neither renewed nor released meanwhile
			if t.awaitsSlowWrite() && t.warnNext != nil {
				t.warnNext()
			}
			t.exit("the lease could not be renewed in time")
		}
	})
}

func (t *leaderLease) justRenewed() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !t.leadingSince.IsZero() && time.Since(t.lastRenewal) < renewEvery
}

func (t *leaderLease) noteSlow() {
	if !t.WritesAreSlow() {
		ctrl.Log.WithName("leader-lease").Info("The API server is slow to write the Lease; asking for a longer one", "duration", longLease)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.slowUntil = time.Now().Add(slowFor); time.Now().Before(t.waryUntil) {
		t.waryUntil = time.Now().Add(t.waryFor)
	}
}

// awaitsSlowWrite reports whether a renewal has been open for long. One to a server that cannot be reached fails sooner.
func (t *leaderLease) awaitsSlowWrite() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !t.openSince.IsZero() && time.Since(t.openSince) >= lateBy
}

func (t *leaderLease) becomeWary() {
	if !t.isWary() {
		ctrl.Log.WithName("leader-lease").Info("A slow write has ended the last leader; this process will ask for a longer Lease", "duration", longLease, "for", t.waryFor)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.waryUntil = time.Now().Add(t.waryFor)
}

func (t *leaderLease) isWary() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Now().Before(t.waryUntil)
}

// WritesAreSlow reports whether a write of the Lease has recently taken slowAfter or longer.
func (t *leaderLease) WritesAreSlow() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Now().Before(t.slowUntil)
}

// IsLeader reports whether no other replica can hold the lease. A process that was suspended learns it here before its
// timers fire.
func (t *leaderLease) IsLeader() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Now().Before(t.leadsUntil)
}

// LeadingFor returns how long this replica has led, or 0 if it does not lead.
func (t *leaderLease) LeadingFor() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.leadingSince.IsZero() {
		return 0
	}
	return max(time.Since(t.leadingSince), 1)
}
