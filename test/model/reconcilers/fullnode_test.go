// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package reconcilers

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
	"github.com/holdfast-dev/holdfast/test/model/story"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

// newStory returns a story in a bubble, and a function that returns its API once a manager has started.
func newStory(t *testing.T) (*slowStory, func() *store) {
	var leader *process
	start := func(s *scenario.Simulation, before scenario.Manager) scenario.Manager {
		leader = Start(t.Context())(s, before).(*process)
		return leader
	}
	return &slowStory{Story: story.New(start, "node-3", "b1"), t: t}, func() *store { return leader.store }
}

// requestsPerApp follows a node with some apps from its loss to its return. It returns the requests for each app, by verb and kind.
func requestsPerApp(t *testing.T, apps int) (all float64, each map[string]float64) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s, api := newStory(t)
		s.setUp(fmt.Sprintf("%d more apps; device ipmi; 3 witnesses watch", apps))
		clear(api().requests)
		s.say("host hangs")
		s.await("the successors", 2*time.Minute, func() bool { return s.Journal.Step == evidence.StepResolved })
		s.await("the return", time.Minute, func() bool { return !s.Journal.Open() })
		s.check(len(s.Successors) == apps && len(s.Violations) == 0, fmt.Sprint(len(s.Successors), " apps have moved; ", s.Violations))
		each = map[string]float64{}
		for kind, n := range api().requests {
			each[kind], all = float64(n)/float64(apps), all+float64(n)/float64(apps)
		}
	})
	return all, each
}

// TestRequestsGrowWithThePods checks that no kind of request is sent for each pair of apps.
func TestRequestsGrowWithThePods(t *testing.T) {
	t.Parallel()
	few, fewByKind := requestsPerApp(t, 11)
	apps := 110
	if testing.Short() {
		apps = 33
	}
	many, manyByKind := requestsPerApp(t, apps)
	t.Logf("requests for each app: %.1f with 11 apps, %.1f with %d", few, many, apps)
	for _, kind := range slices.Sorted(maps.Keys(manyByKind)) {
		if manyByKind[kind] > 1.5*fewByKind[kind] {
			t.Errorf("%s: %.1f requests for each of %d apps, and %.1f for each of 11", kind, manyByKind[kind], apps, fewByKind[kind])
		}
	}
}

// TestFullNodeIsReadOnceForEachTurn counts from the first of 60 pods that is gone to the last.
func TestFullNodeIsReadOnceForEachTurn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const apps = 60
		s, api := newStory(t)
		s.setUp(fmt.Sprintf("%d more apps; device ipmi", apps))
		s.say("host loses power")
		s.await("the first release", time.Minute, func() bool { return len(s.Pods) < apps })
		clear(api().requests)
		s.await("the last release", time.Minute, func() bool { return len(s.Pods) == 0 })
		readings, requests := api().requests["read VolumeAttachment"], 0
		for _, n := range api().requests {
			requests += n
		}
		t.Log(readings, requests, api().requests)
		s.check(readings > 0 && readings <= 7 && requests <= 500, fmt.Sprintf("%d readings and these requests: %v", readings, api().requests))
	})
}

// cutOff leads to a false proof.
const cutOff = "host loses the API; host cannot be reached; device ipmi says Off; device ipmi ignores commands"

// mustExecute changes the world from within one of its ticks.
func (s *slowStory) mustExecute(sentences string) {
	if err := s.Execute(strings.Split(sentences, "; ")...); err != nil {
		panic(err)
	}
}

// slowDeletions leaves the world some ticks between two releases, and is too quick to count as a slow API server.
func slowDeletions(w world.Write) time.Duration {
	return when(w.Verb == "delete" && w.Kind == "Pod", world.Tick)
}

// afterReleases has something happen as soon as n of a node's pods have left it.
func (s *slowStory) afterReleases(n int, sentences string) (leftByThen *int) {
	all, left := len(s.Pods), new(int)
	var watch func()
	watch = func() {
		if *left = all - len(s.Pods); *left < n {
			s.Schedule(world.Tick, watch)
		} else {
			s.mustExecute(sentences)
		}
	}
	watch()
	return left
}

