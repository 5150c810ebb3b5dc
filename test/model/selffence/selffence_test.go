// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package selffence tests self-fencing with the agent's own code, an emulated watchdog, and an API that is unreachable,
// slow or late. The manager's own code watches the Lease. It must conclude that the host was reset only after the
// reset.
package selffence

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/clock"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/agent/gossip"
	"github.com/holdfast-dev/holdfast/agent/lease"
	"github.com/holdfast-dev/holdfast/agent/watchdog"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/seed"
)

const (
	scenarios   = 400
	maxDuration = 6 * time.Minute
	boot        = "b1"
)

// randomSource is the source of all random numbers of a scenario. It is safe for concurrent use.
type randomSource struct {
	mu  sync.Mutex
	rng *rand.Rand
}

func (d *randomSource) upTo(most time.Duration) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Duration(d.rng.Int64N(int64(most) + 1))
}

// oneIn returns true once in n times on average.
func (d *randomSource) oneIn(n int64) bool { return d.upTo(time.Duration(n-1)) == 0 }

// fakeAPI is an API server with one Lease. It takes each write sooner or later, even if the client no longer waits for
// the answer.
type fakeAPI struct {
	*randomSource
	mu      sync.Mutex
	cut     bool
	lease   *coordinationv1.Lease
	version int
	pending sync.WaitGroup
}

func (s *fakeAPI) set(cut bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cut = cut
}

var errConflict = errors.New("another client has written")

// apply writes the Lease if version is the current one or zero.
func (s *fakeAPI) apply(ctx context.Context, wanted *coordinationv1.Lease, version int) (int, error) {
	s.mu.Lock()
	cut := s.cut
	s.mu.Unlock()
	if cut && !s.oneIn(20) {
		<-ctx.Done()
		return 0, ctx.Err()
	}
	way := s.upTo(200 * time.Millisecond)
	if s.oneIn(8) {
		way = s.upTo(90 * time.Second)
	}
	type answer struct {
		version int
		err     error
	}
	back := make(chan answer, 1)
	s.pending.Go(func() {
		time.Sleep(way)
		s.mu.Lock()
		defer s.mu.Unlock()
		if version != 0 && version != s.version {
			back <- answer{0, errConflict}
			return
		}
		s.version++
		s.lease = wanted
		s.lease.ResourceVersion = strconv.Itoa(s.version)
		back <- answer{s.version, nil}
	})
	select {
	case a := <-back:
		if time.Sleep(s.upTo(200 * time.Millisecond)); s.oneIn(10) {
			<-ctx.Done() // the answer is lost
		}
		return a.version, errors.Join(a.err, ctx.Err())
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

func (s *fakeAPI) read() *coordinationv1.Lease {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lease
}

// writer writes the agent's Lease, as cmd/witness does over HTTP.
type writer struct {
	apply    func(ctx context.Context, wanted *coordinationv1.Lease, version int) (int, error)
	known    atomic.Int64
	outdated chan struct{}
}

func (w *writer) hurry() {
	select {
	case w.outdated <- struct{}{}:
	default:
	}
}

func (w *writer) write(ctx context.Context, renewal lease.Renewal) error {
	written := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: "host", Annotations: map[string]string{}}, Spec: coordinationv1.LeaseSpec{HolderIdentity: ptr.To(renewal.BootID),
		RenewTime: ptr.To(metav1.NewMicroTime(renewal.At)), LeaseDurationSeconds: ptr.To(int32((renewal.Interval + time.Second - 1) / time.Second))}}
	version := 0
	if renewal.ResetWithin > 0 {
		version = int(w.known.Load())
	}
	if version != 0 {
		written.Annotations[wire.AnnotationSelfFence] = strconv.Itoa(int((renewal.ResetWithin + time.Second - 1) / time.Second))
		written.Annotations[wire.AnnotationSelfFenceFeeds] = strconv.Itoa(watchdog.LateFeeds)
	}
	taken, err := w.apply(ctx, written, version)
	if errors.Is(err, errConflict) {
		w.known.CompareAndSwap(int64(version), 0)
	}
	if err == nil {
		if w.known.Store(int64(taken)); renewal.ResetWithin > 0 && version == 0 {
			w.hurry()
		}
	}
	return err
}

// hardware is an emulated watchdog, in a host whose clocks are all slow by the same factor. It resets the host one or
// two timeouts after the last feed.
type hardware struct {
	*randomSource
	clockLag         float64
	timeout, longest time.Duration
	// prompt is true if every feed takes effect at once.
	prompt bool

	mu     sync.Mutex
	timer  *time.Timer
	isOpen bool
	reset  time.Time
}

