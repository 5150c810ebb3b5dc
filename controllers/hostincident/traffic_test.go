// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/util/workqueue"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/host/hoststate"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
	"github.com/holdfast-dev/holdfast/test/doubles/fixtures"
)

// forbiddenReader is an API server that must not be read.
type forbiddenReader struct {
	client.Reader
	t *testing.T
}

func (r forbiddenReader) Get(context.Context, client.ObjectKey, client.Object, ...client.GetOption) error {
	r.t.Error("the API server is read live")
	return context.DeadlineExceeded
}

func (r forbiddenReader) List(context.Context, client.ObjectList, ...client.ListOption) error {
	r.t.Error("the API server is read live")
	return context.DeadlineExceeded
}

// newManagerWithUnreadyPod returns a manager of a host whose kubelet has failed. The pod there serves, but the node
// controller has set it unready.
func newManagerWithUnreadyPod(t *testing.T) *testManager {
	t.Helper()
	m := newTestManager(t, true)
	m.Hosts.Live = forbiddenReader{t: t}
	m.prober.Dial = func(_ context.Context, _, address string) (net.Conn, error) {
		if strings.HasPrefix(address, "192.0.2.") {
			return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
		}
		here, there := net.Pipe()
		t.Cleanup(func() { there.Close() })
		return here, nil
	}
	probe := v1alpha1.Probe{Name: "port", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromInt32(5432)}}
	m.prober.SetTargets("shop/db", []observation.Target{{App: "shop/db", Pod: "shop/db-0", UID: "p1", Host: "h",
		IP: "198.51.100.1", Health: v1alpha1.Health{Probes: []v1alpha1.Probe{probe}}}})
	if err := m.Client.Patch(t.Context(), fixtures.FreshLease("h"),
		client.RawPatch(types.MergePatchType, []byte(`{"spec":{"leaseDurationSeconds":1}}`))); err != nil {
		t.Fatal(err)
	}
	m.prober.WatchPort(observation.Kubelet{Node: "h", Addresses: []string{"192.0.2.1"}, Port: 10250})
	m.waitFor("the verdict KubeletDown", func() bool {
		return m.Hosts.Cached(t.Context(), "h").Found.Class == verdict.KubeletDown
	})
	p := m.pod()
	setPodCondition(p, corev1.PodCondition{Type: corev1.ContainersReady, Status: corev1.ConditionTrue})
	setPodCondition(p, corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionFalse})
	if err := m.Client.Status().Update(t.Context(), p); err != nil {
		t.Fatal(err)
	}
	return m
}

func (m *testManager) pod() *corev1.Pod {
	m.Helper()
	p := &corev1.Pod{}
	if err := m.Client.Get(m.Context(), types.NamespacedName{Namespace: "shop", Name: "db-0"}, p); err != nil {
		m.Fatal(err)
	}
	return p
}

// TestTrafficRestoresEndpointFromCache checks that the endpoint is restored without a read of the API server or a
// device.
func TestTrafficRestoresEndpointFromCache(t *testing.T) {
	m := newManagerWithUnreadyPod(t)
	if !unreadyByOthers(m.pod()) {
		t.Error("an unready pod triggers no reconcile")
	}
	m.RestoreTraffic(t.Context(), "h")
	if p := m.pod(); !podfacts.ConditionTrue(p, corev1.PodReady) || unreadyByOthers(p) {
		t.Errorf("the endpoint is not restored: %+v", p.Status.Conditions)
	}
}

// TestTrafficIgnoresPodThatWasNotReady checks a pod that answers its probe but was not ready, as a replica that is not
// the leader.
func TestTrafficIgnoresPodThatWasNotReady(t *testing.T) {
	m := newManagerWithUnreadyPod(t)
	p := m.pod()
	setPodCondition(p, corev1.PodCondition{Type: corev1.ContainersReady, Status: corev1.ConditionFalse})
	if err := m.Client.Status().Update(t.Context(), p); err != nil {
		t.Fatal(err)
	}
	m.RestoreTraffic(t.Context(), "h")
	if p := m.pod(); podfacts.ConditionTrue(p, corev1.PodReady) {
		t.Errorf("the pod was set Ready: %+v", p.Status.Conditions)
	}
}

// TestTrafficSkipsFencedHost checks that the cache is not used after an Off command, because it may be older than the
// command.
func TestTrafficSkipsFencedHost(t *testing.T) {
	for says, c := range map[string]struct {
		status v1alpha1.HostIncidentStatus
		want   bool
	}{
		"held": {v1alpha1.HostIncidentStatus{Step: v1alpha1.StepHolding}, true},
		"commanded": {v1alpha1.HostIncidentStatus{Step: v1alpha1.StepFencing,
			Attempts: []v1alpha1.Attempt{{ID: "1", Method: "power", State: v1alpha1.AttemptIntended}}}, false},
		"proven": {v1alpha1.HostIncidentStatus{Step: v1alpha1.StepReleasing, Proof: &v1alpha1.Proof{}}, false},
	} {
		m := newManagerWithUnreadyPod(t)
		h := &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "h-1"}, Status: c.status,
			Spec: v1alpha1.HostIncidentSpec{NodeName: "h", NodeUID: "n1", BootID: "b1", SystemUUID: "m1", Episode: 1}}
		if err := m.Client.Create(t.Context(), h); err != nil {
			t.Fatal(err)
		}
		m.RestoreTraffic(t.Context(), "h")
		if got := podfacts.ConditionTrue(m.pod(), corev1.PodReady); got != c.want {
			t.Errorf("%s: restored from the cache: %v", says, got)
		}
	}
}

