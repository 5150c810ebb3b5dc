// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/host/agentclient"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

// fakeAgents are the agents of both hosts, which reach each other. Host a's agent reports that only its kubelet is
// down.
type fakeAgents struct {
	*managerProcess
	views chan struct{} // one value for each report, while the channel has room
	// answer is the result of host a's agent when asked to restart its kubelet.
	answer   func() error
	requests []wire.RestartRequest
}

// fakeAgent is the agent of one Node.
type fakeAgent struct {
	*fakeAgents
	node string
}

func (a fakeAgent) View(context.Context, string) (wire.View, error) {
	select {
	case a.views <- struct{}{}:
	default:
	}
	a.mu.Lock()
	kubelet := wire.Dead
	if a.kubeletRuns["a"] {
		kubelet = wire.Alive
	}
	a.mu.Unlock()
	heard := int64(0)
	view := wire.View{Node: a.node, BootID: "boot-1", Index: 1}
	for _, letter := range []string{"a", "b"} {
		view.Hosts = append(view.Hosts, wire.Host{State: wire.StateAlive, HeardAge: &heard,
			Facts: wire.Facts{Node: a.nodeName(letter), BootID: "boot-1", Kubelet: kubelet, Runtime: wire.Alive, API: wire.Alive}})
	}
	return view, nil
}

func (a fakeAgent) Await(ctx context.Context, address string, _ uint64) (wire.View, error) {
	return a.View(ctx, address)
}

func (a fakeAgent) Probe(_ context.Context, _ string, questions []wire.Question) (wire.ProbeAnswer, error) {
	answer := wire.ProbeAnswer{Node: a.node, BootID: "boot-1"}
	for _, q := range questions {
		answer.Answers = append(answer.Answers, wire.Answer{Name: q.Name, Outcome: wire.NotAsked})
	}
	return answer, nil
}

func (a fakeAgent) Restart(_ context.Context, _ string, order wire.RestartRequest) (wire.RestartAnswer, error) {
	a.notify(operation{manager: a.managerProcess, what: "Restart"})
	if a.node != a.nodeName("a") {
		a.t.Errorf("%s is asked to restart its kubelet", a.node)
	}
	a.requests = append(a.requests, order)
	if err := a.answer(); err != nil {
		return wire.RestartAnswer{}, err
	}
	return wire.RestartAnswer{Node: a.node, BootID: order.BootID, State: wire.RestartDone, By: "a test"}, nil
}

func (fakeAgent) Reset(context.Context, string, wire.ResetRequest) (wire.ResetAnswer, error) {
	return wire.ResetAnswer{}, wire.ErrNothingDone
}

func (fakeAgent) Recycle(context.Context, string, wire.RecycleRequest) (wire.RecycleAnswer, error) {
	return wire.RecycleAnswer{}, wire.ErrNothingDone
}

func (fakeAgent) PowerOff(context.Context, string, wire.PowerOffRequest) error {
	return wire.ErrNothingDone
}

func (fakeAgent) Close() {}

// withAgents connects a manager process to the agents.
func (l *managerProcess) withAgents() *fakeAgents {
	l.t.Helper()
	a := &fakeAgents{managerProcess: l, views: make(chan struct{}, 1), answer: func() error { l.set(func() { l.kubeletRuns["a"] = true }); return nil }}
	witnesses := agentclient.NewAgents(l.hostReconciler.Hosts.Clock, func(string) {})
	witnesses.NewClient = func(node string) agentclient.Agent { return fakeAgent{a, node} }
	witnesses.Targets = func(string) []observation.Target { return nil }
	witnesses.ListHosts = func(context.Context) (agentclient.HostList, error) {
		return agentclient.HostList{On: true, Port: wire.Port, Hosts: []agentclient.Host{{Node: l.nodeName("a"), Address: lostIP, Ready: true}, {Node: l.nodeName("b"), Address: "10.0.0.2", Ready: true}}}, nil
	}
	ctx, cancel := context.WithCancel(context.Background())
	over := make(chan error)
	go func() { over <- witnesses.Start(ctx) }()
	l.t.Cleanup(func() {
		cancel()
		if err := <-over; err != nil {
			l.t.Error(err)
		}
	})
	l.hostReconciler.Agents, l.hostReconciler.Hosts.Agents = witnesses, witnesses
	a.waitForView()
	return a
}

// waitForView advances the clock until the agents have been asked again.
func (a *fakeAgents) waitForView() {
	a.t.Helper()
	deadline := time.NewTimer(time.Minute)
	defer deadline.Stop()
	turn := time.NewTicker(10 * time.Millisecond)
	defer turn.Stop()
	for {
		select {
		case <-a.views:
			return
		case <-turn.C:
			a.advanceClock(250 * time.Millisecond)
		case <-deadline.C:
			a.t.Fatal("the agents were not asked")
		}
	}
}

// waitFor is managerProcess.waitFor, with the agents asked in between.
func (a *fakeAgents) waitFor(what string, is func() bool) {
	a.t.Helper()
	a.managerProcess.waitFor(what, func() bool {
		if is() {
			return true
		}
		a.waitForView()
		return false
	})
}

func withKubeletRestart(g *v1alpha1.GuardedStatefulApp) {
	g.Spec.OnKubeletFailure.Repair = v1alpha1.RepairRestartKubelet
}

// restarts returns the kubelet restarts in the journals of all incidents, as text.
func (w *testCluster) restarts() []string {
	var out []string
	for _, h := range w.incidents() {
		for _, p := range h.Status.Repairs {
			out = append(out, fmt.Sprintf("%s %s by %s", p.ID, p.State, p.By))
		}
	}
	return out
}