// TestReleasesStopInTheMiddle changes the world after the second release of a turn. Only a release that had begun may follow.
func TestReleasesStopInTheMiddle(t *testing.T) {
	for name, c := range map[string]struct{ fault, then string }{
		"the kubelet reports": {cutOff, "host reaches the API"},
		"the host answers":    {cutOff, "host can be reached"},
		"the mode changes":    {"host loses power", "policy mode=Paused"},
	} {
		onSlowAPI(t, name, slowDeletions, func(s *slowStory) {
			s.setUp(fmt.Sprintf("%d more apps; device ipmi", plan.MaxReleases-1))
			leftByThen := s.afterReleases(2, c.then)
			s.say(c.fault)
			s.run(time.Minute)
			left := plan.MaxReleases - len(s.Pods)
			s.check(*leftByThen >= 2 && left <= *leftByThen+1 && len(s.Pods) > 0, fmt.Sprintf("%d pods had left at the change, and %d in the end", *leftByThen, left))
			s.Violations = nil // the device has lied
		})
	}
}

// TestLifeDuringDetachesStopsALaterTurn lets a host that falsely reads Off show life after the only reading of its second turn.
func TestLifeDuringDetachesStopsALaterTurn(t *testing.T) {
	const apps = 3 * plan.MaxReleases
	var detaches atomic.Int32
	secondTurnIsSlow := func(w world.Write) time.Duration {
		later := w.Verb == "delete" && w.Kind == "VolumeAttachment" && detaches.Add(1) > plan.MaxReleases
		return when(later, 2*world.Tick)
	}
	onSlowAPI(t, "the host answers", secondTurnIsSlow, func(s *slowStory) {
		s.setUp(fmt.Sprintf("%d more apps; device ipmi", apps))
		podsThen := 0
		var watch func()
		watch = func() {
			if detaches.Load() > plan.MaxReleases {
				podsThen = len(s.Pods)
				s.mustExecute("host can be reached")
			} else {
				s.Schedule(world.Tick, watch)
			}
		}
		watch()
		s.say(cutOff)
		s.run(time.Minute)
		s.check(podsThen > 0 && len(s.Pods) == podsThen, fmt.Sprintf("%d pods were there at the sign of life, and %d in the end", podsThen, len(s.Pods)))
		s.Violations = nil // the device has lied
	})
}

// TestReleasesOutlastACrash lets the leader die after each number of releases, or the host boot. All apps must come back.
func TestReleasesOutlastACrash(t *testing.T) {
	const apps = plan.MaxReleases + 3
	for _, event := range []string{"leader changes", "host boots as b2"} {
		for n := 1; n < apps; n++ {
			onSlowAPI(t, fmt.Sprint(event, " after ", n), slowDeletions, func(s *slowStory) {
				s.setUp(fmt.Sprintf("%d more apps; device ipmi", apps-1))
				s.afterReleases(n, event)
				s.say("host loses power")
				s.await("all apps", 2*time.Minute, func() bool {
					return len(s.Successors) == apps && !slices.ContainsFunc(s.Workloads, func(p *world.Pod) bool { return !s.Serves(p.App) })
				})
				if h := s.OpenIncident(); event == "leader changes" {
					s.await("the journal", time.Minute, func() bool { return len(s.Journal.UnreleasedPods) == 0 })
					s.check(len(h.Status.Pods) == apps, "the journal has lost a pod")
				}
			})
		}
	}
}

// TestStaleAppPermitsNothing pauses apps that the cache goes on showing in mode Enforce, before the fence and before the release.
// One app is confirmed by a request of its own, and several by a list. Either may come too late.
func TestStaleAppPermitsNothing(t *testing.T) {
	for _, c := range []struct {
		apps      int
		readTakes time.Duration
	}{{1, 0}, {4, 0}, {1, 3 * time.Second}, {4, 3 * time.Second}} {
		for _, step := range []evidence.IncidentStep{evidence.StepSuspected, evidence.StepReleasing} {
			synctest.Test(t, func(t *testing.T) {
				s, api := newStory(t)
				s.setUp(fmt.Sprintf("%d more apps; device ipmi", c.apps))
				s.say("host hangs")
				s.await("the step", time.Minute, func() bool { return s.Journal.Step == step })
				powered := s.Host.Powered
				api().staleApps = map[client.ObjectKey]client.Object{}
				for _, app := range api().all("GuardedStatefulApp") {
					api().staleApps[client.ObjectKeyFromObject(app)] = app
				}
				api().readTakes = func(kind string) time.Duration { return when(kind == "GuardedStatefulApp", c.readTakes) }
				s.say("policy mode=Paused")
				s.run(time.Minute)
				s.check(len(s.Pods) == c.apps && s.Host.Powered == powered, fmt.Sprintf("%+v: Holdfast has gone on after %s", c, step))
			})
		}
	}
}

