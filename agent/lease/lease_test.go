// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package lease

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/agent/gossip"
)

// testAgent runs a Lease with a fake gossip, API and clock, in a bubble of synctest.
type testAgent struct {
	t     *testing.T
	clock *clocktesting.FakeClock
	began time.Time
	// wrote has an entry for each attempt to write.
	wrote, touch chan struct{}
	shutdowns    chan Shutdown

	mu           sync.Mutex
	reachability func(now time.Time) gossip.Reachability
	fails        bool
	renewals     []Renewal
}

func (s *testAgent) set(reachability func(now time.Time) gossip.Reachability, fails bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reachability, s.fails = reachability, fails
}

func (s *testAgent) write(_ context.Context, w Renewal) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer func() { s.wrote <- struct{}{} }()
	if s.fails {
		return errors.New("no route to the API server")
	}
	s.renewals = append(s.renewals, w)
	return nil
}

// hearsAll returns the reachability of an agent that hears all others at every moment.
func hearsAll(others int) func(time.Time) gossip.Reachability {
	return func(now time.Time) gossip.Reachability {
		return gossip.Reachability{LastAnswer: now, Others: others, Heard: others}
	}
}

// hearsNobody returns the reachability of an agent that has heard no other since the given time. Gossip does not
// consider any dead yet.
func hearsNobody(since time.Time, others int) func(time.Time) gossip.Reachability {
	return func(time.Time) gossip.Reachability {
		return gossip.Reachability{LastAnswer: since, Others: others, Heard: others}
	}
}

func startAgent(t *testing.T, fails bool) *testAgent {
	t.Helper()
	return startAgentWith(t, fails, Heartbeat{})
}

func startAgentWith(t *testing.T, fails bool, heartbeat Heartbeat) *testAgent {
	t.Helper()
	began := time.Unix(1_700_000_000, 0)
	s := &testAgent{t: t, clock: clocktesting.NewFakeClock(began), began: began, wrote: make(chan struct{}, 1000), touch: make(chan struct{}), shutdowns: make(chan Shutdown), reachability: hearsAll(2), fails: fails}
	ctx, stop := context.WithCancel(context.Background())
	var ran sync.WaitGroup
	ran.Go(func() {
		Run(ctx, Config{BootID: "b1", Heartbeat: heartbeat, Clock: s.clock, Log: logr.Discard(), Write: s.write, Touch: s.touch, Shutdowns: s.shutdowns,
			Reachability: func() gossip.Reachability {
				s.mu.Lock()
				defer s.mu.Unlock()
				return s.reachability(s.clock.Now())
			}})
	})
	t.Cleanup(func() { stop(); ran.Wait() })
	<-s.wrote
	return s
}

// advance advances the clock, one check after the other.
func (s *testAgent) advance(d time.Duration) {
	for ; d > 0; d -= checkPeriod {
		s.step(checkPeriod)
	}
}

// step advances the clock at once. Before and after it, Run has done all that it can do.
func (s *testAgent) step(d time.Duration) {
	synctest.Wait()
	s.clock.Step(d)
	synctest.Wait()
}

// renewalTimes returns the times of all renewals but the first, and the intervals that they announce.
func (s *testAgent) renewalTimes() (at, every []time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, w := range s.renewals[1:] {
		if w.BootID != "b1" {
			s.t.Errorf("a renewal of boot %q", w.BootID)
		}
		at, every = append(at, w.At.Sub(s.began)), append(every, w.Interval)
	}
	return at, every
}

func TestIsolatedAgentRenewsEverySecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startAgent(t, false)
		s.advance(10 * time.Second)
		if at, _ := s.renewalTimes(); len(at) != 0 {
			t.Fatalf("an agent that hears all others renews at %v", at)
		}
		cut := s.clock.Now()
		s.set(hearsNobody(cut, 2), false)
		s.advance(4 * time.Second)
		at, every := s.renewalTimes()
		if !slices.Equal(at, []time.Duration{11250 * time.Millisecond, 12250 * time.Millisecond, 13250 * time.Millisecond}) || every[0] != time.Second {
			t.Errorf("isolated after 10 s it renews at %v, every %v", at, every)
		}
		s.set(hearsAll(2), false)
		s.advance(30 * time.Second)
		if again, _ := s.renewalTimes(); len(again) != len(at) {
			t.Errorf("it still renews after it hears the others again: %v", again)
		}
	})
}

func TestNewIsolationRenewsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startAgent(t, false)
		const others = 999 // a thousand agents renew five seconds apart
		cut := s.clock.Now()
		s.set(hearsNobody(cut, others), false)
		s.advance(2 * time.Second)
		s.set(hearsAll(others), false)
		s.advance(time.Second)
		again := s.clock.Now()
		s.set(hearsNobody(again, others), false)
		s.advance(8 * time.Second)
		at, every := s.renewalTimes()
		if !slices.Equal(at, []time.Duration{1250 * time.Millisecond, 4250 * time.Millisecond, 9250 * time.Millisecond}) || every[0] != 5*time.Second {
			t.Errorf("it renews at %v, every %v", at, every)
		}
	})
}

func TestLongIsolationRenewsLessOften(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startAgent(t, false)
		cut := s.clock.Now()
		s.set(hearsNobody(cut, 2), false)
		s.advance(2 * time.Minute)
		at, every := s.renewalTimes()
		last := len(at) - 1
		if at[last]-at[last-1] != slowInterval || every[last] != slowInterval || at[1]-at[0] != time.Second || at[last] < 110*time.Second {
			t.Errorf("after two minutes it renews at %v, every %v", at[last-3:], every[last])
		}
		for i := range last {
			// Otherwise the manager would consider the host lost before the next renewal.
			if gap := at[i+1] - at[i]; gap > every[i] {
				t.Errorf("at %v it announces the next renewal in %v, and it comes after %v", at[i], every[i], gap)
			}
		}
	})
}

// TestIsolationCutsFirstRetryShort tests an agent whose predecessor, in the same boot, has written the Lease and was
// heard by the others.
func TestIsolationCutsFirstRetryShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startAgent(t, true)
		// The API has been away for a while, so the next attempt is due in half a minute.
		for pause := firstRetryDelay; pause <= 16*time.Second; pause *= 2 {
			s.step(pause)
			<-s.wrote
		}
		cut := s.clock.Now()
		s.set(hearsNobody(cut, 2), false)
		s.advance(5 * checkPeriod)
		s.mu.Lock()
		defer s.mu.Unlock()
		if len(s.renewals) != 1 || s.renewals[0].At.Sub(cut) != 1250*time.Millisecond {
			t.Errorf("it is isolated after %s, and writes %+v", cut.Sub(s.began), s.renewals)
		}
	})
}

func TestFailedRenewalIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startAgent(t, true)
		for pause := firstRetryDelay; pause <= 4*time.Second; pause *= 2 { // the first renewal
			s.step(pause)
			<-s.wrote
		}
		s.set(hearsAll(2), false)
		s.step(8 * time.Second)
		<-s.wrote
		cut := s.clock.Now()
		s.set(hearsNobody(cut, 2), true)
		s.advance(5 * time.Second)
		if tries := len(s.wrote); tries < 7 || tries > 9 {
			t.Errorf("it was tried %d times in 3.75 s", tries)
		}
		s.set(hearsNobody(cut, 2), false)
		s.advance(minRetryDelay)
		if at, _ := s.renewalTimes(); len(at) != 1 {
			t.Errorf("renewals were taken at %v, want one", at)
		}
	})
}

