// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/host/agentclient"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

// resetAgents are agents of both hosts that only reset connections. They report no view.
type resetAgents struct {
	*managerProcess
	// lostAt has the addresses that host b's agent treats as lost. orders counts the requests. Both are guarded by the
	// cluster's lock.
	lostAt   map[string]bool
	requests int
	// unresponsive makes the agent not answer.
	unresponsive bool
}

type resetAgent struct {
	*resetAgents
	node string
}

var errNoView = errors.New("this agent reports no view")

func (resetAgent) View(context.Context, string) (wire.View, error) { return wire.View{}, errNoView }
func (resetAgent) Await(context.Context, string, uint64) (wire.View, error) {
	return wire.View{}, errNoView
}
func (resetAgent) Probe(context.Context, string, []wire.Question) (wire.ProbeAnswer, error) {
	return wire.ProbeAnswer{}, errNoView
}
func (resetAgent) Restart(context.Context, string, wire.RestartRequest) (wire.RestartAnswer, error) {
	return wire.RestartAnswer{}, wire.ErrNothingDone
}
func (resetAgent) PowerOff(context.Context, string, wire.PowerOffRequest) error {
	return wire.ErrNothingDone
}

func (resetAgent) Close() {}

// Reset implements the agent's reset of connections. It checks that only agents of other hosts are asked, and only for
// a pod whose object is gone.
func (a resetAgent) Reset(ctx context.Context, _ string, order wire.ResetRequest) (wire.ResetAnswer, error) {
	if a.node != a.nodeName("b") {
		a.t.Errorf("the agent of %s is asked to reset connections", a.node)
	}
	if len(order.Lost) > 0 && a.originalPodOf(a.guardedApps[0]) != nil {
		a.t.Errorf("connections to %v are reset while the pod's object exists", order.Lost)
	}
	a.mu.Lock()
	hang := a.unresponsive
	if a.requests++; !hang {
		for _, ip := range order.Lost {
			a.lostAt[ip] = true
		}
		for _, ip := range order.Back {
			delete(a.lostAt, ip)
		}
	}
	a.mu.Unlock()
	if hang {
		<-ctx.Done()
		return wire.ResetAnswer{}, ctx.Err()
	}
	return wire.ResetAnswer{Node: a.node, BootID: "boot-1", Found: 3}, nil
}

func (resetAgent) Recycle(context.Context, string, wire.RecycleRequest) (wire.RecycleAnswer, error) {
	return wire.RecycleAnswer{}, wire.ErrNothingDone
}

// withResetAgents connects a manager process to agents that reset connections.
func (l *managerProcess) withResetAgents() *resetAgents {
	l.t.Helper()
	a := &resetAgents{managerProcess: l, lostAt: map[string]bool{}}
	l.set(func() { l.config.Witness.Enabled = true })
	witnesses := agentclient.NewAgents(l.hostReconciler.Hosts.Clock, func(string) {})
	witnesses.NewClient = func(node string) agentclient.Agent { return resetAgent{a, node} }
	witnesses.Targets = func(string) []observation.Target { return nil }
	witnesses.ListHosts = func(context.Context) (agentclient.HostList, error) {
		return agentclient.HostList{On: true, Port: wire.Port, Hosts: []agentclient.Host{{Node: l.nodeName("a"), Address: lostIP}, {Node: l.nodeName("b"), Address: "10.0.0.2", Ready: true}}}, nil
	}
	resetter := agentclient.NewResetter(witnesses, func(string) {})
	resetter.AddressUser = l.hostReconciler.Hosts.AddressUser
	l.hostReconciler.Resetter, l.hostReconciler.Hosts.Resets = resetter, resetter
	ctx, cancel := context.WithCancel(context.Background())
	over := make(chan error, 2)
	for _, run := range []func(context.Context) error{witnesses.Start, resetter.Start} {
		go func() { over <- run(ctx) }()
	}
	end := l.stop
	l.stop = func() {
		if cancel != nil {
			cancel()
			cancel = nil
			if err := errors.Join(<-over, <-over); err != nil {
				l.t.Error(err)
			}
		}
		end()
	}
	l.t.Cleanup(func() { l.stop() })
	return a
}

func (a *resetAgents) isLost(ip string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.lostAt[ip]
}

func (w *testCluster) journalledReset() (out v1alpha1.ConnectionReset) {
	if h := w.incident(); len(h.Status.Resets) == 1 {
		out = h.Status.Resets[0]
	}
	return out
}

// waitForReset continues until the connections to the pod of the failed host are reset and the journal has that.
func (a *resetAgents) waitForReset() {
	a.t.Helper()
	a.observeHealthy()
	a.cutPower()
	a.waitFor("connections to the pod are reset", func() bool { return a.isLost(podIP) })
	a.waitFor("the journal has the reset", func() bool { return a.journalledReset().Done == 1 })
}