func (h *hardware) realTime(d time.Duration) time.Duration {
	return time.Duration(float64(d) * (1 + h.clockLag))
}

func (h *hardware) open() (watchdog.Device, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.isOpen {
		return nil, errors.New("busy")
	}
	h.isOpen = true
	h.restartTimer()
	return &device{hardware: h}, nil
}

func (h *hardware) running() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.timer != nil
}

// restartTimer must be called with mu held.
func (h *hardware) restartTimer() {
	if h.timer != nil {
		h.timer.Stop()
	}
	h.timer = time.AfterFunc(h.realTime(h.longest), func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.reset = time.Now()
	})
}

func (h *hardware) resetAt() time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.reset
}

type device struct {
	*hardware
	closed bool
}

// Feed may take effect late: the process may be paused after it has decided to feed, but not for longer than the device
// allows.
func (d *device) Feed() error {
	late := time.Duration(0)
	if !d.prompt && d.oneIn(2) {
		late = d.upTo(d.realTime(d.longest))
	}
	time.AfterFunc(late, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.reset.IsZero() && !d.closed {
			d.restartTimer()
		}
	})
	return nil
}

func (d *device) Timeout() time.Duration       { return d.hardware.timeout }
func (d *device) MaxResetDelay() time.Duration { return d.hardware.longest }

func (d *device) Close(disarm bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return nil
	}
	d.isOpen, d.closed = false, true
	if disarm {
		d.timer.Stop()
		d.timer = nil
	} else if d.reset.IsZero() {
		d.restartTimer() // the kernel feeds a device that it does not stop
	}
	return nil
}

// agent is one process of the host's agent.
type agent struct {
	feeder *watchdog.Feeder
	dev    *device
	stop   context.CancelFunc
	tasks  sync.WaitGroup
}

func (w *scenario) start() *agent {
	a := &agent{}
	out := &writer{apply: w.apply, outdated: make(chan struct{}, 1)}
	began := time.Now()
	a.feeder = watchdog.New(watchdog.Config{
		Open: func() (watchdog.Device, error) {
			d, err := w.hardware.open()
			if err == nil {
				a.dev = d.(*device)
			}
			return d, err
		},
		Inspect: func() error { return nil }, Running: w.hardware.running,
		ContactTimeout: w.span, Log: logr.Discard(), OnChange: func(watchdog.State) { out.hurry() },
		CheckTakeover: func(context.Context) error { return nil },
		Guarded:       func() (bool, error) { return !w.unmounted.Load(), nil },
		BeforeDisarm: func(ctx context.Context) error {
			return out.write(ctx, lease.Renewal{BootID: boot, At: time.Now(), Interval: time.Second, Heartbeat: true})
		},
		Now: func() time.Duration { return time.Duration(float64(time.Since(began)) / (1 + w.hardware.clockLag)) },
	})
	ctx, stop := context.WithCancel(context.Background())
	a.stop = stop
	missed := make(chan struct{})
	if w.touches {
		a.tasks.Go(func() { w.touchLease(ctx, missed) })
	}
	a.tasks.Go(func() { a.feeder.Run(ctx) })
	a.tasks.Go(func() {
		lease.Run(ctx, lease.Config{BootID: boot, Reachability: func() gossip.Reachability { return gossip.Reachability{} }, Write: out.write, Clock: clock.RealClock{}, Log: logr.Discard(), Touch: missed,
			Heartbeat: lease.Heartbeat{Interval: w.span / watchdog.RenewalsPerTimeout, Begin: a.feeder.BeginRenewal, Outdated: out.outdated}})
	})
	return a
}

// touchLease makes the agent touch its Lease from time to time. In production that happens when a ping for the manager
// fails.
func (w *scenario) touchLease(ctx context.Context, missed chan<- struct{}) {
	for {
		select {
		case <-time.After(w.upTo(15 * time.Second)):
		case <-ctx.Done():
			return
		}
		select {
		case missed <- struct{}{}:
		case <-ctx.Done():
			return
		}
	}
}

// kill ends the process. The kernel closes the descriptor, and the watchdog's timer goes on.
func (a *agent) kill() {
	a.stop()
	a.tasks.Wait()
	if a.dev != nil {
		_ = a.dev.Close(false)
	}
}

func (a *agent) leave() error {
	a.stop()
	a.tasks.Wait()
	return a.feeder.Close()
}