// A touch must not look like a renewal, or the manager would consider a host alive that has died since.
func TestTouchKeepsRenewTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startAgent(t, false)
		s.advance(10 * time.Second)
		for range 3 { // each is received after the one before is handled
			s.touch <- struct{}{}
		}
		<-s.wrote
		s.advance(4 * time.Second)
		s.touch <- struct{}{}
		<-s.wrote
		s.mu.Lock()
		renewals := slices.Clone(s.renewals)
		s.mu.Unlock()
		if len(renewals) != 3 {
			t.Fatalf("four touches, three of them at once, wrote %d times", len(renewals)-1)
		}
		for i, w := range renewals[1:] {
			if want := s.began.Add(10*time.Second + time.Duration(i)*4*time.Second); w.BootID != "b1" || !w.At.Equal(renewals[0].At) || w.Interval != renewals[0].Interval || !w.Touched.Equal(want) {
				t.Errorf("touched at %s: %+v", want, w)
			}
		}
		cut := s.clock.Now()
		s.set(hearsNobody(cut, 2), false)
		s.advance(1500 * time.Millisecond)
		s.touch <- struct{}{}
		s.advance(checkPeriod)
		if at, _ := s.renewalTimes(); at[len(at)-1] != cut.Sub(s.began)+1250*time.Millisecond || len(at) != 3 {
			t.Errorf("an isolated agent was touched: %v", at)
		}
	})
}

// With a watchdog every renewal that was taken is a contact, which counts from its start. Each announces the reset
// bound.
func TestHeartbeatWhileOthersAreHeard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked, taken := 0, 0
		var s *testAgent
		bound := time.Duration(0)
		s = startAgentWith(t, false, Heartbeat{Interval: 5 * time.Second, Begin: counting(&asked, &taken, &bound)})
		s.advance(checkPeriod)
		bound = 40 * time.Second
		s.advance(12 * time.Second)
		at, every := s.renewalTimes()
		if !slices.Equal(at, []time.Duration{5 * time.Second, 10 * time.Second}) || every[0] != time.Second || asked != 3 || taken != 3 {
			t.Errorf("it renews at %v, every %v; %d contacts begun, %d taken", at, every, asked, taken)
		}
		if first, second := s.renewals[0], s.renewals[1]; !first.Heartbeat || first.ResetWithin != 0 || !second.Heartbeat || second.ResetWithin != bound {
			t.Errorf("the renewals are %+v and %+v", first, second)
		}
		s.set(hearsAll(2), true)
		s.advance(5 * time.Second)
		if asked < 5 || taken != 3 {
			t.Errorf("without an answer %d contacts were begun, %d taken", asked, taken)
		}
		s.set(hearsNobody(s.clock.Now(), 2), false)
		s.advance(3 * time.Second)
		last := s.renewals[len(s.renewals)-1]
		if last.Heartbeat || last.ResetWithin != bound {
			t.Errorf("the renewal of an isolated agent is %+v", last)
		}
	})
}

// counting returns a Heartbeat.Begin that counts the writes.
func counting(asked, taken *int, bound *time.Duration) func() (time.Duration, func(bool)) {
	return func() (time.Duration, func(bool)) {
		*asked++
		return *bound, func(accepted bool) {
			if accepted {
				*taken++
			}
		}
	}
}

// A host that has armed its watchdog has no proof until its Lease says so.
func TestOutdatedLeaseIsRenewedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outdated := make(chan struct{}, 1)
		s := startAgentWith(t, false, Heartbeat{Interval: time.Minute, Begin: counting(new(0), new(0), new(time.Duration)), Outdated: outdated})
		s.advance(10 * time.Second)
		outdated <- struct{}{}
		s.advance(30 * time.Second)
		if at, _ := s.renewalTimes(); !slices.Equal(at, []time.Duration{10*time.Second + checkPeriod}) {
			t.Errorf("outdated after 10 s it renews at %v", at)
		}
	})
}

