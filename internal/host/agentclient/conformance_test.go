// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package agentclient

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
)

// simulation runs the same events in a fakeCluster, whose agents are polled, and in a scenario.Simulation, for which
// the rules were written. Both clocks show the same time.
type simulation struct {
	*agentsFixture
	world *scenario.Simulation
}

// simulationWarmUp is how long the simulated manager has observed the cluster before the first event, as in every
// scenario.
const simulationWarmUp = 64 * time.Second

func newSimulation(t *testing.T) *simulation {
	t.Helper()
	th := &simulation{agentsFixture: newAgentsFixtureWithPod(t, "uid-db-0", "w1", "w2", "w3"), world: scenario.New(StartManager(t.Context()), "h", "b1")}
	th.world.AddPod("db-0", "csi.example.org")
	th.world.AddDevice("ipmi")
	th.world.AddPeers(3)
	th.pass(simulationWarmUp - time.Duration(th.clock.Instant()))
	th.world.Advance(simulationWarmUp)
	th.stride = 250 * time.Millisecond
	return th
}

func (th *simulation) passInBoth(span time.Duration) {
	th.pass(span)
	th.world.Advance(th.clock.Instant().Sub(0) - th.world.Now)
}

// apply makes the same event happen in both.
func (th *simulation) apply(sentences []string, change func(*fakeCluster)) {
	th.Helper()
	for _, s := range sentences {
		if err := th.world.Execute(s); err != nil {
			th.Fatal(err)
		}
	}
	th.cluster.set(func() { change(th.cluster) })
}

// snapshots returns the simulated snapshot, and a copy of it with the reports of the polled agents.
func (th *simulation) snapshots() (simulated, asked evidence.Snapshot) {
	simulated = th.world.Look().Seen
	asked = simulated
	asked.AgentReports = th.Reports("h")
	return simulated, asked
}

// summarize returns, as text, all that the rules derive from the agents' reports.
func summarize(s evidence.Snapshot, p verdict.Policy, since evidence.Instant) string {
	_, hears := s.HeardByPeer()
	rank, _ := s.PeerLife()
	_, spoke := s.AgentHeardSince(since)
	_, there := s.AppAnswersPeer("uid-db-0")
	report, current := s.CurrentReport()
	found := verdict.Decide(s, p)
	words := fmt.Sprintf("hears %v, dead %v, %d of %d answer, %d searched, quorum %v, life %s, spoke %v, application answers %v or fails %v", hears, s.PeersReportDead(),
		s.PeersAnswering(), s.AgentReports.Expected, s.PeerProbesUnanswered(), s.PeerQuorum(), rank, spoke, there, s.AppFailsForPeers("uid-db-0"))
	if current {
		words += fmt.Sprintf(", kubelet %s, API %s", report.Kubelet, report.API)
	}
	return words + fmt.Sprintf("; %s by %s", found.Class, found.Rule())
}

// TestAgentsMatchSimulation: the rules derive the same from simulated agents and from polled ones.
func TestAgentsMatchSimulation(t *testing.T) {
	mute := func(s *fakeCluster, names ...string) {
		for _, n := range names {
			s.mute[n] = true
		}
	}
	cut := func(s *fakeCluster, names ...string) {
		for _, n := range names {
			s.cut[n] = true
		}
	}
	for what, c := range map[string]struct {
		sentences []string
		change    func(*fakeCluster)
		want      verdict.Class
	}{
		"nothing happens":                      {nil, func(*fakeCluster) {}, verdict.Healthy},
		"the host loses power":                 {[]string{"host loses power"}, func(s *fakeCluster) { s.powered = false }, verdict.Silent},
		"the host is cut from all but the API": {[]string{"host cannot be reached", "host is cut from the witnesses"}, func(s *fakeCluster) { cut(s, "w1", "w2", "w3", "h") }, verdict.Isolated},
		"the host is cut from everything": {[]string{"host cannot be reached", "host is cut from the witnesses", "host loses the API"},
			func(s *fakeCluster) { cut(s, "w1", "w2", "w3", "h"); s.toAPI = false }, verdict.Silent},
		"the agent dies":                   {[]string{"agent dies"}, func(s *fakeCluster) { s.agent = false }, verdict.Healthy},
		"the kubelet dies":                 {[]string{"kubelet dies"}, func(s *fakeCluster) { s.kubelet = false }, verdict.KubeletDown},
		"the host is cut from the manager": {[]string{"host cannot be reached"}, func(*fakeCluster) {}, verdict.Isolated},
		"the host is cut from the manager and the API": {[]string{"host cannot be reached", "host loses the API"},
			func(s *fakeCluster) { s.toAPI = false }, verdict.Isolated},
		"the manager is cut from the host and all agents": {[]string{"host cannot be reached", "witnesses fall silent"}, func(s *fakeCluster) { mute(s, "w1", "w2", "w3", "h") }, verdict.Isolated},
		"the host loses power while the manager is cut from all agents": {[]string{"device ipmi says Unreadable", "host loses power", "witnesses fall silent"},
			func(s *fakeCluster) { s.powered = false; mute(s, "w1", "w2", "w3", "h") }, verdict.Blind},
		"the host loses power, and two agents stop answering": {[]string{"host loses power", "witness w1 falls silent", "witness w2 falls silent"},
			func(s *fakeCluster) { s.powered = false; mute(s, "w1", "w2") }, verdict.Silent},
		"only one agent hears the host": {[]string{"host cannot be reached", "host loses the API", "witness w1 is cut from the host", "witness w2 is cut from the host"},
			func(s *fakeCluster) { s.toAPI = false; cut(s, "w1", "w2") }, verdict.Isolated},
	} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				th := newSimulation(t)
				th.apply(c.sentences, c.change)
				failed := th.clock.Instant()
				th.suspect() // as the manager does at the first sign of trouble
				th.passInBoth(25 * time.Second)
				var want, got string
				var asked evidence.Snapshot
				for range 20 { // a round may be in progress
					var simulated evidence.Snapshot
					simulated, asked = th.snapshots()
					since := failed + evidence.Instant(time.Second)
					want, got = summarize(simulated, th.world.Policy, since), summarize(asked, th.world.Policy, since)
					if want == got {
						break
					}
					th.passInBoth(th.stride)
				}
				if want != got {
					t.Errorf("simulated: %s\n   polled: %s", want, got)
				}
				if class := verdict.Decide(asked, th.world.Policy).Class; class != c.want {
					t.Errorf("verdict %s, want %s", class, c.want)
				}
				checkNoRelease(t, asked, th.world.Policy)
			})
		})
	}
}

// checkNoRelease fails the test if the plan would delete a pod, or the verdict has a proof that the host is lost.
func checkNoRelease(t *testing.T, s evidence.Snapshot, p verdict.Policy) {
	t.Helper()
	found := verdict.Decide(s, p)
	for _, step := range plan.Make(found, s, plan.Budget{Max: 2}).Actions {
		if step.Kind == plan.DeletePod {
			t.Errorf("verdict %s: the plan contains %s", found.Class, step.Kind)
		}
	}
	if found.Class == verdict.Lost || found.Proof.Fresh {
		t.Errorf("verdict %s with proof %+v, want no proof", found.Class, found.Proof)
	}
}

// StartManager starts the simulation's manager. The external tests set it, because that manager imports this package.
var StartManager func(context.Context) scenario.Start
