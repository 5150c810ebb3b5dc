// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/tools/events"
	"k8s.io/utils/clock"
	clocktesting "k8s.io/utils/clock/testing"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp"
	"github.com/holdfast-dev/holdfast/internal/host/agentclient"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
	"github.com/holdfast-dev/holdfast/test/lab/await"
)

// fakeAgents are agents that each report ten connections.
type fakeAgents struct {
	mu       sync.Mutex
	requests []wire.RecycleRequest
	ended    int
}

type fakeAgent struct {
	*fakeAgents
	node string
}

func (a fakeAgent) Recycle(_ context.Context, _ string, request wire.RecycleRequest) (wire.RecycleAnswer, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	answer := wire.RecycleAnswer{Node: a.node, BootID: "boot"}
	if len(request.Servers) > 0 {
		a.requests = append(a.requests, request)
		answer.Found = 10
		return answer, nil
	}
	a.ended += request.Most
	answer.Begun, answer.Left = request.Most, 10-request.Most
	return answer, nil
}

func (fakeAgent) View(context.Context, string) (wire.View, error) {
	return wire.View{}, errors.ErrUnsupported
}

func (fakeAgent) Await(ctx context.Context, _ string, _ uint64) (wire.View, error) {
	<-ctx.Done()
	return wire.View{}, ctx.Err()
}

func (fakeAgent) Probe(context.Context, string, []wire.Question) (wire.ProbeAnswer, error) {
	return wire.ProbeAnswer{}, errors.ErrUnsupported
}

func (fakeAgent) Restart(context.Context, string, wire.RestartRequest) (wire.RestartAnswer, error) {
	return wire.RestartAnswer{}, errors.ErrUnsupported
}

func (fakeAgent) PowerOff(context.Context, string, wire.PowerOffRequest) error {
	return errors.ErrUnsupported
}

func (fakeAgent) Reset(context.Context, string, wire.ResetRequest) (wire.ResetAnswer, error) {
	return wire.ResetAnswer{}, errors.ErrUnsupported
}

func (fakeAgent) Close() {}

func (a *fakeAgents) calls() (looks []wire.RecycleRequest, ended int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.requests), a.ended
}

// recycleTest is an app of two pods with recycling enabled, and a leader whose agents support it.
type recycleTest struct {
	*apptest.Outcome
	*fakeAgents
	fakeClock   *clocktesting.FakeClock
	clock       *monotonic.Clock
	agentClient *agentclient.Agents
	prober      *observation.Prober
	// statusError fails status updates that contain a round.
	statusError error
}

func newRecycleTest(t *testing.T, change func(*apptest.Cluster)) *recycleTest {
	t.Helper()
	s := apptest.NewCluster()
	s.App.Spec.Health = v1alpha1.Health{Probes: []v1alpha1.Probe{{Name: "up", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromString("sql")}, PeriodSeconds: 1, TimeoutSeconds: 1,
		SuccessThreshold: 1, FailureThreshold: 1}}}
	s.App.Spec.Connections.Recycle = &v1alpha1.Recycle{After: []v1alpha1.RecycleAfter{v1alpha1.RecycleAfterScaleOut, v1alpha1.RecycleAfterFailover},
		Ports: []intstr.IntOrString{intstr.FromString("sql"), intstr.FromInt(8080)}, PerSecond: 2, MaxPercent: 50}
	s.Pod = readyPod(0)
	change(s)
	c := &recycleTest{fakeAgents: &fakeAgents{}, fakeClock: clocktesting.NewFakeClock(time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC))}
	c.clock = monotonic.NewClock(c.fakeClock)
	c.Outcome = s.Reconcile(t)
	config := &v1alpha1.GuardConfig{}
	apptest.Must(t, c.Get(t.Context(), types.NamespacedName{Name: v1alpha1.GuardConfigName}, config))
	config.Spec.Witness.Enabled = true
	apptest.Must(t, c.Update(t.Context(), config))
	c.prober = observation.NewProber(monotonic.NewClock(clock.RealClock{}), func(string) {})
	c.prober.Dial = func(context.Context, string, string) (net.Conn, error) {
		here, _ := net.Pipe()
		return here, nil
	}
	c.agentClient = agentclient.NewAgents(c.clock, func(string) {})
	c.agentClient.NewClient = func(node string) agentclient.Agent { return fakeAgent{c.fakeAgents, node} }
	c.agentClient.ListHosts = func(context.Context) (agentclient.HostList, error) {
		return agentclient.HostList{On: true, Port: wire.Port, Hosts: []agentclient.Host{{Node: "node-1", Address: "192.0.2.101", Ready: true}, {Node: "node-2", Address: "192.0.2.102", Ready: true}}}, nil
	}
	c.agentClient.Targets = func(string) []observation.Target { return nil }
	c.run(c.prober.Start)
	c.run(c.agentClient.Start)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	apptest.Must(t, await.Until(ctx, "the agents to be listed", func() (bool, error) { return c.agentClient.On(), nil }))
	c.startLeader("manager")
	c.Reconciler.Events = events.NewFakeRecorder(100)
	return c
}

