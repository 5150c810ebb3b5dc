// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/host/agentclient"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
	"github.com/holdfast-dev/holdfast/test/doubles/fixtures"
)

// fakeAgents has what every agent reports about host "h", and which agents were asked to probe it.
type fakeAgents struct {
	mu      sync.Mutex
	state   wire.State
	index   uint64
	changed chan struct{}
	probed  map[string]bool
}

func (f *fakeAgents) setState(state wire.State) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.state = state
	f.index++
	close(f.changed)
	f.changed = make(chan struct{})
}

func (f *fakeAgents) probedBy(n int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.probed) == n
}

type fakeAgent struct {
	*fakeAgents
	node string
}

func (f fakeAgent) View(context.Context, string) (wire.View, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return wire.View{Node: f.node, BootID: "b", Index: f.index,
		Hosts: []wire.Host{{Facts: wire.Facts{Node: "h", BootID: "b1"}, State: f.state}}}, nil
}

func (f fakeAgent) Await(ctx context.Context, address string, index uint64) (wire.View, error) {
	for {
		f.mu.Lock()
		moved := f.changed
		f.mu.Unlock()
		if view, err := f.View(ctx, address); view.Index != index {
			return view, err
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return wire.View{}, ctx.Err()
		}
	}
}

func (f fakeAgent) Probe(_ context.Context, _ string, questions []wire.Question) (wire.ProbeAnswer, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.probed[f.node] = true
	out := wire.ProbeAnswer{Node: f.node, BootID: "b"}
	for _, q := range questions {
		out.Answers = append(out.Answers, wire.Answer{Name: q.Name, Outcome: wire.Silent})
	}
	return out, nil
}

func (fakeAgent) Reset(context.Context, string, wire.ResetRequest) (wire.ResetAnswer, error) {
	return wire.ResetAnswer{}, errors.ErrUnsupported
}

func (fakeAgent) Recycle(context.Context, string, wire.RecycleRequest) (wire.RecycleAnswer, error) {
	return wire.RecycleAnswer{}, wire.ErrNothingDone
}

func (fakeAgent) Restart(context.Context, string, wire.RestartRequest) (wire.RestartAnswer, error) {
	return wire.RestartAnswer{}, wire.ErrNothingDone
}

func (fakeAgent) PowerOff(context.Context, string, wire.PowerOffRequest) error {
	return wire.ErrNothingDone
}

func (fakeAgent) Close() {}

// testManager is a manager of one healthy host. Only the agents' reports may say otherwise.
type testManager struct {
	*Reconciler
	*testing.T
	prober    *observation.Prober
	witnesses *agentclient.Agents
	agents    *fakeAgents
	// dialled gets the address of each probe of the host's port by this process. The port answers until silent is set.
	dialled  chan string
	silent   atomic.Bool
	enqueued chan string
}

func newTestManager(t *testing.T, guarded bool) *testManager {
	t.Helper()
	objects := []client.Object{&v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}},
		fixtures.ReadyNode("h"), fixtures.FreshLease("h")}
	if guarded {
		objects = append(objects, fixtures.GuardedPod()...)
	}
	api := fakeapi.New(t, objects...)
	m := &testManager{T: t, agents: &fakeAgents{state: wire.StateAlive, changed: make(chan struct{}), probed: map[string]bool{}},
		dialled: make(chan string, 1000), enqueued: make(chan string, 1000)}
	m.Reconciler = newIdleReconciler(api, api, clock.RealClock{})
	changed := func(host string) { m.enqueued <- host }
	m.prober, m.witnesses = observation.NewProber(m.Hosts.Clock, changed), agentclient.NewAgents(m.Hosts.Clock, changed)
	m.Hosts.Prober, m.Hosts.Agents = m.prober, m.witnesses
	m.prober.Dial = func(_ context.Context, _, address string) (net.Conn, error) {
		m.dialled <- address
		if !m.silent.Load() {
			here, there := net.Pipe()
			return here, there.Close()
		}
		return nil, &net.OpError{Op: "dial", Err: syscall.ETIMEDOUT}
	}
	if guarded {
		m.prober.ListKubelets = func(context.Context) ([]observation.Kubelet, error) {
			return []observation.Kubelet{observation.KubeletOf(fixtures.ReadyNode("h"))}, nil
		}
	}
	m.witnesses.NewClient = func(node string) agentclient.Agent { return fakeAgent{m.agents, node} }
	m.witnesses.Targets = m.prober.Targets
	m.witnesses.ListHosts = func(context.Context) (agentclient.HostList, error) {
		return agentclient.HostList{On: true, Port: wire.Port,
			Hosts: []agentclient.Host{{Node: "h", Address: "192.0.2.1", Ready: true}, {Node: "x", Address: "192.0.2.2", Ready: true},
				{Node: "y", Address: "192.0.2.3", Ready: true}}}, nil
	}
	for _, run := range []func(context.Context) error{m.prober.Start, m.witnesses.Start} {
		ctx, stop := context.WithCancel(context.Background())
		over := make(chan error)
		go func() { over <- run(ctx) }()
		t.Cleanup(func() { stop(); <-over })
	}
	m.waitFor("both other agents to answer", func() bool { return m.witnesses.Reports("h").Expected == 2 })
	return m
}

