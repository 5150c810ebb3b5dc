// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package blocklist

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

func TestOtherNetworkFencesOfAHost(t *testing.T) {
	node := &corev1.Node{Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Address: "node-a"}, {Address: "10.1.0.1"}}}}
	record := Record{Clients: []Client{{Address: "10.0.0.1"}}}
	for name, c := range map[string]struct {
		state, cidr      string
		isFence, deleted bool
		lifts, fences    bool
	}{
		"lifts the address of csi-addons": {state: unfenced, cidr: "10.0.0.1/32", lifts: true},
		"lifts the network of the Node":   {state: unfenced, cidr: "10.1.0.0/24", lifts: true},
		"lifts another address":           {state: unfenced, cidr: "10.0.0.2/32"},
		"is being deleted":                {state: unfenced, cidr: "10.0.0.1/32", deleted: true},
		"is somebody's ban":               {state: fenced, cidr: "10.0.0.1/32"},
		"is a fence":                      {state: fenced, cidr: "10.0.0.1/32", isFence: true, fences: true},
	} {
		o := networkFence("other")
		o.Object["spec"] = map[string]any{"fenceState": c.state, "cidrs": []any{c.cidr}}
		if c.isFence {
			o.SetLabels(map[string]string{v1alpha1.LabelFence: "true"})
		}
		if now := metav1.Now(); c.deleted {
			o.SetDeletionTimestamp(&now)
		}
		if by, fences := othersAmong([]unstructured.Unstructured{*o}).Of(node, record); (by == "other") != c.lifts || fences != c.fences {
			t.Errorf("one that %s: lifted by %q, fenced: %t", name, by, fences)
		}
	}
}

func TestRecordNamesTheNetworkFenceThatLiftsItsAddress(t *testing.T) {
	old := networkFence("old")
	old.Object["spec"] = map[string]any{"fenceState": unfenced, "cidrs": []any{"10.0.0.1/32"}}
	c := newCluster(t, reportOf("DaemonSet", "10.0.0.1/32"), old)
	c.must(c.Record(t.Context()))
	if got := RecordOf(c.node()); got.LiftedBy != "old" {
		t.Errorf("the record is %+v", got)
	}
}
