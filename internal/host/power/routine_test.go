// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/fake"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// busyBox is a BMC, a PDU or the container of the fence agents, in a synctest bubble. It refuses a session if it has no
// room for one.
type busyBox struct {
	fencing.Driver
	*Devices
	t *testing.T
	// takes is the duration of a session.
	takes time.Duration
	heavy bool
	room  chan struct{}

	guard sync.Mutex
	dead  bool
	// reads counts the complete readings of each host.
	reads map[string]int
}

func withBusyBox(t *testing.T, sessions int, takes time.Duration, test func(*busyBox)) {
	synctest.Test(t, func(t *testing.T) {
		b := &busyBox{Driver: fake.NewWorld().Driver(), t: t, takes: takes, room: make(chan struct{}, sessions), reads: map[string]int{},
			Devices: &Devices{Clock: monotonic.NewClock(clock.RealClock{})}}
		go func() { _ = b.Start(t.Context()) }()
		synctest.Wait()
		test(b)
	})
}

func (b *busyBox) Describe() fencing.Description {
	what := b.Driver.Describe()
	what.Heavy = b.heavy
	return what
}

func (b *busyBox) Observe(ctx context.Context, target fencing.Target) (fencing.Reading, error) {
	select {
	case b.room <- struct{}{}:
		defer func() { <-b.room }()
	default:
		return fencing.Reading{}, errors.New("no free session")
	}
	if err := b.await(ctx, nil, b.takes); err != nil {
		return fencing.Reading{}, err
	}
	b.guard.Lock()
	defer b.guard.Unlock()
	if b.dead {
		return fencing.Reading{}, fencing.ErrUnreachable
	}
	b.reads[target.Node]++
	return fencing.Reading{Power: fencing.PowerOn, Identity: uuidA}, nil
}

func (b *busyBox) Isolate(ctx context.Context, target fencing.Target, _ func(string) error) (fencing.Receipt, error) {
	_, err := b.Observe(ctx, target)
	return fencing.Receipt{}, err
}

func (b *busyBox) setDead(dead bool) {
	b.guard.Lock()
	defer b.guard.Unlock()
	b.dead = dead
}

func (b *busyBox) readsOf(dev Device) int {
	b.guard.Lock()
	defer b.guard.Unlock()
	return b.reads[dev.target.Node]
}

// bmc returns a device that has read On in this boot, and an address of its own.
func (b *busyBox) bmc(host int) Device {
	return Device{Method: "power", Timeout: time.Minute, SystemUUID: uuidA, driver: b, bootID: "b1", wasOn: true,
		target: fencing.Target{Node: fmt.Sprint("host-", host), Address: fmt.Sprint("bmc-", host)}}
}

func (b *busyBox) outlet(host int) Device {
	dev := b.bmc(host)
	dev.target.Address, dev.target.Options = "pdu", map[string]string{fencing.OptionPlug: strconv.Itoa(host)}
	return dev
}

// repeat calls do with pauses, until the test ends.
func (b *busyBox) repeat(pause time.Duration, do func(context.Context)) {
	go func() {
		for ctx := b.t.Context(); ctx.Err() == nil; _ = b.await(ctx, nil, pause) {
			do(ctx)
		}
	}()
}

// check checks a device as often as a profile may.
func (b *busyBox) check(dev Device) {
	b.repeat(5*time.Second, func(ctx context.Context) { b.Readiness(ctx, dev, Check{Every: 5 * time.Second}) })
}

// incident asks for readings for a time, once a second. It returns the longest time for which it had none.
func (b *busyBox) incident(dev Device, maxAge, lasts time.Duration) (longest time.Duration) {
	for began, had := time.Now(), time.Now(); time.Since(began) < lasts; time.Sleep(time.Second) {
		reading := b.Read(b.t.Context(), dev, question(maxAge))
		if longest = max(longest, time.Since(had)); reading.State != evidence.PowerUnread {
			had = time.Now()
		}
	}
	return longest
}

func (b *busyBox) switchOff(dev Device) {
	b.t.Helper()
	if result := b.SwitchOff(b.t.Context(), dev, orderFor(dev)); result.State != evidence.AttemptAccepted {
		b.t.Errorf("the Off command failed: %s", result.Message)
	}
}