func (c *recycleTest) run(start func(context.Context) error) {
	ctx, stop := context.WithCancel(context.Background())
	over := make(chan error, 1)
	go func() { over <- start(ctx) }()
	c.T.Cleanup(func() {
		stop()
		if err := <-over; err != nil {
			c.T.Error(err)
		}
	})
}

// startLeader replaces the leader by a new process.
func (c *recycleTest) startLeader(self string) {
	before := c.Reconciler
	api := interceptor.NewClient(c.WithWatch, interceptor.Funcs{SubResourceUpdate: func(ctx context.Context, to client.Client, name string, o client.Object, opts ...client.SubResourceUpdateOption) error {
		if app, ok := o.(*v1alpha1.GuardedStatefulApp); ok && c.statusError != nil && app.Status.Connections != nil && app.Status.Connections.Round != nil {
			return c.statusError
		}
		return to.SubResource(name).Update(ctx, o, opts...)
	}})
	c.Reconciler = &guardedstatefulapp.Reconciler{Client: api, Live: before.Live, Clock: c.clock, Prober: c.prober, Self: self,
		Recycler: agentclient.NewRecycler(c.agentClient), Events: before.Events}
	c.run(c.Reconciler.Recycler.Start)
}

// readyPod returns a pod of the app that has been ready for an hour.
func readyPod(n int) *corev1.Pod {
	p := apptest.NewCluster().Pod
	p.Name, p.UID = fmt.Sprintf("db-%d", n), types.UID(fmt.Sprintf("uid-%d", n))
	p.Spec.NodeName = fmt.Sprintf("node-%d", 1+n%2)
	p.Status = corev1.PodStatus{Phase: corev1.PodRunning, PodIP: fmt.Sprintf("192.0.2.%d", 1+n), PodIPs: []corev1.PodIP{{IP: fmt.Sprintf("192.0.2.%d", 1+n)}, {IP: fmt.Sprintf("2001:db8::%d", 1+n)}},
		Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(time.Date(2026, 1, 2, 2, 4, 5, 0, time.UTC))}}}
	return p
}

// awaitStatus reconciles until is returns true, and steps the clock by a second each time.
func (c *recycleTest) awaitStatus(what string, is func(*v1alpha1.ConnectionsStatus) bool) {
	c.T.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for range 4000 {
		c.Reconcile()
		if j := c.App.Status.Connections; j != nil && is(j) {
			return
		}
		<-tick.C
		c.fakeClock.Step(time.Second)
	}
	c.T.Fatalf("waited for %s: %+v, %v", what, c.App.Status.Connections, c.Err)
}

func (c *recycleTest) awaitKnownPods(n int) {
	c.T.Helper()
	c.awaitStatus(fmt.Sprintf("%d pods to be known", n), func(j *v1alpha1.ConnectionsStatus) bool { return len(j.Known) == n })
}

// scaleTo sets the replicas to n and creates the last pod.
func (c *recycleTest) scaleTo(n int) {
	c.T.Helper()
	set := apptest.NewCluster().StatefulSet()
	apptest.Must(c.T, c.Get(c.T.Context(), client.ObjectKeyFromObject(set), set))
	set.Spec.Replicas = ptr.To(int32(n))
	apptest.Must(c.T, c.Update(c.T.Context(), set))
	apptest.Must(c.T, c.Create(c.T.Context(), readyPod(n-1)))
}

func roundEnded(j *v1alpha1.ConnectionsStatus) bool { return j.Round != nil && j.Round.EndedAt != nil }

