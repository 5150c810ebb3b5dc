// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package reconcilers

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
	"github.com/holdfast-dev/holdfast/test/model/story"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

const slowest = 5 * time.Second

func allSlow(world.Write) time.Duration { return slowest }

// slowAPIs returns the ways in which an API is slow.
func slowAPIs() map[string]latency {
	var writes atomic.Int32
	return map[string]latency{
		"all writes":   allSlow,
		"updates":      func(w world.Write) time.Duration { return when(w.Verb == "update", 3*time.Second) },
		"Nodes":        func(w world.Write) time.Duration { return when(strings.HasPrefix(w.Kind, "Node"), slowest) },
		"every second": func(w world.Write) time.Duration { return when(w.Kind != "Lease" && writes.Add(1)%2 == 0, slowest) },
	}
}

// slowStory is a story on a slow API, with all actions so far.
type slowStory struct {
	*story.Story
	t    *testing.T
	done []plan.Kind
	told strings.Builder
}

// onSlowAPI runs a test in a world with the app db-0, and checks the first law.
func onSlowAPI(t *testing.T, name string, takes latency, test func(*slowStory)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			s := &slowStory{Story: story.New(startSlow(t.Context(), takes), "node-3", "b1"), t: t}
			s.OnRound = func(r scenario.Round) {
				for _, action := range r.Done {
					s.done = append(s.done, action.Kind)
					fmt.Fprintln(&s.told, s.Clock(), r.Found.Class, story.Describe(action))
				}
			}
			s.say("app db-0")
			test(s)
			s.check(len(s.Violations) == 0, fmt.Sprint(s.Violations))
		})
	})
}

func (s *slowStory) check(holds bool, otherwise string) {
	if s.t.Helper(); !holds {
		s.t.Fatalf("at %s: %s\n%v\n%s", s.Clock(), otherwise, s.Last.Found.Findings, &s.told)
	}
}

func (s *slowStory) say(sentences string) {
	for sentence := range strings.SplitSeq(sentences, "; ") {
		err := s.Execute(sentence)
		s.check(err == nil, fmt.Sprint(err))
	}
}

func (s *slowStory) setUp(sentences string) {
	s.say(sentences)
	s.Advance(world.WarmUp)
}

func (s *slowStory) run(d time.Duration) {
	s.Watch(d, func(time.Duration, scenario.Round) bool { return false })
}

func (s *slowStory) await(what string, within time.Duration, reached func() bool) {
	s.t.Helper()
	s.Watch(within, func(time.Duration, scenario.Round) bool { return reached() })
	s.check(reached(), "still waiting for "+what)
}

func (s *slowStory) awaitRelease(within time.Duration) {
	s.t.Helper()
	s.await("the release", within, func() bool { return len(s.Pods) == 0 })
}

// renewSlowly has the kubelet count its interval from the end of a write, as a real one does.
func (s *slowStory) renewSlowly() {
	s.Host.LastRenewal = s.Host.Renewed + slowest + world.Tick
	s.Schedule(world.Tick, s.renewSlowly)
}

// TestFailoverOnSlowAPI follows a host from its loss to its return.
func TestFailoverOnSlowAPI(t *testing.T) {
	const detaches = "app db-1; app db-2; profile detaches volumes of driver csi.example.org; policy minimumProof=Detached"
	for name, c := range map[string]struct {
		setting, fault string
		within         time.Duration
	}{
		"power lost":    {"device ipmi", "host loses power", 90 * time.Second},
		"hang":          {"device ipmi; 3 witnesses watch", "host hangs", 2 * time.Minute},
		"leader dies":   {"device ipmi", "host hangs; leader dies before its next call", 3 * time.Minute},
		"slow device":   {"device ipmi; device ipmi needs 10s", "host hangs", 4 * time.Minute},
		"second device": {"device ipmi; device pdu", "host loses power; device ipmi says Unreadable", 2 * time.Minute},
		"refusals":      {"device ipmi; firewall rejects for dead hosts", "host loses power", 3 * time.Minute},
		"detach":        {detaches, "host hangs", 3 * time.Minute},
	} {
		for which, takes := range slowAPIs() {
			onSlowAPI(t, name+"/"+which, takes, func(s *slowStory) {
				s.setUp(c.setting)
				s.say(c.fault)
				s.awaitRelease(c.within)
				s.await("the successors", 2*time.Minute, func() bool { return s.Journal.Step == evidence.StepResolved })
				s.say("host boots as b9")
				s.await("the return", time.Minute, func() bool { return !s.Journal.Open() && !s.Host.Node.FencedTaint })
			})
		}
	}
}

