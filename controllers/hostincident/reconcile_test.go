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
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/agentclient"
	"github.com/holdfast-dev/holdfast/controllers/inventory/inventorytest"
	"github.com/holdfast-dev/holdfast/controllers/observation"
	"github.com/holdfast-dev/holdfast/controllers/power"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// fakeAgents has what every agent reports about host "h", and which agents were asked to probe it.
type fakeAgents struct {
	mu      sync.Mutex
	state   wire.State
	index   uint64
	changed chan struct{}
	probed  map[string]bool
}

func (g *fakeAgents) setState(state wire.State) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.state = state
	g.index++
	close(g.changed)
	g.changed = make(chan struct{})
}

func (g *fakeAgents) probedBy(n int) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.probed) == n
}

type fakeAgent struct {
	*fakeAgents
	node string
}

func (g fakeAgent) View(context.Context, string) (wire.View, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return wire.View{Node: g.node, BootID: "b", Index: g.index, Hosts: []wire.Host{{Facts: wire.Facts{Node: "h", BootID: "b1"}, State: g.state}}}, nil
}

func (g fakeAgent) Await(ctx context.Context, address string, index uint64) (wire.View, error) {
	for {
		g.mu.Lock()
		moved := g.changed
		g.mu.Unlock()
		if view, err := g.View(ctx, address); view.Index != index {
			return view, err
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return wire.View{}, ctx.Err()
		}
	}
}

func (g fakeAgent) Probe(_ context.Context, _ string, questions []wire.Question) (wire.ProbeAnswer, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.probed[g.node] = true
	out := wire.ProbeAnswer{Node: g.node, BootID: "b"}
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
	agents *fakeAgents
	// dialled gets the address of each probe of the host's port by this process. The port answers until silent is set.
	dialled  chan string
	silent   atomic.Bool
	enqueued chan string
}

// newAPI returns a fake client with these objects and the indexes of the manager's cache.
func newAPI(t *testing.T, objects ...client.Object) client.Client {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	return inventorytest.WithIndexes(inventorytest.NewClientBuilder(scheme).WithObjects(objects...)).Build()
}

func newTestManager(t *testing.T, guarded bool) *testManager {
	t.Helper()
	objects := []client.Object{&v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}}, readyNode("h"), freshLease("h")}
	if guarded {
		objects = append(objects, guardedPod()...)
	}
	api := newAPI(t, objects...)
	w := &testManager{T: t, agents: &fakeAgents{state: wire.StateAlive, changed: make(chan struct{}), probed: map[string]bool{}}, dialled: make(chan string, 1000), enqueued: make(chan string, 1000)}
	own := observation.NewClock(clock.RealClock{})
	changed := func(host string) { w.enqueued <- host }
	w.Reconciler = &Reconciler{Client: api, Live: api, Clock: own, Leases: observation.NewLeases(own), Timers: observation.NewTimers(own),
		Prober: observation.NewProber(own, changed), API: observation.NewAPIContact(own), Devices: &power.Devices{}, Self: "manager", Agents: agentclient.NewAgents(own, changed)}
	w.Prober.Dial = func(_ context.Context, _, address string) (net.Conn, error) {
		w.dialled <- address
		if !w.silent.Load() {
			here, there := net.Pipe()
			return here, there.Close()
		}
		return nil, &net.OpError{Op: "dial", Err: syscall.ETIMEDOUT}
	}
	if guarded {
		w.Prober.ListKubelets = func(context.Context) ([]observation.Kubelet, error) {
			return []observation.Kubelet{observation.KubeletOf(readyNode("h"))}, nil
		}
	}
	w.Agents.NewClient = func(node string) agentclient.Agent { return fakeAgent{w.agents, node} }
	w.Agents.Targets = w.Prober.Targets
	w.Agents.ListHosts = func(context.Context) (agentclient.HostList, error) {
		return agentclient.HostList{On: true, Port: wire.Port, Hosts: []agentclient.Host{{Node: "h", Address: "192.0.2.1", Ready: true}, {Node: "x", Address: "192.0.2.2", Ready: true},
			{Node: "y", Address: "192.0.2.3", Ready: true}}}, nil
	}
	for _, run := range []func(context.Context) error{w.Prober.Start, w.Agents.Start} {
		ctx, stop := context.WithCancel(context.Background())
		over := make(chan error)
		go func() { over <- run(ctx) }()
		t.Cleanup(func() { stop(); <-over })
	}
	w.waitFor("both other agents to answer", func() bool { return w.Agents.Reports("h").Expected == 2 })
	return w
}