func TestRecycleOncePerNewPod(t *testing.T) {
	c := newRecycleTest(t, func(*apptest.Cluster) {})
	c.awaitKnownPods(1)
	c.scaleTo(2)
	c.awaitStatus("the end of the round", roundEnded)
	round := c.App.Status.Connections.Round
	if round.Number != 1 || round.After != v1alpha1.RecycleAfterScaleOut || !slices.Equal(round.Pods, []string{"db-1"}) || round.By != "manager" ||
		round.Hosts != 2 || round.Found != 20 || round.Limit != 10 || round.Ended != 10 || round.Because == "" {
		t.Errorf("%+v", round)
	}
	looks, ended := c.calls()
	if len(looks) != 2 || ended != 10 {
		t.Fatalf("%d agents were asked, %d connections ended", len(looks), ended)
	}
	servers := []string{"192.0.2.1:5432", "[2001:db8::1]:5432", "192.0.2.1:8080", "[2001:db8::1]:8080"}
	slices.Sort(servers)
	got := slices.Sorted(slices.Values(looks[0].Servers))
	if !slices.Equal(got, servers) || !slices.Contains(looks[0].Except, "192.0.2.2") || !slices.Contains(looks[0].Except, "192.0.2.1") {
		t.Errorf("request %+v", looks[0])
	}
	for range 20 {
		c.Reconcile()
		c.fakeClock.Step(time.Second)
	}
	c.startLeader("another") // the next leader reads the journal
	for range 20 {
		c.Reconcile()
		c.fakeClock.Step(time.Second)
	}
	if looks, ended := c.calls(); len(looks) != 2 || ended != 10 || c.App.Status.Connections.Round.Number != 1 {
		t.Errorf("after a change of leader: %d agents were asked, %d connections ended; want no more", len(looks), ended)
	}
	c.scaleTo(3)
	c.awaitStatus("the end of the second round", func(j *v1alpha1.ConnectionsStatus) bool { return roundEnded(j) && j.Round.Number == 2 })
}

// TestRecycleRoundIDsAreUnique: agents remember rounds by ID, so a reused ID would end the connections of the earlier
// round.
func TestRecycleRoundIDsAreUnique(t *testing.T) {
	c := newRecycleTest(t, func(*apptest.Cluster) {})
	ask := func(recycle *v1alpha1.Recycle) {
		app := &v1alpha1.GuardedStatefulApp{}
		apptest.Must(t, c.Get(t.Context(), client.ObjectKeyFromObject(&c.App), app))
		app.Spec.Connections.Recycle = recycle
		apptest.Must(t, c.Update(t.Context(), app))
	}
	c.awaitKnownPods(1)
	asked := c.App.Spec.Connections.Recycle.DeepCopy()
	c.scaleTo(2)
	c.awaitStatus("the end of the first round", roundEnded)
	ask(nil)
	c.Reconcile()
	if c.Reconcile(); c.App.Status.Connections != nil {
		t.Fatalf("recycling is disabled, but the journal is %+v", c.App.Status.Connections)
	}
	ask(asked)
	c.awaitKnownPods(2)
	c.scaleTo(3)
	c.awaitStatus("the end of the first round after enabling again", roundEnded)
	looks, _ := c.calls()
	if c.App.Status.Connections.Round.Number != 1 || len(looks) != 4 || looks[0].Round == looks[3].Round || len(looks[3].Round) > wire.MaxRoundBytes {
		t.Errorf("round %+v, requests %+v", c.App.Status.Connections.Round, looks)
	}
}

func TestRecycleWaitsIfTooManyAddresses(t *testing.T) {
	c := newRecycleTest(t, func(*apptest.Cluster) {})
	c.awaitKnownPods(1)
	c.scaleTo(2)
	pod := readyPod(1)
	apptest.Must(t, c.Get(t.Context(), client.ObjectKeyFromObject(pod), pod))
	for n := range wire.MaxServers {
		pod.Status.PodIPs = append(pod.Status.PodIPs, corev1.PodIP{IP: fmt.Sprintf("2001:db8:1::%x", n)})
	}
	apptest.Must(t, c.Status().Update(t.Context(), pod))
	c.awaitStatus("the reason for waiting", func(j *v1alpha1.ConnectionsStatus) bool { return strings.Contains(j.Waits, "agents take 512") })
	if looks, _ := c.calls(); len(looks) != 0 {
		t.Errorf("requests %+v, want none", looks)
	}
}

func TestRecycleOffByDefault(t *testing.T) {
	c := newRecycleTest(t, func(s *apptest.Cluster) { s.App.Spec.Connections.Recycle = nil })
	for n := range 20 {
		if n == 5 {
			c.scaleTo(2)
		}
		c.Reconcile()
		c.fakeClock.Step(time.Second)
	}
	if looks, ended := c.calls(); len(looks) != 0 || ended != 0 || c.App.Status.Connections != nil {
		t.Errorf("%d agents were asked, %d connections ended, status %+v; want nothing", len(looks), ended, c.App.Status.Connections)
	}
}

