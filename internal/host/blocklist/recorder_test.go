// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package blocklist

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// cluster has the Node a, whose address is 10.0.0.1.
type cluster struct {
	Recorder
	t     *testing.T
	clock *clocktesting.FakeClock
}

func newCluster(t *testing.T, objects ...client.Object) *cluster {
	t.Helper()
	c, scheme := &cluster{t: t, clock: clocktesting.NewFakeClock(time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC))}, runtime.NewScheme()
	c.must(errors.Join(corev1.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)))
	api := fake.NewClientBuilder().WithScheme(scheme).WithObjects(append(objects, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "a"}})...).Build()
	c.Recorder = Recorder{Client: api, Live: api, Clock: c.clock}
	c.report("b1", corev1.ConditionTrue)
	return c
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) node() *corev1.Node {
	c.t.Helper()
	n := &corev1.Node{}
	c.must(c.Client.Get(c.t.Context(), client.ObjectKey{Name: "a"}, n))
	return n
}

func (c *cluster) report(boot string, ready corev1.ConditionStatus) {
	c.t.Helper()
	n := c.node()
	n.Status = corev1.NodeStatus{NodeInfo: corev1.NodeSystemInfo{BootID: boot}, Addresses: []corev1.NodeAddress{{Address: "10.0.0.1"}},
		Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}}}
	c.must(c.Client.Status().Update(c.t.Context(), n))
}

func (c *cluster) expectRecord(boot string, want ...Client) {
	c.t.Helper()
	c.must(c.Record(c.t.Context()))
	if got := RecordOf(c.node()); got.BootID != boot || !slices.Equal(got.Clients, want) {
		c.t.Fatalf("the record is %+v, want %+v in boot %q", got, want, boot)
	}
}

func reportOf(owner string, cidrs ...any) *unstructured.Unstructured {
	o := &unstructured.Unstructured{Object: map[string]any{"apiVersion": apiVersion, "kind": "CSIAddonsNode",
		"spec":   map[string]any{"driver": map[string]any{"nodeID": "a"}},
		"status": map[string]any{"networkFenceClientStatus": []any{map[string]any{"networkFenceClassName": "ceph", "ClientDetails": []any{map[string]any{"cidrs": cidrs}}}}}}}
	o.SetNamespace("csi")
	o.SetName(owner)
	o.SetOwnerReferences([]metav1.OwnerReference{{Kind: owner}})
	return o
}

var own, onStorageNetwork = Client{Class: "ceph", Address: "10.0.0.1"}, Client{Class: "ceph", Address: "100.64.0.5"}

func TestOnlySingleAddressesOfPluginsAreRecorded(t *testing.T) {
	c := newCluster(t, reportOf("DaemonSet", "10.0.0.1/32", "10.0.0.0/24", "127.0.0.1/32", "0.0.0.0/32", "nonsense", "fd00::1/128"), reportOf("Pod", "10.1.0.7/32"))
	c.expectRecord("b1", own, Client{Class: "ceph", Address: "fd00::1"})
}

func TestAddressOfEarlierBootCountsOnlyAfterRefresh(t *testing.T) {
	c := newCluster(t, reportOf("DaemonSet", "10.0.0.1/32", "100.64.0.5/32"))
	c.expectRecord("b1", own, onStorageNetwork)
	c.report("b2", corev1.ConditionTrue)
	inherited := onStorageNetwork
	inherited.Inherited = true
	c.expectRecord("b2", own, inherited)
	c.clock.Step(time.Hour)
	c.expectRecord("b2", own, inherited)
	c.clock.Step(refreshedWithin - time.Hour)
	c.expectRecord("b2", own, onStorageNetwork)
}

func TestRecordOutlastsReportOnlyOnFailingHost(t *testing.T) {
	report := reportOf("DaemonSet", "10.0.0.1/32")
	c := newCluster(t, report)
	c.expectRecord("b1", own)
	c.must(c.Client.Delete(t.Context(), report))
	c.report("b1", corev1.ConditionUnknown)
	c.expectRecord("b1", own)

	incident := &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "a-1"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "a"}}
	c.must(c.Client.Create(t.Context(), incident))
	c.report("b1", corev1.ConditionTrue)
	c.expectRecord("b1", own)

	c.must(c.Client.Delete(t.Context(), incident))
	c.expectRecord("")
}

type forbidden struct{ client.Reader }

func (forbidden) List(context.Context, client.ObjectList, ...client.ListOption) error {
	return apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("the role is not bound"))
}

func TestRecordGoesWithTheRight(t *testing.T) {
	c := newCluster(t, reportOf("DaemonSet", "10.0.0.1/32"))
	c.expectRecord("b1", own)
	c.Live = forbidden{}
	c.expectRecord("")
}

func TestOtherUserOfAddress(t *testing.T) {
	nodes := []corev1.Node{
		{ObjectMeta: metav1.ObjectMeta{Name: "a"}, Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Address: "10.0.0.1"}}}},
		{ObjectMeta: metav1.ObjectMeta{Name: "b"}, Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Address: "10.0.0.2"}}}},
		{ObjectMeta: metav1.ObjectMeta{Name: "c", Annotations: map[string]string{v1alpha1.AnnotationStorageClients: `{"clients":[{"class":"ceph","address":"10.0.0.13"}]}`}}},
	}
	for address, want := range map[string]string{"10.0.0.1": "", "10.0.0.2": "b", "10.0.0.13": "c"} {
		if got := OtherUser(address, "a", nodes); got != want {
			t.Errorf("the other user of %s is %q, want %q", address, got, want)
		}
	}
}

func TestBanWithoutJournalIsLiftedAfterItsBoot(t *testing.T) {
	foreign := networkFence("foreign")
	foreign.Object["spec"] = map[string]any{"fenceState": fenced}
	c := newCluster(t, foreign)
	c.must(Fences{Client: c.Client, Host: "a", BootID: "b1"}.Request(t.Context(), v1alpha1.Ban{NetworkFence: "own", Class: "ceph", Addresses: []string{"10.0.0.1"}}))
	expect := func(name, want string) {
		t.Helper()
		c.must(c.Record(t.Context()))
		o := networkFence(name)
		c.must(c.Client.Get(t.Context(), client.ObjectKeyFromObject(o), o))
		if got := field(o, "spec", "fenceState"); got != want {
			t.Fatalf("NetworkFence %s is %s, want %s", name, got, want)
		}
	}
	expect("own", fenced)
	c.report("b2", corev1.ConditionTrue)
	expect("own", unfenced)
	expect("foreign", fenced)
}
