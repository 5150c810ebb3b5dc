// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package lease keeps the agent's own Lease in the API. The agent does not renew it while it hears the others. An agent
// that is cut off from them renews it every second, so that the manager learns within seconds that its host is alive:
// docs/adr/0009-an-isolated-agent-speaks-through-the-api.md. With a watchdog the agent always renews it, and announces
// the time within which the host is reset without a further renewal: docs/adr/0015-a-host-that-fences-itself.md.
package lease

import (
	"context"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/holdfast-dev/holdfast/agent/gossip"
	"github.com/holdfast-dev/holdfast/agent/wire"
)

const (
	// checkPeriod is how often an agent checks whether it is isolated.
	checkPeriod = 250 * time.Millisecond
	// silenceTimeout is how long no other agent may answer before this one considers itself isolated. It is a little
	// more than three gossip probes.
	silenceTimeout = 1100 * time.Millisecond
	// minRetryDelay is the least time between two writes that fail.
	minRetryDelay = 500 * time.Millisecond
	// maxWritesPerSecond bounds the writes of all agents together if all are cut off from each other.
	maxWritesPerSecond = 200
	// frequentFor is how long an isolated agent writes at the highest rate. After that it writes every slowInterval.
	// That is shorter than a proof waits for the kubelet's own lease, so that a new leader sees a renewal in time.
	frequentFor  = time.Minute
	slowInterval = 5 * time.Second
	// minTouchInterval is the least time between two touches.
	minTouchInterval = 3 * time.Second
	// firstRetryDelay and maxRetryDelay are the first and the longest pause after the first write fails.
	firstRetryDelay = time.Second
	maxRetryDelay   = time.Minute
)

// Renewal is one write of the Lease. It says that the agent is alive, in which boot, and when it writes again at the
// latest if it stays isolated.
type Renewal struct {
	BootID   string
	At       time.Time
	Interval time.Duration
	// Touched is the time of a write that repeats the last renewal, and zero for a new renewal.
	Touched time.Time
	// Heartbeat is true for a renewal that is due to [Config.Heartbeat], and not to isolation.
	Heartbeat bool
	// ResetWithin is the maximum time between this renewal and the reset of the host, unless a later renewal replaces
	// it. It is zero if no such time is known.
	ResetWithin time.Duration
	// Shutdown is the last known state of the host's shutdown.
	Shutdown wire.Shutdown
}

// Shutdown reports that a shutdown or a sleep of the host begins, or that it goes on. Written is closed once the API has taken it.
type Shutdown struct {
	Down bool
	// Sleeps is true if the host is suspended or hibernates instead, after Delay at most.
	Sleeps  bool
	Delay   time.Duration
	Written chan struct{}
}

// Heartbeat makes an agent renew the Lease also while it hears the others. The zero value does not.
type Heartbeat struct {
	// Interval is the longest time between two renewals.
	Interval time.Duration
	// Begin is called before a write, and returns its ResetWithin. ended is called once Write has returned.
	Begin func() (resetWithin time.Duration, ended func(taken bool))
	// Outdated signals that the Lease does not say what it should. The next renewal then does not wait for Interval.
	Outdated <-chan struct{}
}

// Config configures Run.
type Config struct {
	BootID string
	// Reachability returns how well the others are heard.
	Reachability func() gossip.Reachability
	// Write writes a renewal to the API. After an error it may or may not have been taken. Calls may overlap.
	Write func(context.Context, Renewal) error
	// Touch requests a write although the agent is not isolated. It shows the manager that the API takes writes from
	// this host. Without a heartbeat it shows nothing more.
	Touch     <-chan struct{}
	Heartbeat Heartbeat
	// Shutdowns are written at once, and again until the API has taken the latest.
	Shutdowns <-chan Shutdown
	Clock     clock.WithTicker
	Log       logr.Logger
}

// renewer is the state of Run.
type renewer struct {
	Config
	// isolatedSince is when the agent became isolated, and zero while it is not. lastWritten is the start of the last
	// write that was taken, and lastTried that of the last write.
	isolatedSince, lastWritten, lastTried time.Time
	// failed is true if the last write failed, and hurried if Heartbeat.Outdated was signalled since it began.
	failed, hurried bool
	// lastRenewal is the last renewal that was taken.
	lastRenewal Renewal
	// shutdown is the last known state. unwritten is not nil until the API has taken it.
	shutdown  wire.Shutdown
	unwritten chan struct{}
	// open are the writes without an answer, oldest first. answers gets each of them when it ends.
	open    []*request
	answers chan *request
}

