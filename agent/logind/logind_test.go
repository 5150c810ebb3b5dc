// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// The paths of these tests' sockets are too long for macOS.
//go:build linux

package logind

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/test/doubles/systembus"
)

// longTimeout is longer than any test waits.
const longTimeout = time.Hour

// host has no units. It has a logind unless that is nil.
type host struct{ logind *systembus.Logind }

func (host) State(string) systembus.State { return systembus.NotFound() }
func (host) Restart(string) string        { return "failed" }
func (h host) Logind() *systembus.Logind  { return h.logind }

// serve serves the host's bus at the socket until the returned function is called.
func serve(t *testing.T, socket string, logind *systembus.Logind) (end func()) {
	t.Helper()
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	over := make(chan error)
	go func() { over <- systembus.Serve(l, host{logind}) }()
	return sync.OnceFunc(func() {
		_ = l.Close()
		if err := <-over; !errors.Is(err, net.ErrClosed) {
			t.Error(err)
		}
	})
}

// agent receives the reports of Listen. told receives each shutdown, and Listen waits until taken is read. status
// receives each reported status.
type agent struct {
	told   chan bool
	sleeps chan time.Duration
	taken  chan struct{}
	status chan wire.Health
}

func listen(t *testing.T, socket string, telling time.Duration) agent {
	t.Helper()
	a := agent{told: make(chan bool, 10), sleeps: make(chan time.Duration, 10), taken: make(chan struct{}), status: make(chan wire.Health, 100)}
	ctx, end := context.WithCancel(context.Background())
	var listening sync.WaitGroup
	listening.Go(func() {
		Listen(ctx, Config{Socket: socket, OnStatus: func(p wire.Health) { a.status <- p }, Log: logr.Discard(), maxDelay: telling,
			after: func(time.Duration) <-chan time.Time { return time.After(time.Millisecond) },
			OnChange: func(ctx context.Context, s State) error {
				if s.Sleeps {
					a.sleeps <- s.Delay
				} else {
					a.told <- s.Down
				}
				select {
				case a.taken <- struct{}{}:
					return nil
				case <-ctx.Done():
					return ctx.Err()
				}
			}})
	})
	t.Cleanup(func() { end(); listening.Wait() })
	return a
}

// await waits until that status is reported.
func (a agent) await(t *testing.T, want wire.Health) {
	t.Helper()
	for {
		select {
		case p := <-a.status:
			if p == want {
				return
			}
		case <-time.After(time.Minute):
			t.Fatalf("the status %q was not reported", want)
		}
	}
}

func TestShutdownDelayedUntilReported(t *testing.T) {
	socket, logind := filepath.Join(t.TempDir(), "bus"), systembus.NewLogind(100*time.Millisecond)
	defer serve(t, socket, logind)()
	a := listen(t, socket, longTimeout)
	a.await(t, wire.Alive)
	// The report is not taken before logind gives up.
	if late := logind.PrepareForShutdown("reboot"); !slices.Equal(late, []string{"Holdfast"}) {
		t.Errorf("late are %v, want Holdfast", late)
	}
	<-a.taken
}

func TestShutdownContinuesOnceReported(t *testing.T) {
	socket, logind := filepath.Join(t.TempDir(), "bus"), systembus.NewLogind(longTimeout)
	defer serve(t, socket, logind)()
	a := listen(t, socket, longTimeout)
	for range 2 { // the second time with a new lock
		a.await(t, wire.Alive)
		down := make(chan []string)
		go func() { down <- logind.PrepareForShutdown("reboot") }()
		if !<-a.told {
			t.Error("a cancelled shutdown was reported, want a shutdown")
		}
		<-a.taken
		if late := <-down; len(late) != 0 {
			t.Errorf("late are %v, want none", late)
		}
		a.await(t, wire.Alive)
		logind.CancelShutdown("reboot")
		if <-a.told {
			t.Error("a shutdown was reported, want a cancelled one")
		}
		<-a.taken
	}
}

func TestShutdownDelayIsLimited(t *testing.T) {
	socket, logind := filepath.Join(t.TempDir(), "bus"), systembus.NewLogind(10*time.Second)
	defer serve(t, socket, logind)()
	a := listen(t, socket, 10*time.Millisecond)
	a.await(t, wire.Alive)
	if late := logind.PrepareForShutdown("poweroff"); len(late) != 0 { // taken is never read
		t.Errorf("late are %v, want none", late)
	}
}