// checkRestartIntended checks that the API server has the restart and its author before the call (invariant I2).
func (w *testCluster) checkRestartIntended(o operation) {
	if o.what != "Restart" {
		return
	}
	if got := w.restarts(); len(got) == 0 || got[len(got)-1] != fmt.Sprintf("restart-%d Intended by %s", len(got), o.manager.self) {
		w.t.Errorf("%s restarts a kubelet, and the journals have %q", o.manager.self, got)
	}
}

func (w *testCluster) expectRestarts(want ...string) {
	w.t.Helper()
	if got := w.restarts(); !slices.Equal(got, want) {
		w.t.Errorf("the journals have %q, want %q\n%s", got, want, w.describe())
	}
}

func TestAKubeletIsRestartedByTheAgentOfItsHost(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t, withKubeletRestart)
	w.observe(w.checkRestartIntended)
	a := w.startManager().withAgents()
	a.observeHealthy()
	w.stopKubelet()
	a.waitFor("the kubelet runs again, and nothing is held", func() bool { return len(w.incidents()) == 1 && stepIs(w, v1alpha1.StepClosed)() })
	w.expectRestarts("restart-1 Done by " + a.self)
	if len(a.requests) != 1 || a.requests[0].BootID != "boot-1" || a.requests[0].Reason == "" || a.requests[0].WindowMillis >= (10*time.Minute).Milliseconds() {
		t.Errorf("ordered: %+v", a.requests)
	}
}

func TestKubeletIsRestartedOnlyOnce(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t, withKubeletRestart)
	a := w.startManager().withAgents()
	a.answer = func() error { return nil }
	a.observeHealthy()
	w.stopKubelet()
	a.waitFor("the kubelet is restarted", func() bool { return slices.Equal(w.restarts(), []string{"restart-1 Done by " + a.self}) })
	for range 20 {
		a.reconcileHost()
		a.waitForView()
		a.advanceClock(time.Second)
	}
	if len(a.requests) != 1 || !isHeld(w.originalPod()) {
		t.Errorf("ordered %d times, held: %v\n%s", len(a.requests), isHeld(w.originalPod()), w.describe())
	}
}

func TestNoKubeletIsRestartedUnlessTheAppAsksForIt(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	a := w.startManager().withAgents()
	a.observeHealthy()
	w.stopKubelet()
	a.waitFor("the pod is held", stepIs(w, v1alpha1.StepHolding))
	for range 20 {
		a.reconcileHost()
		a.waitForView()
		a.advanceClock(time.Second)
	}
	w.expectRestarts()
}

func TestKubeletRestartRefusedOrUnanswered(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		err   error
		state v1alpha1.RepairState
	}{
		"refused":   {fmt.Errorf("409: %w", wire.ErrNothingDone), v1alpha1.RepairFailed},
		"no answer": {context.DeadlineExceeded, v1alpha1.RepairUnclear},
	} {
		t.Run(name, func(t *testing.T) {
			w := newCheckedCluster(t, withKubeletRestart)
			w.observe(w.checkRestartIntended)
			a := w.startManager().withAgents()
			a.answer = func() error { return c.err }
			a.observeHealthy()
			w.stopKubelet()
			a.waitFor("the journal has the result", func() bool {
				got := w.restarts()
				return len(got) == 1 && got[0] == fmt.Sprintf("restart-1 %s by %s", c.state, a.self)
			})
			for range 10 {
				a.reconcileHost()
				a.waitForView()
				a.advanceClock(time.Second)
			}
			if len(a.requests) != 1 || !isHeld(w.originalPod()) {
				t.Errorf("ordered %d times, held: %v", len(a.requests), isHeld(w.originalPod()))
			}
		})
	}
}

// TestKubeletRestartNotRepeatedAfterCrash: after a crash during the call, the next leader counts the restart as done.
func TestKubeletRestartNotRepeatedAfterCrash(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t, withKubeletRestart)
	first := w.startManager().withAgents()
	first.answer = func() error { panic(crashSignal{}) }
	first.observeHealthy()
	w.stopKubelet()
	for survived := true; survived; {
		_, survived = first.reconcileHost()
		if survived {
			first.waitForView()
			first.advanceClock(time.Second)
		}
	}
	w.expectRestarts("restart-1 Intended by " + first.self)
	second := w.startManager().withAgents()
	second.reconcileApps()
	for range 30 {
		second.reconcileHost()
		second.waitForView()
		second.advanceClock(time.Second)
	}
	if len(second.requests) != 0 || !isHeld(w.originalPod()) {
		t.Errorf("the next leader ordered %d restarts; held: %v\n%s", len(second.requests), isHeld(w.originalPod()), w.describe())
	}
}

// TestKubeletRestartWithdrawnWhenKubeletReturns: a kubelet that returns between the write of the journal and the call
// is not restarted. The attempt does not count as a restart.
func TestKubeletRestartWithdrawnWhenKubeletReturns(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t, withKubeletRestart)
	a := w.startManager().withAgents()
	a.observeHealthy()
	w.stopKubelet()
	w.observe(func(o operation) {
		if o.what == "update status of HostIncident" && o.done && slices.Contains(w.restarts(), "restart-1 Intended by "+a.self) {
			w.set(func() { w.kubeletRuns["a"] = true })
			w.renewLease("a")
		}
	})
	a.waitFor("the kubelet runs again, and nothing is held", func() bool { return len(w.incidents()) == 1 && stepIs(w, v1alpha1.StepClosed)() })
	w.expectRestarts("restart-1 Withdrawn by " + a.self)
	if len(a.requests) != 0 {
		t.Errorf("ordered: %+v", a.requests)
	}
}