// Run writes the Lease once, which shows that this boot's agent can. Then it writes while the agent is isolated or when
// a heartbeat is due, until ctx ends.
func Run(ctx context.Context, c Config) {
	k := &renewer{Config: c, answers: make(chan *request)}
	defer k.awaitOpen(ctx)
	if !k.writeFirst(ctx) {
		return
	}
	tick := c.Clock.NewTicker(checkPeriod)
	defer tick.Stop()
	for {
		select {
		case <-tick.C():
			k.check(ctx)
			if k.unwritten != nil && c.Clock.Since(k.lastTried) >= minRetryDelay {
				k.writeNow(ctx)
			}
		case r := <-k.answers:
			k.noteAnswer(ctx, r)
		case <-c.Heartbeat.Outdated:
			k.hurried = true
		case <-c.Touch:
			k.touch(ctx)
		case s := <-c.Shutdowns:
			k.setShutdown(s)
			k.writeNow(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// setShutdown adds the state of the shutdown to all further renewals.
func (k *renewer) setShutdown(s Shutdown) {
	k.shutdown = wire.Shutdown{Announced: s.Down, Asleep: s.Sleeps, CalledOff: !s.Down && !s.Sleeps, BootID: k.BootID, At: k.Clock.Now().Add(s.Delay)}
	k.unwritten = s.Written
	outdate(k.open)
}

// writeFirst writes the first renewal, and repeats it until it is taken. It returns false if ctx ended before.
func (k *renewer) writeFirst(ctx context.Context) bool {
	most := maxRetryDelay
	if k.Heartbeat.Interval > 0 {
		most = k.Heartbeat.Interval
	}
	for pause := min(firstRetryDelay, most); ; pause = min(2*pause, most) {
		standing := k.Reachability()
		if k.write(ctx, Renewal{At: k.Clock.Now(), Interval: Interval(standing), Heartbeat: k.hasHeartbeat() && !Isolated(standing, k.Clock.Now())}) {
			return true
		}
		if !k.awaitRetry(ctx, pause) {
			return false
		}
		if !k.failed {
			return true
		}
	}
}

// awaitRetry waits for the pause. It returns earlier if a slow write is taken, if there is a shutdown to write, or if the agent
// is isolated: the others may have heard an earlier agent of this host and miss it. It returns false if ctx has ended.
func (k *renewer) awaitRetry(ctx context.Context, pause time.Duration) bool {
	tick, over := k.Clock.NewTicker(checkPeriod), k.Clock.Now().Add(pause)
	defer tick.Stop()
	for {
		select {
		case <-tick.C():
		case r := <-k.answers:
			if k.noteAnswer(ctx, r) {
				return true
			}
		case s := <-k.Shutdowns:
			k.setShutdown(s)
		case <-ctx.Done():
			return false
		}
		now := k.Clock.Now()
		if !now.Before(over) || (now.Sub(k.lastTried) >= minRetryDelay && (k.unwritten != nil || Isolated(k.Reachability(), now))) {
			return true
		}
	}
}

// check writes the Lease if a renewal is due. The first renewal after the agent became isolated is never delayed.
func (k *renewer) check(ctx context.Context) {
	now, standing := k.Clock.Now(), k.Reachability()
	if !Isolated(standing, now) {
		k.isolatedSince = time.Time{}
		if k.hasHeartbeat() && k.due(now, k.Heartbeat.Interval) {
			k.write(ctx, Renewal{At: now, Interval: Interval(standing), Heartbeat: true})
		}
		return
	}
	if k.isolatedSince.IsZero() {
		k.isolatedSince = now
		k.Log.Info("This agent is cut off from the others; it renews its Lease until it hears them again", "others", standing.Others, "heard", standing.Heard)
	} else if !k.due(now, k.nextInterval(standing, k.lastWritten)) {
		return
	}
	k.write(ctx, Renewal{At: now, Interval: k.nextInterval(standing, now)})
}

// nextInterval returns the time from a renewal at that moment to the next one, while the agent stays isolated.
func (k *renewer) nextInterval(s gossip.Reachability, renewedAt time.Time) time.Duration {
	every := Interval(s)
	if renewedAt.Add(every).Sub(k.isolatedSince) > frequentFor {
		every = max(every, slowInterval)
	}
	if k.hasHeartbeat() {
		every = min(every, k.Heartbeat.Interval)
	}
	return every
}

// touch writes the Lease. An isolated agent writes it anyway.
func (k *renewer) touch(ctx context.Context) {
	if k.isolatedSince.IsZero() && k.Clock.Since(k.lastTried) >= minTouchInterval {
		k.writeNow(ctx)
	}
}

// writeNow writes the Lease at once. An isolated agent, or one with a heartbeat, writes its next renewal. Any other
// agent repeats the last renewal and sets Touched. With a heartbeat a renewal must not be repeated: the manager counts
// the time to the reset from each write, so each write must be a contact of its own.
func (k *renewer) writeNow(ctx context.Context) {
	now, standing := k.Clock.Now(), k.Reachability()
	switch {
	case !k.isolatedSince.IsZero():
		k.write(ctx, Renewal{At: now, Interval: k.nextInterval(standing, now)})
	case k.hasHeartbeat():
		k.write(ctx, Renewal{At: now, Interval: Interval(standing), Heartbeat: !Isolated(standing, now)})
	default:
		k.write(ctx, Renewal{At: k.lastRenewal.At, Interval: k.lastRenewal.Interval, Touched: now})
	}
}

func (k *renewer) hasHeartbeat() bool { return k.Heartbeat.Interval > 0 }

// due reports whether the interval since the last renewal is over. After a failed or outdated write the next one is due
// sooner.
func (k *renewer) due(now time.Time, every time.Duration) bool {
	if k.failed || k.hurried {
		return now.Sub(k.lastTried) >= minRetryDelay
	}
	return now.Sub(k.lastWritten) >= every
}

// Isolated reports whether an agent is cut off: no other agent has answered for silenceTimeout, or this agent and those
// that it hears are at most half of all. An agent that never heard another is not isolated, since none misses it.
func Isolated(s gossip.Reachability, now time.Time) bool {
	if s.LastAnswer.IsZero() {
		return false
	}
	return now.Sub(s.LastAnswer) > silenceTimeout || 2*(s.Heard+1) <= s.Others+1
}

// Interval returns the time between two renewals of an isolated agent. It is a second, and more in large clusters,
// where all agents may be isolated at the same time.
func Interval(s gossip.Reachability) time.Duration {
	return max(time.Second, time.Duration(s.Others+1)*time.Second/maxWritesPerSecond)
}