// TestIncidentComesBeforeRoutineSessions uses a BMC that needs pauses, because it was unreachable a moment ago.
func TestIncidentComesBeforeRoutineSessions(t *testing.T) {
	routines := map[string]func(*busyBox, Device){
		"a check":                  (*busyBox).check,
		"a check of the next boot": func(b *busyBox, dev Device) { dev.bootID, dev.wasOn = "b2", false; b.check(dev) },
		"a drill":                  func(b *busyBox, dev Device) { b.repeat(0, func(ctx context.Context) { b.ReadForDrill(ctx, dev, 0) }) },
	}
	for name, routine := range routines {
		for _, takes := range []time.Duration{20 * time.Millisecond, 3 * time.Second, 25 * time.Second} {
			for _, maxAge := range []time.Duration{0, plan.MaxAgeSuspected, 30 * time.Second} {
				t.Run(fmt.Sprintf("%s, sessions of %s, readings every %s", name, takes, maxAge), func(t *testing.T) {
					for phase := time.Duration(0); phase < takes+memory.SessionPause; phase += 1700 * time.Millisecond {
						withBusyBox(t, 1, takes, func(b *busyBox) {
							dev := b.bmc(1)
							routine(b, dev)
							b.setDead(true)
							for range 2 {
								b.SwitchOff(b.t.Context(), dev, orderFor(dev))
							}
							b.setDead(false)
							time.Sleep(2*time.Minute + phase)
							if !b.Slow(dev, time.Hour) {
								b.t.Fatal("the device needs no pauses")
							}
							// The open session, a pause, its own session, and the two polls that notice their ends.
							if unread, most := b.incident(dev, maxAge, 5*time.Minute), 2*takes+memory.SessionPause+2*time.Second; unread > most {
								b.t.Errorf("at phase %s the incident had no reading for %s, want at most %s", phase, unread, most)
							}
							b.switchOff(dev)
						})
					}
				})
			}
		}
	}
}

// TestIncidentTakesOverARoutineReading spares a slow BMC's incident a second session.
func TestIncidentTakesOverARoutineReading(t *testing.T) {
	withBusyBox(t, 1, 25*time.Second, func(b *busyBox) {
		b.check(b.bmc(1))
		time.Sleep(20 * time.Second)
		if unread := b.incident(b.bmc(1), plan.MaxAgeSuspected, 10*time.Second); unread > 5*time.Second || b.readsOf(b.bmc(1)) != 1 {
			b.t.Errorf("no reading for %s, although one ended after 5 s", unread)
		}
	})
}

// TestIncidentComesFirstAtASharedDevice uses a PDU that has one session, which the checks of other outlets always fill.
func TestIncidentComesFirstAtASharedDevice(t *testing.T) {
	const takes = 4 * time.Second
	withBusyBox(t, 1, takes, func(b *busyBox) {
		for host := 2; host <= 12; host++ {
			b.check(b.outlet(host))
			time.Sleep(450 * time.Millisecond)
		}
		time.Sleep(time.Minute)
		if unread := b.incident(b.outlet(1), plan.MaxAgeSuspected, maxPutOff/2); unread > 2*takes+memory.SessionPause {
			b.t.Errorf("the incident had no reading for %s", unread)
		}
		b.switchOff(b.outlet(1))
	})
}

// TestChecksOfASharedDeviceOutlastAnIncident keeps their results meanwhile, and lets none give way for ever.
func TestChecksOfASharedDeviceOutlastAnIncident(t *testing.T) {
	withBusyBox(t, 2, time.Second, func(b *busyBox) {
		ctx, neighbour := b.t.Context(), b.outlet(2)
		before, _ := b.Readiness(ctx, neighbour, Check{})
		b.incident(b.outlet(1), plan.MaxAgeSuspected, time.Second)
		if h, again := b.Readiness(ctx, neighbour, Check{Previous: []v1alpha1.HostReadiness{before}}); h != before || !again || b.readsOf(neighbour) != 1 {
			b.t.Errorf("a check that gives way says %+v, and had said %+v", h, before)
		}
		booted := b.outlet(3)
		booted.wasOn = false
		if h, _ := b.Readiness(ctx, booted, Check{}); h.OnInBoot != booted.bootID {
			b.t.Errorf("the first check of a boot says %+v", h)
		}
		b.check(neighbour)
		b.incident(b.outlet(1), plan.MaxAgeSuspected, 5*maxPutOff)
		if n := b.readsOf(neighbour) - 1; n < 4 || n > 5 {
			b.t.Errorf("%d checks in %s, want one every %s", n, 5*maxPutOff, maxPutOff)
		}
	})
}

// TestChecksLeaveFenceAgentsToIncidents checks forty slow devices, of which six can be asked at a time.
func TestChecksLeaveFenceAgentsToIncidents(t *testing.T) {
	const takes = 10 * time.Second
	withBusyBox(t, 6, takes, func(b *busyBox) {
		b.heavy = true
		for host := 2; host <= 41; host++ {
			b.check(b.bmc(host))
		}
		time.Sleep(time.Second)
		if unread := b.incident(b.bmc(1), plan.MaxAgeSuspected, 2*time.Minute); unread > takes+time.Second {
			b.t.Errorf("the incident had no reading for %s", unread)
		}
		for host := 2; host <= 41; host++ {
			if n := b.readsOf(b.bmc(host)); n != 1 {
				b.t.Errorf("host %d was checked %d times, want once", host, n)
			}
		}
	})
}