// TestTrafficSkipsEndpointRemovedByHoldfast checks that the cache does not overrule the live read after which Holdfast
// set the pod unready.
func TestTrafficSkipsEndpointRemovedByHoldfast(t *testing.T) {
	m := newManagerWithUnreadyPod(t)
	p := m.pod()
	if err := m.patchPodReady(t.Context(), p, corev1.ConditionFalse, hoststate.ReasonStopsServing, "lost"); err != nil {
		t.Fatal(err)
	}
	m.RestoreTraffic(t.Context(), "h")
	if p := m.pod(); podfacts.ConditionTrue(p, corev1.PodReady) || unreadyByOthers(p) {
		t.Errorf("the endpoint is restored: %+v", p.Status.Conditions)
	}
}

// conflictingClient fails every patch of a pod's status with a conflict, and counts them.
type conflictingClient struct {
	client.Client
	patches int
}

func (c *conflictingClient) Status() client.SubResourceWriter {
	return conflictingStatus{c.Client.Status(), c}
}

type conflictingStatus struct {
	client.SubResourceWriter
	of *conflictingClient
}

func (c conflictingStatus) Patch(_ context.Context, o client.Object, _ client.Patch, _ ...client.SubResourcePatchOption) error {
	c.of.patches++
	return apierrors.NewConflict(schema.GroupResource{Resource: "pods"}, o.GetName(), nil)
}

// A changed pod triggers its own reconcile. Another try would repeat the patch with the outdated state.
func TestTrafficIgnoresConflict(t *testing.T) {
	m := newManagerWithUnreadyPod(t)
	changed := &conflictingClient{Client: m.Client}
	m.Client = changed
	if m.RestoreTraffic(t.Context(), "h"); changed.patches != 1 {
		t.Errorf("%d patches, want 1", changed.patches)
	}
}

// TestActLeavesRecentEndpointToTraffic checks that act leaves a recent change to RestoreTraffic, unless the host has
// an Off command, which RestoreTraffic skips.
func TestActLeavesRecentEndpointToTraffic(t *testing.T) {
	for says, c := range map[string]struct {
		ago      time.Duration
		attempts []evidence.Attempt
		want     bool
	}{
		"just now":                       {0, nil, false},
		"a moment ago":                   {2 * time.Second, nil, true},
		"just now, after an Off command": {0, []evidence.Attempt{{ID: "1"}}, true},
	} {
		m := newManagerWithUnreadyPod(t)
		p := m.pod()
		p.Status.Conditions = nil
		setPodCondition(p, corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionFalse,
			LastTransitionTime: metav1.Time{Time: m.Hosts.Clock.Now().Add(-c.ago)}})
		if err := m.Client.Status().Update(t.Context(), p); err != nil {
			t.Fatal(err)
		}
		state := &hoststate.State{Memory: &memory.Host{}, Pods: map[string]*corev1.Pod{"p1": m.pod()}}
		state.Seen.Journal.Attempts, state.Plan.Actions = c.attempts, []plan.Action{{Kind: plan.KeepServing, Target: "p1"}}
		m.roundFor(state).act(t.Context())
		if got := podfacts.ConditionTrue(m.pod(), corev1.PodReady); got != c.want {
			t.Errorf("%s: restored is %v, want %v", says, got, c.want)
		}
	}
}

// TestEnqueueAfterDelay checks the delay that lets the EndpointSlice controller see its own last write first.
func TestEnqueueAfterDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[reconcile.Request]())
		time.AfterFunc(2*endpointDelay, q.ShutDown)
		begin := time.Now()
		for _, host := range []string{"h", ""} { // an unscheduled pod has no host
			p := &corev1.Pod{Spec: corev1.PodSpec{NodeName: host}}
			enqueueAfterDelay().Update(t.Context(), event.UpdateEvent{ObjectOld: p, ObjectNew: p}, q)
		}
		if host, _ := q.Get(); host.Name != "h" || time.Since(begin) != endpointDelay {
			t.Errorf("%q is enqueued after %v, want %q after %v", host.Name, time.Since(begin), "h", endpointDelay)
		}
		if host, over := q.Get(); !over {
			t.Errorf("%q is enqueued too", host.Name)
		}
	})
}

func TestOnlyThisLeadersPinsOnOtherHostsCount(t *testing.T) {
	objects := append(fixtures.GuardedPod(), fixtures.ReadyNode("h"))
	objects[1].SetLabels(map[string]string{v1alpha1.LabelHold: "h-1"})
	for host, leader := range map[string]string{"a": "this", "b": "earlier", "h": "this", "x": "this", "y": "this"} {
		objects = append(objects, &corev1.Pod{Spec: corev1.PodSpec{NodeName: host},
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: host, Annotations: map[string]string{v1alpha1.AnnotationPinnedBy: leader}}})
	}
	api := fakeapi.New(t, objects...)
	r := newIdleReconciler(api, api, clocktesting.NewFakeClock(time.Now()))
	r.Hosts.LeaseHolder = "this"
	if c := r.Hosts.Cached(t.Context(), "h").Seen.Cluster; c.PinsBefore != 1 || c.PinsAfter != 2 {
		t.Errorf("%d pins come before the host, and %d after it", c.PinsBefore, c.PinsAfter)
	}
}