func (m *testManager) waitFor(what string, is func() bool) {
	m.Helper()
	tick, deadline := time.NewTicker(time.Millisecond), time.After(20*time.Second)
	defer tick.Stop()
	for !is() {
		select {
		case <-tick.C:
		case <-deadline:
			m.Fatalf("waited 20 s for %s", what)
		}
	}
}

func (m *testManager) reconcile() {
	m.Helper()
	if _, err := m.Reconcile(m.Context(), ctrl.Request{NamespacedName: types.NamespacedName{Name: "h"}}); err != nil {
		m.Fatal(err)
	}
}

// reportDead has the agents report the host dead, waits until the manager is told to reconcile it, and reconciles it.
func (m *testManager) reportDead() {
	m.Helper()
	m.agents.setState(wire.StateDead)
	m.waitFor("the agents' reports to make the host suspected", func() bool { return m.witnesses.SuspectedByGossip("h") })
	if host := <-m.enqueued; host != "h" {
		m.Fatalf("host %s was enqueued, want h", host)
	}
	m.reconcile()
}

// TestHostIsProbedWhenAgentsReportItDead checks that the manager and the host's peers probe it at once, although its
// Lease is fresh and no application fails. So a loss is known seconds before the Lease is late.
func TestHostIsProbedWhenAgentsReportItDead(t *testing.T) {
	m := newTestManager(t, true)
	m.waitFor("the port to answer", func() bool { return m.prober.KubeletPort("h").HasAnswer })
	m.silent.Store(true)
	m.reconcile()
	if m.prober.KubeletPort("h").Answer != evidence.AnswerUnread || m.agents.probedBy(2) {
		t.Fatal("the host is probed although no agent reports it dead")
	}
	m.reportDead()
	m.waitFor("the port to be silent", func() bool { return m.prober.KubeletPort("h").Silent() })
	m.waitFor("both agents to probe the host", func() bool { return m.agents.probedBy(2) })
	m.waitFor("a quorum of agents to report the host dead", func() bool {
		s := m.Hosts.Cached(t.Context(), "h").Seen
		return s.PeersReportDead() && s.PeerQuorum()
	})
	found := m.Hosts.Cached(t.Context(), "h").Found
	if found.Rule() != "NothingAnswers" {
		t.Errorf("the verdict is %s by rule %s", found.Class, found.Rule())
	}
	m.agents.setState(wire.StateAlive)
	m.waitFor("the agents to report the host alive", func() bool { return !m.witnesses.SuspectedByGossip("h") })
	m.reconcile()
	if m.prober.KubeletPort("h").Answer != evidence.AnswerUnread {
		t.Error("the port is still probed although the agents report the host alive")
	}
}

func TestUnguardedHostIsNotProbed(t *testing.T) {
	m := newTestManager(t, false)
	m.reportDead()
	if n := len(m.dialled); n != 0 || m.agents.probedBy(2) {
		t.Errorf("the host is probed, %d times by the manager", n)
	}
}