// TestSlowReadsAddNoWork compares the requests of a failover.
func TestSlowReadsAddNoWork(t *testing.T) {
	t.Parallel()
	count := func(takes func(kind string) time.Duration) (requests int) {
		synctest.Test(t, func(t *testing.T) {
			s, api := newStory(t)
			s.setUp("30 more apps; device ipmi")
			clear(api().requests)
			api().readTakes = takes
			s.say("host loses power")
			s.await("the successors", 3*time.Minute, func() bool { return s.Journal.Step == evidence.StepResolved })
			for _, n := range api().requests {
				requests += n
			}
			t.Log(s.Clock(), requests, api().requests)
		})
		return requests
	}
	usual := count(nil)
	var appReads atomic.Int32
	for name, takes := range map[string]func(string) time.Duration{
		"every read takes 1.5 s": func(string) time.Duration { return 1500 * time.Millisecond },
		"every second read of apps is too late": func(kind string) time.Duration {
			return when(kind == "GuardedStatefulApp" && appReads.Add(1)%2 == 1, 3*time.Second)
		},
	} {
		if got := count(takes); got > usual+usual/4 {
			t.Errorf("%s: %d requests, and usually %d", name, got, usual)
		}
	}
}

// TestLateHoldEnds lets a hold land after its incident has closed.
func TestLateHoldEnds(t *testing.T) {
	var sent atomic.Bool
	firstIsLate := func(w world.Write) time.Duration { return when(w.Kind == "Pod" && !sent.Swap(true), 30*time.Second) }
	onSlowAPI(t, "kubelet", firstIsLate, func(s *slowStory) {
		s.setUp("device ipmi")
		s.say("kubelet dies")
		s.await("the incident", time.Minute, func() bool { return s.Journal.Open() })
		s.say("kubelet returns")
		s.await("its end", 25*time.Second, func() bool { return !s.Journal.Open() })
		s.check(!slices.Contains(s.done, plan.DisarmHold), "the hold was not late")
		s.await("the end of the late hold", time.Minute, func() bool { return slices.Contains(s.done, plan.DisarmHold) && !s.Journal.Open() })
		s.check(s.Pods[0].HeldBy == "" && !s.Pods[0].HoldFinalizer && s.Host.Powered, "the late hold has left something behind")
	})
}

// TestLifeWhileAppsAreReadStopsTheRelease has a host that falsely reads Off show life during the last request before its taint.
func TestLifeWhileAppsAreReadStopsTheRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, api := newStory(t)
		s.setUp("app db-0; device ipmi")
		shown := false
		api().readTakes = func(kind string) time.Duration {
			if kind != "GuardedStatefulApp" || shown || !s.Journal.ProofRecorded {
				return 0
			}
			shown = true
			s.Schedule(world.Tick, func() { s.mustExecute("host can be reached") })
			return 1500 * time.Millisecond
		}
		s.say(cutOff)
		for range time.Minute / world.Tick {
			s.run(world.Tick)
			s.check(len(s.Pods) == 1 && !s.Host.Node.OutOfService, "the release has gone on")
		}
		s.check(shown, "the false reading has given no proof")
	})
}

func TestAppsOfAFullNodeAreToldOnlyTheirNews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, api := newStory(t)
		s.setUp("12 more apps")
		s.say("host loses power")
		s.run(2 * time.Minute)
		s.say("device ipmi")
		s.await("the successors", 3*time.Minute, func() bool { return s.Journal.Step == evidence.StepResolved })
		told := map[string]int{}
		for _, reason := range api().toldApps {
			told[reason]++
		}
		if want := map[string]int{"Held": 12, "Blocked": 12, "Stalled": 12, "Released": 12, "Resolved": 12}; !maps.Equal(told, want) {
			t.Errorf("the apps were told %v, want %v", told, want)
		}
	})
}