func readyNode(name string) *corev1.Node {
	n := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, UID: "n1"}}
	n.Status.NodeInfo.BootID, n.Status.NodeInfo.SystemUUID = "b1", "m1"
	n.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "192.0.2.1"}}
	n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	return n
}

func freshLease(name string) *coordinationv1.Lease {
	at, lasts := metav1.NowMicro(), int32(40)
	return &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: corev1.NamespaceNodeLease, Name: name},
		Spec: coordinationv1.LeaseSpec{RenewTime: &at, LeaseDurationSeconds: &lasts}}
}

func guardedPod() []client.Object {
	labels := map[string]string{"app": "db"}
	app := &v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db", Finalizers: []string{v1alpha1.FinalizerApp}}}
	app.Spec.PodSelector = &metav1.LabelSelector{MatchLabels: labels}
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-0", UID: "p1", Labels: labels}}
	p.Spec.NodeName, p.Status.PodIP, p.Status.Phase = "h", "198.51.100.1", corev1.PodRunning
	p.Spec.Volumes = []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}}}
	list := map[string]string{v1alpha1.AnnotationClaims: "db=data"}
	return []client.Object{app, p, &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "data"}},
		&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop", Annotations: list}}}
}

func (w *testManager) waitFor(what string, is func() bool) {
	w.Helper()
	tick, deadline := time.NewTicker(time.Millisecond), time.After(20*time.Second)
	defer tick.Stop()
	for !is() {
		select {
		case <-tick.C:
		case <-deadline:
			w.Fatalf("waited 20 s for %s", what)
		}
	}
}

func (w *testManager) reconcile() {
	w.Helper()
	if _, err := w.Reconcile(w.Context(), ctrl.Request{NamespacedName: types.NamespacedName{Name: "h"}}); err != nil {
		w.Fatal(err)
	}
}

// reportDead has the agents report the host dead, waits until the manager is told to reconcile it, and reconciles it.
func (w *testManager) reportDead() {
	w.Helper()
	w.agents.setState(wire.StateDead)
	w.waitFor("the agents' reports to make the host suspected", func() bool { return w.Agents.SuspectedByGossip("h") })
	if host := <-w.enqueued; host != "h" {
		w.Fatalf("host %s was enqueued, want h", host)
	}
	w.reconcile()
}

// TestHostIsProbedWhenAgentsReportItDead checks that the manager and the host's peers probe it at once, although its
// Lease is fresh and no application fails. So a loss is known seconds before the Lease is late.
func TestHostIsProbedWhenAgentsReportItDead(t *testing.T) {
	w := newTestManager(t, true)
	w.waitFor("the port to answer", func() bool { return w.Prober.KubeletPort("h").HasAnswer })
	w.silent.Store(true)
	w.reconcile()
	if w.Prober.KubeletPort("h").Answer != evidence.AnswerUnread || w.agents.probedBy(2) {
		t.Fatal("the host is probed although no agent reports it dead")
	}
	w.reportDead()
	w.waitFor("the port to be silent", func() bool { return w.Prober.KubeletPort("h").Silent() })
	w.waitFor("both agents to probe the host", func() bool { return w.agents.probedBy(2) })
	w.waitFor("a quorum of agents to report the host dead", func() bool {
		s := w.gather(t.Context(), "h", fromCache).snapshot
		return s.PeersReportDead() && s.PeerQuorum()
	})
	found := w.decide(w.gather(t.Context(), "h", fromCache))
	if found.Rule() != "NothingAnswers" {
		t.Errorf("the verdict is %s by rule %s", found.Class, found.Rule())
	}
	w.agents.setState(wire.StateAlive)
	w.waitFor("the agents to report the host alive", func() bool { return !w.Agents.SuspectedByGossip("h") })
	w.reconcile()
	if w.Prober.KubeletPort("h").Answer != evidence.AnswerUnread {
		t.Error("the port is still probed although the agents report the host alive")
	}
}