// The manager counts the time to the reset from each write of the Lease. So with a heartbeat each write must be a full
// renewal, which is a contact only if the API takes it.
func TestTouchWithHeartbeatIsRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked, taken := 0, 0
		s := startAgentWith(t, false, Heartbeat{Interval: 20 * time.Second, Begin: counting(&asked, &taken, new(40*time.Second))})
		s.advance(10 * time.Second)
		s.touch <- struct{}{}
		<-s.wrote
		s.advance(checkPeriod) // the touch is handled by then
		at, every := s.renewalTimes()
		if !slices.Equal(at, []time.Duration{10 * time.Second}) || every[0] != time.Second || asked != 2 || taken != 2 {
			t.Errorf("touched after 10 s it renews at %v, every %v; %d contacts begun, %d taken", at, every, asked, taken)
		}
		if last := s.renewals[len(s.renewals)-1]; !last.Heartbeat || last.ResetWithin != 40*time.Second || !last.Touched.IsZero() {
			t.Errorf("the renewal is %+v", last)
		}
		s.touch <- struct{}{} // too soon
		s.advance(19750 * time.Millisecond)
		if at, _ := s.renewalTimes(); !slices.Equal(at, []time.Duration{10 * time.Second, 30 * time.Second}) {
			t.Errorf("the next heartbeat is not counted from the touch: %v", at)
		}
		<-s.wrote
		s.set(hearsAll(2), true)
		s.advance(4 * time.Second)
		s.touch <- struct{}{}
		<-s.wrote
		s.advance(checkPeriod)
		if asked != 4 || taken != 3 {
			t.Errorf("%d contacts were begun, %d taken", asked, taken)
		}
		s.set(hearsNobody(s.clock.Now().Add(-2*time.Second), 2), false)
		s.advance(3 * time.Second)
		s.touch <- struct{}{}
		s.advance(checkPeriod)
		for _, w := range s.renewals[3:] {
			if w.Heartbeat {
				t.Errorf("the renewal of an isolated agent is %+v", w)
			}
		}
	})
}

// An agent that has been isolated for a minute renews every five seconds. A shorter heartbeat must limit that interval.
func TestHeartbeatLimitsSlowInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startAgentWith(t, false, Heartbeat{Interval: 2500 * time.Millisecond, Begin: counting(new(0), new(0), new(time.Duration))})
		s.set(hearsNobody(s.clock.Now(), 2), false)
		s.advance(2 * time.Minute)
		at, every := s.renewalTimes()
		if last := len(at) - 1; at[last]-at[last-1] != 2500*time.Millisecond || every[last] != 2500*time.Millisecond {
			t.Errorf("it renews at %v, every %v", at[last-1:], every[last])
		}
	})
}

func TestIsolated(t *testing.T) {
	now := time.Unix(1_700_000_000, 0)
	for what, c := range map[string]struct {
		standing gossip.Reachability
		want     bool
	}{
		"never heard another":       {gossip.Reachability{}, false},
		"heard another just now":    {gossip.Reachability{LastAnswer: now, Others: 4, Heard: 4}, false},
		"heard none for too long":   {gossip.Reachability{LastAnswer: now.Add(-1101 * time.Millisecond), Others: 4, Heard: 4}, true},
		"heard none for one probe":  {gossip.Reachability{LastAnswer: now.Add(-time.Second), Others: 4, Heard: 4}, false},
		"one of a pair":             {gossip.Reachability{LastAnswer: now, Others: 1, Heard: 0}, true},
		"two of three":              {gossip.Reachability{LastAnswer: now, Others: 2, Heard: 1}, false},
		"two of four":               {gossip.Reachability{LastAnswer: now, Others: 3, Heard: 1}, true},
		"three of five":             {gossip.Reachability{LastAnswer: now, Others: 4, Heard: 2}, false},
		"two of five":               {gossip.Reachability{LastAnswer: now, Others: 4, Heard: 1}, true},
		"last host, others dropped": {gossip.Reachability{LastAnswer: now.Add(-time.Hour)}, true},
	} {
		if got := Isolated(c.standing, now); got != c.want {
			t.Errorf("%s: isolated is %v", what, got)
		}
	}
}
