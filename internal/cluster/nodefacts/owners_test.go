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

func TestOwnerOf(t *testing.T) {
	karpenter := metav1.ObjectMeta{Labels: map[string]string{"karpenter.sh/nodepool": "default"}}
	machine := metav1.ObjectMeta{Annotations: map[string]string{"cluster.x-k8s.io/machine": "m-1"}}
	cordoned := corev1.NodeSpec{Unschedulable: true}
	tainted := func(key string) corev1.NodeSpec { return corev1.NodeSpec{Taints: []corev1.Taint{{Key: key}}} }
	for name, c := range map[string]struct {
		node    corev1.Node
		onCloud bool
		want    evidence.Owner
	}{
		"bare metal, cordoned":              {node: corev1.Node{Spec: cordoned}},
		"a cloud's instance":                {onCloud: true, want: evidence.Owner{Name: "its scaling group"}},
		"the autoscaler removes it":         {node: corev1.Node{Spec: tainted("ToBeDeletedByClusterAutoscaler")}, want: evidence.Owner{Name: "its scaling group", Removes: true}},
		"Karpenter's, cordoned by a person": {node: corev1.Node{ObjectMeta: karpenter, Spec: cordoned}, want: evidence.Owner{LeavesStopped: true, Name: "Karpenter"}},
		"Karpenter removes it":              {node: corev1.Node{ObjectMeta: karpenter, Spec: tainted("karpenter.sh/disrupted")}, want: evidence.Owner{LeavesStopped: true, Name: "Karpenter", Removes: true}},
		"Cluster API's":                     {node: corev1.Node{ObjectMeta: machine}, want: evidence.Owner{Name: "Cluster API"}},
		"Cluster API's, cordoned":           {node: corev1.Node{ObjectMeta: machine, Spec: cordoned}, want: evidence.Owner{Name: "Cluster API", MayRemove: true}},
		"of a pool of AKS": {node: corev1.Node{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"kubernetes.azure.com/agentpool": "a"}}},
			want: evidence.Owner{Name: "AKS", UniqueNames: true}},
	} {
		if got := nodefacts.OwnerOf(&c.node, c.onCloud); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestKuredAnnouncesOnlyWhileItCordons(t *testing.T) {
	n := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{"weave.works/kured-reboot-in-progress": "2026-12-26T20:00:00Z"}}}
	left := nodefacts.RebootPlanned(n)
	if n.Spec.Unschedulable = true; left || !nodefacts.RebootPlanned(n) {
		t.Errorf("a reboot is planned: %v without the cordon, %v with it", left, nodefacts.RebootPlanned(n))
	}
}
