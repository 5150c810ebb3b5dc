// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package nodefacts_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/nodefacts"
)

func readyNode(name string, labels ...string) *corev1.Node {
	n := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{corev1.LabelHostname: name}}, Status: corev1.NodeStatus{
		Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}}}
	for _, label := range labels {
		n.Labels[label] = ""
	}
	return n
}

func TestControlPlaneOf(t *testing.T) {
	const plane, etcd = "node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/etcd"
	for name, c := range map[string]struct {
		nodes []corev1.Node
		want  evidence.ControlPlane
	}{
		"a worker":                 {[]corev1.Node{*readyNode("a"), *readyNode("b", plane)}, evidence.ControlPlane{}},
		"one of three":             {[]corev1.Node{*readyNode("a", plane), *readyNode("b", plane), *readyNode("ill", plane), *readyNode("d")}, evidence.ControlPlane{Members: 3, OthersUp: 1}},
		"etcd has hosts to itself": {[]corev1.Node{*readyNode("a", plane), *readyNode("b", etcd)}, evidence.ControlPlane{}},
	} {
		if got := nodefacts.ControlPlaneOf(&c.nodes[0], c.nodes, func(host string) bool { return host == "ill" }); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}
