// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package blocklist

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/permit"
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
	c.must(errors.Join(corev1.AddToScheme(scheme), coordinationv1.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)))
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

func TestAddressOfEarlierBootCountsOnceSidecarAndKernelAgree(t *testing.T) {
	for name, confirmations := range map[string][2]bool{"neither": {}, "the sidecar alone": {true, false}, "the kernel alone": {false, true}, "both": {true, true}} {
		report := reportOf("DaemonSet", "100.64.0.5/32")
		report.SetAnnotations(map[string]string{annotationSidecarStart: "first"})
		c := newCluster(t, report)
		c.must(c.Record(t.Context()))
		c.report("b2", corev1.ConditionTrue)
		c.must(c.Record(t.Context()))
		if confirmations[0] {
			c.must(c.Client.Get(t.Context(), client.ObjectKeyFromObject(report), report))
			report.SetAnnotations(map[string]string{annotationSidecarStart: "second"})
			c.must(c.Client.Update(t.Context(), report))
		}
		if confirmations[1] {
			c.must(c.Client.Create(t.Context(), agentLease("a", "b2", "100.64.0.5")))
		}
		c.must(c.Record(t.Context()))
		if got := RecordOf(c.node()).Clients[0]; got.Inherited == (name == "both") {
			t.Errorf("with %s, the record has %+v", name, got)
		}
	}
}

func agentLease(host, boot, address string) *coordinationv1.Lease {
	mappings := wire.FormatMappings([]wire.Mapping{{Cluster: "fsid", Address: address, Mounts: []string{"pod/volume"}}})
	return &coordinationv1.Lease{Spec: coordinationv1.LeaseSpec{HolderIdentity: &boot},
		ObjectMeta: metav1.ObjectMeta{Namespace: wire.Namespace, Name: host, Annotations: map[string]string{wire.AnnotationMappings: mappings}}}
}

func TestMappingCountsOnlyInItsBootAndForOneHost(t *testing.T) {
	fenced := v1alpha1.HostIncident{Spec: v1alpha1.HostIncidentSpec{NodeName: "deleted"}, Status: v1alpha1.HostIncidentStatus{AfterProof: &v1alpha1.AfterProof{
		Bans: []v1alpha1.Ban{{Addresses: []string{"10.0.0.1"}, State: v1alpha1.BanInForce, AsFence: &v1alpha1.BanAsFence{}}}}}}
	for name, x := range map[string]struct {
		boot      string
		other     string
		incidents []*v1alpha1.HostIncident
		want      []bool
	}{
		"it is the host's alone":            {boot: "b1", other: "10.0.0.11", want: []bool{true}},
		"it is of an earlier boot":          {boot: "b0", other: "10.0.0.11"},
		"another agent reports the address": {boot: "b1", other: "10.0.0.1", want: []bool{false}},
		"it is another host's fence":        {boot: "b1", other: "10.0.0.11", incidents: []*v1alpha1.HostIncident{&fenced}, want: []bool{false}},
	} {
		c := newCluster(t, agentLease("a", x.boot, "10.0.0.1"), agentLease("b", "b1", x.other))
		var exclusive []bool
		for _, m := range (Hosts{Incidents: x.incidents}).WithAgents(t.Context(), c.Client).MappingsOf(t.Context(), c.Client, c.node(), "b1") {
			exclusive = append(exclusive, m.Exclusive && m.OfNode)
		}
		if !slices.Equal(exclusive, x.want) {
			t.Errorf("%s: exclusive is %v, want %v", name, exclusive, x.want)
		}
	}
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
	c.must(c.request(evidence.Host{Node: "a", BootID: "b1"}, v1alpha1.Ban{NetworkFence: "own", Class: "ceph", Addresses: []string{"10.0.0.1"}}))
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

func TestFenceWithoutJournalEndsOnlyWithTheNextBootOfItsMachine(t *testing.T) {
	c := newCluster(t)
	ban := v1alpha1.Ban{NetworkFence: "own", Class: "ceph", Addresses: []string{"10.0.0.1"}, AsFence: &v1alpha1.BanAsFence{}}
	c.must(c.request(evidence.Host{Node: "a", SystemUUID: "m1", BootID: "b1"}, ban))
	annotations := c.fence("own").GetAnnotations()
	if annotations[v1alpha1.AnnotationBannedBoot] != "" {
		t.Error("the NetworkFence has the annotation by which version 0.4.0 would lift it")
	}
	node := func(machine, boot string) []corev1.Node {
		return []corev1.Node{{ObjectMeta: metav1.ObjectMeta{Name: "a"}, Status: corev1.NodeStatus{NodeInfo: corev1.NodeSystemInfo{SystemUUID: machine, BootID: boot}}}}
	}
	for name, nodes := range map[string][]corev1.Node{
		"the same boot": node("m1", "b1"), "no Node": nil, "a Node made by hand": node("", ""), "another machine": node("m2", "b2"), "the next boot": node("m1", "b2"),
	} {
		leftover, _ := leftoverOf(annotations)
		if _, refusal := permit.LiftLeftover(leftover, hostsOf(nodes)); (refusal == nil) != (name == "the next boot") {
			t.Errorf("with %s, the refusal to lift it is %v", name, refusal)
		}
	}
}

// request bans a boot whose loss is proven.
func (c *cluster) request(host evidence.Host, ban v1alpha1.Ban) error {
	grant, err := permit.Case{Snapshot: &evidence.Snapshot{Host: host, Journal: evidence.Journal{ProofRecorded: true}}}.Ban()
	c.must(err)
	return Fences{Client: c.Client, Host: host}.Request(c.t.Context(), grant, ban)
}

func (c *cluster) fence(name string) *unstructured.Unstructured {
	c.t.Helper()
	o := networkFence(name)
	err := c.Client.Get(c.t.Context(), client.ObjectKeyFromObject(o), o)
	if c.must(client.IgnoreNotFound(err)); err != nil {
		return nil
	}
	return o
}
