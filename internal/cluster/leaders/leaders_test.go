// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package leaders_test

import (
	"testing"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/internal/cluster/leaders"
)

func TestHolderMatchesExactlyOneNode(t *testing.T) {
	node := func(name, role, hostname string) corev1.Node {
		return corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"node-role.kubernetes.io/" + role: "true"}},
			Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Type: corev1.NodeHostName, Address: hostname}}}}
	}
	nodes := []corev1.Node{
		node("cp-1", "control-plane", ""), node("cp-10", "control-plane", ""), node("cp-2.example.org", "master", ""),
		node("twin.a.example.org", "control-plane", ""), node("twin.b.example.org", "control-plane", ""),
		node("i-0123", "control-plane", "ip-10-0-0-7"), node("worker-1", "worker", ""),
	}
	for identity, want := range map[string]string{
		"cp-1_5e0c":                     "cp-1",
		"CP-1.example.org_5e0c":         "cp-1",
		"cp-2_5e0c":                     "cp-2.example.org",
		"cp-2.other.org_5e0c":           "",
		"twin_5e0c":                     "",
		"twin.b.example.org_5e0c":       "twin.b.example.org",
		"ip-10-0-0-7_5e0c":              "i-0123",
		"worker-1_5e0c":                 "",
		"cloud-controller-7d9f-x2_5e0c": "",
		"cp-1":                          "",
		"_5e0c":                         "",
	} {
		if got := leaders.Holder(&coordinationv1.Lease{Spec: coordinationv1.LeaseSpec{HolderIdentity: &identity}}, nodes); got != want {
			t.Errorf("%s: got %q, want %q", identity, got, want)
		}
	}
}