func TestRecycleRoundEndsWithItsLeader(t *testing.T) {
	c := newRecycleTest(t, func(s *apptest.Cluster) { s.App.Spec.Connections.Recycle.PerSecond = 1 })
	c.awaitKnownPods(1)
	c.scaleTo(2)
	c.awaitStatus("the start of the round", func(j *v1alpha1.ConnectionsStatus) bool { return j.Round != nil && j.Round.Found > 0 })
	if roundEnded(c.App.Status.Connections) {
		t.Fatal("the round has ended too early")
	}
	c.startLeader("another")
	c.awaitStatus("the end of the round", roundEnded)
	if round := c.App.Status.Connections.Round; round.Number != 1 || round.By != "manager" || !strings.Contains(round.Because, "another leader") {
		t.Errorf("%+v", round)
	}
	if looks, _ := c.calls(); len(looks) != 2 {
		t.Errorf("%d agents were asked, want 2", len(looks))
	}
}

func TestRecycleWritesStatusFirst(t *testing.T) {
	c := newRecycleTest(t, func(*apptest.Cluster) {})
	c.awaitKnownPods(1)
	c.scaleTo(2)
	c.statusError = errors.New("the API server is full")
	for range 20 {
		c.Reconcile()
		c.fakeClock.Step(time.Second)
	}
	if looks, _ := c.calls(); len(looks) != 0 || !errors.Is(c.Err, c.statusError) {
		t.Errorf("%d agents were asked, error %v; want none before the status is written", len(looks), c.Err)
	}
	c.statusError = nil
	c.awaitStatus("the end of the round", roundEnded)
}

func TestRecycleStopsDuringIncident(t *testing.T) {
	incident := func(step v1alpha1.IncidentStep) *v1alpha1.HostIncident {
		return &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "node-1-x"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "node-1"},
			Status: v1alpha1.HostIncidentStatus{Step: step, Verdict: "Silent"}}
	}
	c := newRecycleTest(t, func(s *apptest.Cluster) { s.App.Spec.Connections.Recycle.PerSecond = 1 })
	c.awaitKnownPods(1)
	apptest.Must(t, c.Create(t.Context(), incident(v1alpha1.StepSuspected)))
	c.scaleTo(2)
	c.awaitStatus("the reason for waiting", func(j *v1alpha1.ConnectionsStatus) bool { return strings.Contains(j.Waits, "node-1-x") })
	for range 20 {
		c.Reconcile()
		c.fakeClock.Step(time.Second)
	}
	if looks, _ := c.calls(); len(looks) != 0 {
		t.Errorf("%d agents were asked during the incident", len(looks))
	}
	apptest.Must(t, c.Delete(t.Context(), incident(v1alpha1.StepSuspected)))
	c.awaitStatus("the start of the round", func(j *v1alpha1.ConnectionsStatus) bool { return j.Round != nil && j.Round.Ended > 0 })
	apptest.Must(t, c.Create(t.Context(), incident(v1alpha1.StepSuspected)))
	c.awaitStatus("the end of the round", roundEnded)
	_, before := c.calls()
	for range 20 {
		c.Reconcile()
		c.fakeClock.Step(time.Second)
	}
	if _, ended := c.calls(); ended != before || !strings.Contains(c.App.Status.Connections.Round.Because, "node-1-x") {
		t.Errorf("%d connections ended, then %d during the incident: %+v", before, ended, c.App.Status.Connections.Round)
	}
}

func TestRecycleAfterFailover(t *testing.T) {
	c := newRecycleTest(t, func(*apptest.Cluster) {})
	c.scaleTo(2)
	c.awaitStatus("the end of the second pod's round", roundEnded)
	apptest.Must(t, c.Create(t.Context(), &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "node-2-x"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "node-2"},
		Status: v1alpha1.HostIncidentStatus{Step: v1alpha1.StepResolved, Verdict: "Lost", Pods: []v1alpha1.IncidentPod{
			{Namespace: "shop", Name: "db-1", UID: "uid-1", App: "app", ReleasedAt: &metav1.Time{Time: time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)}}}}}))
	apptest.Must(t, c.Delete(t.Context(), readyPod(1)))
	successor := readyPod(1)
	successor.UID, successor.Spec.NodeName = "uid-1b", "node-1"
	apptest.Must(t, c.Create(t.Context(), successor))
	c.awaitStatus("the end of the successor's round", func(j *v1alpha1.ConnectionsStatus) bool { return roundEnded(j) && j.Round.Number == 2 })
	if round := c.App.Status.Connections.Round; round.After != v1alpha1.RecycleAfterFailover || !slices.Equal(c.App.Status.Connections.Away, []string{"node-2"}) {
		t.Errorf("round %+v, lost hosts %v", round, c.App.Status.Connections.Away)
	}
}