type scenario struct {
	*randomSource
	api      *fakeAPI
	hardware *hardware
	span     time.Duration
	// apply takes the agent's writes. touches is true if the agent also writes between its heartbeats.
	apply   func(ctx context.Context, wanted *coordinationv1.Lease, version int) (int, error)
	touches bool
	// unmounted is true while the host has no persistent volume.
	unmounted atomic.Bool
	// proven is the time of the manager's conclusion, or zero.
	proven time.Time
}

// run cuts and restores the connection to the API, mounts and unmounts volumes, and restarts the agent, at random,
// until the host is reset or maxDuration is over.
func (w *scenario) run(t *testing.T) {
	end := time.Now().Add(maxDuration)
	a := w.start()
	for w.hardware.resetAt().IsZero() && time.Now().Before(end) {
		time.Sleep(w.upTo(20 * time.Second))
		if w.oneIn(5) {
			w.unmounted.Store(!w.unmounted.Load())
		}
		switch what := w.upTo(10); {
		case what == 10: // the API is cut about when the deadline is withdrawn
			w.api.set(false)
			w.unmounted.Store(true)
			time.Sleep(watchdog.DisarmAfter - w.upTo(8*time.Second))
			w.api.set(true)
		case what < 3:
			w.api.set(true)
		case what < 6:
			w.api.set(false)
		case what < 7:
			a.kill()
			time.Sleep(w.upTo(w.hardware.timeout))
			a = w.start()
		case what < 8:
			if err := a.leave(); err != nil {
				t.Error(err)
			}
			time.Sleep(w.upTo(2 * w.hardware.timeout))
			if w.oneIn(2) {
				time.Sleep(w.upTo(maxDuration)) // no new agent for a long time
			}
			a = w.start()
		}
	}
	w.api.set(true)
	a.kill()
}

// watch reads the Lease as the leading manager does, and records its conclusion. Now and then a new leader starts
// without memory.
func (w *scenario) watch(t *testing.T, until <-chan struct{}) {
	leases, now := w.newLeader()
	for {
		select {
		case <-until:
			return
		case <-time.After(time.Second):
		}
		if w.oneIn(300) {
			leases, now = w.newLeader()
		}
		asked := now.Instant()
		time.Sleep(w.upTo(300 * time.Millisecond))
		found := w.api.read()
		time.Sleep(w.upTo(300 * time.Millisecond))
		if found == nil {
			continue
		}
		leases.ObserveAgentLease(found, asked, true)
		l := leases.AgentLease("host", true, false, asked)
		if l.ResetCertainAfter() == 0 || l.BootID != boot || l.UnchangedFor() < l.ResetCertainAfter() || l.WatchdogFailed {
			continue
		}
		if reset := w.hardware.resetAt(); reset.IsZero() {
			t.Errorf("the Lease is unchanged for %s of %s, and the host is not reset", l.UnchangedFor(), l.ResetCertainAfter())
			return
		}
		if w.proven.IsZero() {
			w.proven = time.Now()
		}
	}
}

func (w *scenario) newLeader() (*observation.Leases, *monotonic.Clock) {
	now := monotonic.NewClock(clock.RealClock{})
	return observation.NewLeases(now), now
}

// TestSelfFenceProvenOnlyAfterReset runs many random scenarios. The manager must notice most of the resets.
func TestSelfFenceProvenOnlyAfterReset(t *testing.T) {
	resets, proofs := 0, 0
	for number := range uint64(scenarios) {
		t.Run(fmt.Sprint("scenario ", number), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := &randomSource{rng: rand.New(rand.NewPCG(number, seed.Value()))}
				w := &scenario{randomSource: d, api: &fakeAPI{randomSource: d}, span: 10*time.Second + d.upTo(20*time.Second),
					hardware: &hardware{randomSource: d, timeout: (4 + d.upTo(16)) * time.Second, clockLag: float64(d.upTo(2)) * 0.045}}
				w.apply, w.touches = w.api.apply, true
				w.hardware.longest = w.hardware.timeout * (1 + d.upTo(1))
				over := make(chan struct{})
				var watching sync.WaitGroup
				watching.Go(func() { w.watch(t, over) })
				w.run(t)
				time.Sleep(2 * evidence.AgentLease{ResetWithin: watchdog.ResetWithin(w.span, w.hardware.longest)}.ResetCertainAfter())
				close(over)
				watching.Wait()
				w.api.pending.Wait()
				if reset := w.hardware.resetAt(); !reset.IsZero() {
					resets++
					if !w.proven.IsZero() {
						proofs++
					}
				}
			})
		})
	}
	t.Logf("%d hosts were reset, and the manager noticed %d of these", resets, proofs)
	if proofs == 0 || 2*proofs < resets {
		t.Errorf("of %d resets the manager noticed %d", resets, proofs)
	}
}