func TestConnectionsToAReleasedPodAreResetForTwoMinutes(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	a := w.startManager().withResetAgents()
	a.waitForReset()
	if c := w.journalledReset(); c.Address != podIP || c.Hosts != 1 || c.Connections < 3 || c.EndedAt != nil || !slices.Equal(w.incident().Status.Pods[0].Addresses, []string{podIP}) {
		t.Errorf("%+v of %+v", c, w.incident().Status.Pods)
	}
	begin := w.clock.Now()
	a.waitFor("the incident continues", stepIs(w, v1alpha1.StepRecovering))
	a.expectFor(110*time.Second-w.clock.Since(begin), "the agent resets the connections", func() bool { return w.journalledReset().EndedAt == nil })
	a.waitFor("the journal has the end of the reset", func() bool { return w.journalledReset().EndedAt != nil })
	if took := w.clock.Since(begin); took > 2*time.Minute+10*time.Second {
		t.Errorf("the reset lasted %s", took)
	}
	w.checkEvents(t, "ResetConnections", "HostIncident", "Node")
}

// staleClient is a cache that still finds a pod by its address.
type staleClient struct {
	client.Client
	pod *corev1.Pod
}

func (b staleClient) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if err := b.Client.List(ctx, list, opts...); err != nil {
		return err
	}
	asked := (&client.ListOptions{}).ApplyOptions(opts)
	if pods, ok := list.(*corev1.PodList); ok && asked.FieldSelector != nil && asked.FieldSelector.String() == indexed.PodIP+"="+podIP &&
		!slices.ContainsFunc(pods.Items, func(p corev1.Pod) bool { return p.UID == b.pod.UID }) {
		pods.Items = append(pods.Items, *b.pod)
	}
	return nil
}

// TestConnectionsResetBeforeSuccessorStarts: the reset starts in the reconcile that releases the pod, because
// clients wait for it and the next reconcile only comes while pods start elsewhere.
func TestConnectionsResetBeforeSuccessorStarts(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	a := w.startManager().withResetAgents()
	a.observeHealthy()
	a.useClient(staleClient{a.hostReconciler.Client, w.originalPod()})
	w.cutPower()
	a.waitFor("the pod is released", func() bool { return w.originalPod() == nil })
	if now, begun := a.hostReconciler.Resetter.Progress(podIP); !begun || now.EndReason != "" {
		t.Errorf("the pod is released, and its connections are not reset: %+v", now)
	}
	a.waitFor("an agent resets the connections", func() bool { return a.isLost(podIP) })
}

func TestConnectionResetEndsWhenAddressReused(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	a := w.startManager().withResetAgents()
	a.waitForReset()
	set := &appsv1.StatefulSet{}
	w.must(w.admin.Get(t.Context(), client.ObjectKeyFromObject(&appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: w.name, Name: "db"}}), set))
	w.startPod(set, "b", podIP)
	a.waitFor("the agent stops resetting", func() bool { return !a.isLost(podIP) })
	a.waitFor("the journal has the end of the reset", func() bool { return w.journalledReset().EndedAt != nil })
	if why := w.journalledReset().Ended; !strings.Contains(why, "pod "+w.name+"/db-0") {
		t.Errorf("because %q", why)
	}
	a.expectFor(15*time.Second, "the address is not treated as lost", func() bool { return !a.isLost(podIP) })
}

// TestConnectionResetContinuesWithNextLeader: the next leader continues from the journal, and ends the reset that its
// predecessor started.
func TestConnectionResetContinuesWithNextLeader(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	first := w.startManager().withResetAgents()
	first.waitForReset()
	first.stop()
	second := w.startManager().withResetAgents()
	second.reconcileApps()
	second.waitFor("the next leader continues the reset", func() bool { return second.isLost(podIP) })
	w.rebootHost()
	second.waitFor("the incident is closed", stepIs(w, v1alpha1.StepClosed))
	second.waitFor("the agent stops resetting", func() bool { return !second.isLost(podIP) })
	if c := w.journalledReset(); c.EndedAt == nil || c.Ended == "" || c.Since.IsZero() {
		t.Errorf("the incident is closed with resets %+v", c)
	}
}

func TestSilentAgentsDoNotDelayRelease(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	a := w.startManager().withResetAgents()
	a.unresponsive = true
	a.observeHealthy()
	w.cutPower()
	a.waitFor("the pod is released", func() bool { return w.originalPod() == nil })
	a.waitFor("an agent is asked", func() bool { a.mu.Lock(); defer a.mu.Unlock(); return a.requests > 0 })
	begin := time.Now()
	a.waitFor("the incident continues", stepIs(w, v1alpha1.StepRecovering))
	for range 5 {
		a.reconcileHost()
	}
	if took := time.Since(begin); took > time.Minute {
		t.Errorf("five reconciles took %s", took)
	}
	if c := w.journalledReset(); c.Address != podIP || c.Done != 0 || c.Connections != 0 {
		t.Errorf("%+v", c)
	}
}

// TestConnectionResetCanBeDisabled: nothing is reset without agents or when the setting is off.
func TestConnectionResetCanBeDisabled(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	a := w.startManager().withResetAgents()
	no := false
	w.set(func() { w.config.Witness.ResetConnections = &no })
	a.observeHealthy()
	w.cutPower()
	a.waitFor("the incident continues", stepIs(w, v1alpha1.StepRecovering))
	a.expectFor(10*time.Second, "nothing is reset", func() bool { return !a.isLost(podIP) && len(w.incident().Status.Resets) == 0 })
}