// An agent that starts during a shutdown gets no lock, and must report the shutdown.
func TestListenDuringShutdownReportsIt(t *testing.T) {
	socket, logind := filepath.Join(t.TempDir(), "bus"), systembus.NewLogind(longTimeout)
	defer serve(t, socket, logind)()
	logind.PrepareForShutdown("reboot")
	a := listen(t, socket, longTimeout)
	if !<-a.told {
		t.Error("a cancelled shutdown was reported, want a shutdown")
	}
	<-a.taken
}

// A host without logind must be distinguished from a bus that does not answer. logind must be looked for again.
func TestListenWithoutLogind(t *testing.T) {
	for name, bus := range map[string]bool{"without a bus": false, "with a bus": true} {
		t.Run(name, func(t *testing.T) {
			socket, end := filepath.Join(t.TempDir(), "bus"), func() {}
			if bus {
				end = serve(t, socket, nil)
			}
			a := listen(t, socket, longTimeout)
			if got := <-a.status; got != wire.Dead {
				t.Errorf("the status is %q", got)
			}
			end()
			defer serve(t, socket, systembus.NewLogind(longTimeout))()
			a.await(t, wire.Alive)
			if len(a.told) != 0 {
				t.Errorf("a shutdown was reported: %v", <-a.told)
			}
		})
	}
}

// The pauses grow while there is no bus. After a restart of the bus, the lock is taken again after the shortest one.
func TestLockIsRetakenSoonAfterRestartOfBus(t *testing.T) {
	socket, logind := filepath.Join(t.TempDir(), "bus"), systembus.NewLogind(time.Millisecond)
	a := agent{status: make(chan wire.Health, 100)}
	pauses, over := make(chan time.Duration, 1), make(chan time.Time)
	var listening sync.WaitGroup
	t.Cleanup(listening.Wait)
	listening.Go(func() {
		Listen(t.Context(), Config{Socket: socket, OnStatus: func(p wire.Health) { a.status <- p }, Log: logr.Discard(), maxDelay: longTimeout,
			OnChange: func(ctx context.Context, _ State) error { <-ctx.Done(); return ctx.Err() },
			after:    func(pause time.Duration) <-chan time.Time { pauses <- pause; return over }})
	})
	for <-pauses != retryPeriod {
		over <- time.Time{}
	}
	end := serve(t, socket, systembus.NewLogind(longTimeout))
	over <- time.Time{}
	a.await(t, wire.Alive)
	end()
	if pause := <-pauses; pause != firstRetryDelay {
		t.Errorf("the pause after the end of the bus is %s", pause)
	}
	defer serve(t, socket, logind)()
	over <- time.Time{}
	a.await(t, wire.Alive)
	if late := logind.PrepareForShutdown("reboot"); !slices.Equal(late, []string{"Holdfast"}) {
		t.Errorf("the shutdown is delayed by %v, want Holdfast", late)
	}
}

func TestSleepWaitsUntilItIsAnnounced(t *testing.T) {
	socket, logind := filepath.Join(t.TempDir(), "bus"), systembus.NewLogind(10*time.Minute)
	defer serve(t, socket, logind)()
	a := listen(t, socket, longTimeout)
	for range 2 { // the agent takes its lock again
		<-a.status
		late := make(chan []string, 1)
		go func() { late <- logind.PrepareForSleep() }()
		if delay := <-a.sleeps; delay != 10*time.Minute || len(late) > 0 {
			t.Fatalf("the agent reports a delay of %s, and %d sleeps have begun before the API has taken that", delay, len(late))
		}
		<-a.taken
		if locks := <-late; len(locks) > 0 {
			t.Fatalf("the locks %v were not released", locks)
		}
		<-a.status
		if logind.Wake(); <-a.told {
			t.Fatal("the end of the sleep is reported as a shutdown")
		}
		<-a.taken
	}
}

func TestAgentThatStartsReportsASleepInProgress(t *testing.T) {
	socket, logind := filepath.Join(t.TempDir(), "bus"), systembus.NewLogind(time.Minute)
	defer serve(t, socket, logind)()
	logind.PrepareForSleep()
	if delay := <-listen(t, socket, time.Millisecond).sleeps; delay != time.Minute {
		t.Errorf("the delay is %s", delay)
	}
}