func TestUnguardedHostIsNotProbed(t *testing.T) {
	w := newTestManager(t, false)
	w.reportDead()
	if n := len(w.dialled); n != 0 || w.agents.probedBy(2) {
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
	w := newTestManager(t, false)
	node := readyNode("h")
	node.Labels = map[string]string{v1alpha1.LabelCarries: "guarded"}
	if err := w.Client.Update(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	w.Client = interceptor.NewClient(w.Client.(client.WithWatch), interceptor.Funcs{Patch: func(context.Context, client.WithWatch, client.Object, client.Patch, ...client.PatchOption) error {
		return errors.New("the API server does not answer")
	}})
	result, err := w.Reconcile(t.Context(), ctrl.Request{NamespacedName: types.NamespacedName{Name: "h"}})
	if err != nil || result.RequeueAfter == 0 {
		t.Errorf("requeued after %s, %v; want a retry", result.RequeueAfter, err)
	}
}

// A deleted host is reconciled until its Lease is deleted too, and then forgotten. Clusters that grow and shrink have
// had thousands of them.
func TestDeletedHostIsForgotten(t *testing.T) {
	w := newTestManager(t, false)
	next := func() time.Duration {
		t.Helper()
		result, err := w.Reconcile(t.Context(), ctrl.Request{NamespacedName: types.NamespacedName{Name: "h"}})
		if err != nil {
			t.Fatal(err)
		}
		return result.RequeueAfter
	}
	remembered := func() bool { return w.Leases.Lease("h", true, false).Age > 0 }
	next()
	if !remembered() {
		t.Error("an existing host is forgotten")
	}
	if err := w.Client.Delete(t.Context(), readyNode("h")); err != nil {
		t.Fatal(err)
	}
	if next() == 0 || !remembered() {
		t.Error("the host is forgotten or not requeued although its Lease exists")
	}
	if err := w.Client.Delete(t.Context(), freshLease("h")); err != nil {
		t.Fatal(err)
	}
	if after := next(); after != 0 || remembered() {
		t.Errorf("the deleted host is requeued after %s, and its Lease is remembered: %v", after, remembered())
	}
	guarded := newTestManager(t, true)
	for _, o := range []client.Object{readyNode("h"), freshLease("h")} {
		if err := guarded.Client.Delete(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}
	if w := guarded.gather(t.Context(), "h", fromCache); w.isGone() {
		t.Error("a host with a guarded pod counts as gone")
	}
}

// A pod that ended before its host shut down leaves its volume attached there. Its successor waits for the volume, so
// the app concerns the host.
func TestGatherFindsAppOfAttachedVolume(t *testing.T) {
	w := newTestManager(t, true)
	claim := &corev1.PersistentVolumeClaim{}
	if err := errors.Join(
		w.Client.Delete(t.Context(), &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-0"}}),
		w.Client.Get(t.Context(), types.NamespacedName{Namespace: "shop", Name: "data"}, claim)); err != nil {
		t.Fatal(err)
	}
	claim.Spec.VolumeName = "pv-1"
	volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pv-1"}}
	attached := &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: "a"}, Spec: storagev1.VolumeAttachmentSpec{Attacher: "csi.example.org",
		NodeName: "h", Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &volume.Name}}}
	if err := errors.Join(w.Client.Update(t.Context(), claim), w.Client.Create(t.Context(), volume), w.Client.Create(t.Context(), attached)); err != nil {
		t.Fatal(err)
	}
	seen := w.gather(t.Context(), "h", fromCache)
	if len(seen.apps) != 1 || len(seen.snapshot.Unreleased()) != 1 {
		t.Errorf("%d apps concern the host, want 1; unreleased: %+v", len(seen.apps), seen.snapshot.Unreleased())
	}
	if err := w.Client.Delete(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop"}}); err != nil {
		t.Fatal(err)
	}
	if seen := w.gather(t.Context(), "h", fromCache); len(seen.apps) != 0 || seen.snapshot.Guarded() {
		t.Errorf("no app guards the claim, and %d apps concern the host", len(seen.apps))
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
	w := newTestManager(t, true)
	lists := map[string]bool{}
	w.Reconciler.Client = copyRecorder{w.Reconciler.Client, lists}
	w.reconcile()
	if want := map[string]bool{"*v1.NodeList": false}; !maps.Equal(lists, want) {
		t.Errorf("the copied lists are %v, want %v", lists, want)
	}
}
