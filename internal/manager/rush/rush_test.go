// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package rush

import (
	"context"
	"runtime/debug"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// releasing returns a decision about a full host, after some changes.
func releasing(changes ...func(*plan.Decision)) *plan.Decision {
	d := &plan.Decision{}
	d.Seen.Host.Node, d.Seen.Journal.Step, d.Seen.Journal.Pods = "full", evidence.StepReleasing, plan.MaxReleases+1
	for _, change := range changes {
		change(d)
	}
	return d
}

func TestRushEnds(t *testing.T) {
	for name, change := range map[string]func(*plan.Decision){
		"all apps serve again":       func(d *plan.Decision) { d.Seen.Journal.Step = evidence.StepResolved },
		"a successor does not start": func(d *plan.Decision) { d.Seen.Journal.Step, d.Seen.Journal.StepFor = evidence.StepRecovering, maxWait },
		"only the applications are down": func(d *plan.Decision) {
			d.Seen.Journal.Step, d.Seen.Apps = "", slices.Repeat([]evidence.App{{FailingFor: time.Second}}, plan.MaxReleases+1)
		},
		"the pods are only held":    func(d *plan.Decision) { d.Seen.Journal.Step = evidence.StepHolding },
		"one round releases all":    func(d *plan.Decision) { d.Seen.Journal.Pods = plan.MaxReleases },
		"a step takes too long":     func(d *plan.Decision) { d.Seen.Journal.StepFor = maxStep },
		"it waits for a person now": func(d *plan.Decision) { d.Plan.Obstacle.Kind = plan.AwaitingApproval },
	} {
		h := New(clock.RealClock{})
		if h.Note(releasing()); !h.Has("full") || h.Has("another") {
			t.Fatal("only the full host should be in a rush")
		}
		if h.Note(releasing(change)); h.Any() {
			t.Errorf("the rush goes on although %s", name)
		}
	}
}

func TestRushEndsWithoutFurtherDecisions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := New(clock.RealClock{})
		h.Note(releasing())
		began := time.Now()
		if h.await(t.Context(), false); time.Since(began) != lastsFor {
			t.Errorf("it has lasted for %s, want %s", time.Since(began), lastsFor)
		}
	})
}

func TestGarbageIsCollectedAsUsualAfterARush(t *testing.T) {
	const usual = 30
	defer debug.SetGCPercent(debug.SetGCPercent(usual))
	synctest.Test(t, func(t *testing.T) {
		percentAfter := func(d time.Duration) int {
			time.Sleep(d)
			synctest.Wait()
			percent := debug.SetGCPercent(usual)
			debug.SetGCPercent(percent)
			return percent
		}
		h := New(clock.RealClock{})
		ctx, end := context.WithCancel(t.Context())
		defer end()
		go func() { _ = h.Start(ctx) }() // it never fails
		for range 2 {
			h.Note(releasing())
			if during, after := percentAfter(2*time.Second), percentAfter(lastsFor); during != gcPercent || after != usual {
				t.Errorf("GOGC is %d during the rush, and %d after it", during, after)
			}
		}
	})
}

func TestOnlyARushPauses(t *testing.T) {
	h := New(clocktesting.NewFakeClock(time.Unix(0, 0)))
	h.Note(releasing())
	for host, want := range map[string]time.Duration{"full": time.Second, "another": 0} {
		if h.Pause(host, time.Minute); h.PauseLeft(host) != want {
			t.Errorf("host %s pauses for %s, want %s", host, h.PauseLeft(host), want)
		}
	}
}