func TestStepsAfterProofOnSlowAPI(t *testing.T) {
	onSlowAPI(t, "all are done", allSlow, func(s *slowStory) {
		s.setUp("device ipmi; storage has a blocklist; attacher leads on the host; app db-0 wants a restore point within 30s")
		s.say("host loses power")
		s.awaitRelease(2 * time.Minute)
		s.check(!s.Blocklist.AttacherLeads, "the attacher's Lease was not ended")
		s.check(s.Blocklist.Fence.Fenced, "the host was not banned")
		s.check(slices.Contains(s.done, plan.KeepRestorePoint), "there is no restore point")
	})
	onSlowAPI(t, "the pod goes before its attachment", allSlow, func(s *slowStory) {
		s.setUp("device ipmi")
		s.say("host loses power")
		s.await("the detach", 2*time.Minute, func() bool { return len(s.Pods) == 0 || len(s.Last.Plan.Only(plan.Detach)) > 0 })
		s.check(len(s.Pods) == 0, "Kubernetes would attach the pod's volume again")
	})
	attachments := func(w world.Write) time.Duration { return when(w.Kind == "VolumeAttachment", slowest) }
	onSlowAPI(t, "no finalizer is passed over", attachments, func(s *slowStory) {
		s.setUp("device ipmi; API refuses to delete Pod db-0")
		s.say("host loses power")
		s.Attached[0].DriverFinalizer = false
		s.await("the detach", time.Minute, func() bool { return len(s.Last.Plan.Only(plan.Detach)) > 0 })
		s.Attached[0].DriverFinalizer = true
		s.Advance(slowest)
		s.check(len(s.Attached) == 1 && !s.Attached[0].Ending, "the deletion has missed the attacher's finalizer")
	})
	lifting := func(w world.Write) time.Duration {
		return when(w.Kind == "NetworkFence" && w.Verb != "create", slowest)
	}
	onSlowAPI(t, "only the end of the ban is slow", lifting, func(s *slowStory) {
		s.setUp("device ipmi; storage has a blocklist")
		s.say("host hangs")
		s.awaitRelease(time.Minute)
		s.await("the return", 3*time.Minute, func() bool { return !s.Journal.Open() && slices.Contains(s.done, plan.LiftBan) })
	})
}

// TestKubeletsOnSlowAPI delays only Leases, so that the manager is as quick to judge as it can be.
func TestKubeletsOnSlowAPI(t *testing.T) {
	leases := func(w world.Write) time.Duration { return when(w.Kind == "Lease", slowest) }
	onSlowAPI(t, "a healthy host gets no incident", leases, func(s *slowStory) {
		s.setUp("device ipmi")
		s.renewSlowly()
		for range 200 {
			s.Step(world.Tick)
			s.Act()
		}
		s.check(len(s.done) == 0, "the manager has acted")
	})
	onSlowAPI(t, "late writes refute no device", leases, func(s *slowStory) {
		s.setUp("device ipmi; 3 witnesses watch")
		s.say("host loses power")
		s.Schedule(slowest, func() { s.Host.Renewed, s.Host.Statuses = s.Now, s.Host.Statuses+1 })
		s.awaitRelease(time.Minute)
		s.check(!slices.Contains(s.done, plan.Distrust), "the device is distrusted")
	})
	for name, setting := range map[string]string{"kubelet": "0 witnesses watch", "agent": "3 witnesses watch"} {
		onSlowAPI(t, "a false Off waits for the "+name, leases, func(s *slowStory) {
			s.setUp("device ipmi; device ipmi ignores commands; " + setting)
			s.renewSlowly()
			s.say("host cannot be reached; host is cut from the witnesses; device ipmi says Off; host loses the API")
			s.Schedule(slowest+time.Second, func() { s.say("host reaches the API") }) // when the agent's first write is stored
			s.run(time.Minute)
			s.check(len(s.Pods) == 1 && slices.Contains(s.done, plan.Distrust), "the device is believed")
		})
	}
}

// The next leader waits for as long as its predecessor's call may last.
func TestSlowReadsDoNotStretchADetach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, api := newStory(t)
		s.setUp("20 more apps; profile detaches volumes of driver csi.example.org; policy minimumProof=Detached")
		first := s.Leader.Number
		api().readTakes = func(kind string) time.Duration {
			return when(kind == "Node" && s.Leader.Number == first, time.Second/2)
		}
		s.say("host hangs; leader dies before its next call")
		s.awaitRelease(90 * time.Second)
		s.check(s.Leader.Number != first, "the leader has not died")
	})
}

func TestFailoverNeedsNoListOfApps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, api := newStory(t)
		s.setUp("3 more apps; device ipmi")
		api().appListFails = true
		api().readTakes = func(kind string) time.Duration { return when(kind == "GuardedStatefulAppList", 2*time.Second) }
		s.say("host loses power")
		s.awaitRelease(time.Minute)
	})
}

// The kubelet renews its Lease at once, and posts its status up to 10 s later.
func TestEndpointOutlastsTheReturnOfItsKubelet(t *testing.T) {
	for phase := time.Duration(0); phase < 10*time.Second; phase += 2 * time.Second {
		onSlowAPI(t, phase.String(), func(world.Write) time.Duration { return 0 }, func(s *slowStory) {
			s.setUp("device ipmi")
			s.say("host loses the API")
			s.run(time.Minute + phase)
			s.say("host reaches the API")
			for range 20 * time.Second / world.Tick {
				s.Step(world.Tick)
				s.check(s.Pods[0].Ready, "the pod is out of its Service")
				s.Act()
			}
			s.check(!s.Journal.Open(), "the incident is still open")
		})
	}
}