// Most hosts of a large cluster have nothing guarded. They are reconciled only when something changes there.
func TestUnguardedHostIsNotRequeued(t *testing.T) {
	for guarded, again := range map[bool]bool{true: true, false: false} {
		result, err := newTestManager(t, guarded).Reconcile(t.Context(), ctrl.Request{NamespacedName: types.NamespacedName{Name: "h"}})
		if err != nil || (result.RequeueAfter > 0) != again {
			t.Errorf("guarded %v: requeued after %s, %v", guarded, result.RequeueAfter, err)
		}
	}
}

// TestStaleNodeLabelIsRetried checks that a label which could not be removed is tried again, although nothing else is
// left to do. With the label, the API server refuses to delete the Node.
func TestStaleNodeLabelIsRetried(t *testing.T) {
	m := newTestManager(t, false)
	node := fixtures.ReadyNode("h")
	node.Labels = map[string]string{v1alpha1.LabelCarries: "guarded"}
	if err := m.Client.Update(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	m.Client = interceptor.NewClient(m.Client.(client.WithWatch),
		interceptor.Funcs{Patch: func(context.Context, client.WithWatch, client.Object, client.Patch, ...client.PatchOption) error {
			return errors.New("the API server does not answer")
		}})
	result, err := m.Reconcile(t.Context(), ctrl.Request{NamespacedName: types.NamespacedName{Name: "h"}})
	if err != nil || result.RequeueAfter == 0 {
		t.Errorf("requeued after %s, %v; want a retry", result.RequeueAfter, err)
	}
}

// A deleted host is reconciled until its Lease is deleted too, and then forgotten. Clusters that grow and shrink have
// had thousands of them.
func TestDeletedHostIsForgotten(t *testing.T) {
	m := newTestManager(t, false)
	next := func() time.Duration {
		t.Helper()
		result, err := m.Reconcile(t.Context(), ctrl.Request{NamespacedName: types.NamespacedName{Name: "h"}})
		if err != nil {
			t.Fatal(err)
		}
		return result.RequeueAfter
	}
	remembered := func() bool { return m.Hosts.Leases.Lease("h", true, false).Age > 0 }
	next()
	if !remembered() {
		t.Error("an existing host is forgotten")
	}
	if err := m.Client.Delete(t.Context(), fixtures.ReadyNode("h")); err != nil {
		t.Fatal(err)
	}
	if next() == 0 || !remembered() {
		t.Error("the host is forgotten or not requeued although its Lease exists")
	}
	if err := m.Client.Delete(t.Context(), fixtures.FreshLease("h")); err != nil {
		t.Fatal(err)
	}
	if after := next(); after != 0 || remembered() {
		t.Errorf("the deleted host is requeued after %s, and its Lease is remembered: %v", after, remembered())
	}
	guarded := newTestManager(t, true)
	for _, o := range []client.Object{fixtures.ReadyNode("h"), fixtures.FreshLease("h")} {
		if err := guarded.Client.Delete(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}
	if guarded.roundFor(guarded.Hosts.Cached(t.Context(), "h")).isGone() {
		t.Error("a host with a guarded pod counts as gone")
	}
}

// copyRecorder records which lists of the whole cluster were requested as copies.
type copyRecorder struct {
	client.Client
	lists map[string]bool
}

func (c copyRecorder) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	o := (&client.ListOptions{}).ApplyOptions(opts)
	switch list.(type) {
	case *corev1.NodeList, *coordinationv1.LeaseList:
		c.lists[fmt.Sprintf("%T", list)] = o.UnsafeDisableDeepCopy == nil || !*o.UnsafeDisableDeepCopy
	}
	return c.Client.List(ctx, list, opts...)
}

// Every host with guarded pods is reconciled every ten seconds. Copying all Nodes and Leases for that is too expensive
// in a cluster of thousands.
func TestReconcileCopiesNoWholeLists(t *testing.T) {
	m := newTestManager(t, true)
	lists := map[string]bool{}
	m.Hosts.Cache = copyRecorder{m.Client, lists}
	m.reconcile()
	if want := map[string]bool{"*v1.NodeList": false}; !maps.Equal(lists, want) {
		t.Errorf("the copied lists are %v, want %v", lists, want)
	}
}
