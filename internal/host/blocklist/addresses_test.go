// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package blocklist

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// With flannel, the monitors on other nodes see node a at the address of its tunnel, and its own monitor at that of its bridge.
const podRange, tunnel, bridge = "10.244.2.0/24", "10.244.2.0", "10.244.2.1"

// newCephCluster has a class that has passed its test. The kernel of node a mounts from one address, and csi-addons reports another.
func newCephCluster(t *testing.T, kernel, plugin string) *cluster {
	t.Helper()
	c := newCluster(t, reportOf("DaemonSet"), app(v1alpha1.ModeEnforce), agentLease("a", "b1", kernel))
	c.pluginReports(plugin)
	return c
}

func (c *cluster) pluginReports(address string) {
	c.t.Helper()
	o := reportOf("DaemonSet")
	c.must(c.Client.Get(c.t.Context(), client.ObjectKeyFromObject(o), o))
	class := map[string]any{"networkFenceClassName": "ceph", "ClientDetails": []any{map[string]any{"id": "fsid", "cidrs": []any{address + "/32"}}}}
	c.must(unstructured.SetNestedSlice(o.Object, []any{class}, "status", "networkFenceClientStatus"))
	c.must(c.Client.Update(c.t.Context(), o))
	c.runAddons("")
}

// seen returns what the plan and the forecast see of node a.
func (c *cluster) seen() evidence.Snapshot {
	n, hosts := c.node(), Hosts{}
	storage := evidence.Storage{Clients: hosts.ClientsOf("a", RecordOf(n)), Mappings: hosts.MappingsOf(c.t.Context(), c.Client, n, "b1")}
	return evidence.Snapshot{Host: evidence.Host{BootID: "b1"}, LiveOnly: evidence.LiveOnly{Storage: storage}}
}

func (c *cluster) expectBannable(when string, want bool) {
	c.t.Helper()
	if why := new(c.seen()).WhyNoBanFor(evidence.Writer{UID: "pod"}, evidence.Volume{Name: "volume", OneHost: true}); (why == "") != want {
		c.t.Fatalf("%s, a ban must cover the volume: %t. The obstacle is %q", when, want, why)
	}
}

func (c *cluster) loseNode() {
	c.t.Helper()
	c.must(c.Client.Create(c.t.Context(), &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "a-1"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "a"}}))
}

func TestReportedAddressCountsWhileItIsMountedFrom(t *testing.T) {
	c := newCephCluster(t, tunnel, tunnel)
	c.pluginReports(bridge)
	c.expectBannable("after the plugin has reached another monitor", true)
}

func TestAddressOfTheTunnelIsInEveryBan(t *testing.T) {
	c := newCephCluster(t, tunnel, bridge)
	c.expectBannable("while only the agent names the address", false)
	n := c.node()
	n.Spec.PodCIDRs = []string{podRange}
	c.must(c.Client.Update(t.Context(), n))
	c.runAddons("")
	c.expectBannable("with the Node's range", true)
	if got := new(c.seen()).BannableAddresses("ceph"); !slices.Equal(got, []string{tunnel, bridge}) {
		t.Errorf("a ban after a power-off has the addresses %v", got)
	}
}

func TestNodeHasTheAddressesOfItsTunnelAndBridge(t *testing.T) {
	flannel := corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "b"}, Spec: corev1.NodeSpec{PodCIDRs: []string{podRange}}}
	calico := *flannel.DeepCopy()
	calico.Annotations = map[string]string{"projectcalico.org/IPv4IPIPTunnelAddr": "10.244.77.64"}
	for _, c := range []struct {
		node          corev1.Node
		address, want string
	}{{flannel, tunnel, "b"}, {flannel, bridge, "b"}, {flannel, "10.244.2.2", ""}, {calico, "10.244.77.64", "b"}, {calico, tunnel, ""}} {
		if got := OtherUser(c.address, "a", []corev1.Node{c.node}); got != c.want {
			t.Errorf("%s with the annotations %v is of node %q, want %q", c.address, c.node.Annotations, got, c.want)
		}
	}
}

func TestRecordOfALostNodeOutlastsARefusedList(t *testing.T) {
	c := newCephCluster(t, "10.0.0.1", "10.0.0.1")
	c.loseNode()
	c.Live = forbidden{}
	c.must(c.Record(t.Context()))
	c.expectBannable("after one refused list", true)
}

func TestLaterResultOfTheTestCountsForALostNode(t *testing.T) {
	c := newCephCluster(t, "10.0.0.1", "10.0.0.1")
	c.runAddons(unfenced)
	c.loseNode()
	c.expectBannable("while the test fails", false)
	c.runAddons("")
	c.expectBannable("after the test has passed again", true)
}
