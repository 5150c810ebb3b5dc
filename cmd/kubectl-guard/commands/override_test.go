// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/test/doubles/recorded"
)

// create adds a pod of the app to the cluster.
func (b *bench) create(change func(*corev1.Pod)) *corev1.Pod {
	b.t.Helper()
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: recorded.Namespace, Name: recorded.Pod}, Spec: corev1.PodSpec{NodeName: recorded.Host}}
	change(pod)
	if err := b.client.Create(b.t.Context(), pod); err != nil {
		b.t.Fatal(err)
	}
	return pod
}

func TestOverrideHeldPod(t *testing.T) {
	b := newBench(t, "kubelet dies")
	pod := b.create(func(p *corev1.Pod) {
		p.Labels, p.Finalizers = map[string]string{v1alpha1.LabelHold: recorded.IncidentName}, []string{v1alpha1.FinalizerHold}
	})
	b.expect(cluster.CodeUsage, "override orders-db-0 --yes", "--reason is missing")
	b.expect(cluster.CodeUsage, "override orders-db-0 --yes --reason "+strings.Repeat("x", 1025), "the limit is 1024")
	b.expect(cluster.CodeNotFound, "override shop/orders-db-7 --reason off --yes", "cannot get pod shop/orders-db-7")
	b.typed = "yes\n"
	b.expect(cluster.CodeNotConfirmed, "override orders-db-0 --reason unplugged", "held on node node-3", "the node is", "two writers", "Type orders-db-0 to do this")
	if got := b.annotation(pod, v1alpha1.AnnotationOverride); got != "" {
		t.Fatalf("overridden with %q although nobody agreed", got)
	}
	b.typed = "orders-db-0\n"
	b.expect(0, "override orders-db-0 --reason unplugged", "deleted")
	if err := b.client.Get(t.Context(), client.ObjectKeyFromObject(pod), pod); !apierrors.IsNotFound(err) {
		t.Errorf("the pod is still there: %v", err)
	}
}

func TestOverrideWaitingPod(t *testing.T) {
	b := newBench(t)
	pod := b.create(func(p *corev1.Pod) {
		p.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: "example.com/mine"}, {Name: v1alpha1.GateNewcomer}}
	})
	b.expect(0, "override shop/orders-db-0 --reason unplugged --yes", "waits, as another pod may still write", "it may start now")
	if got := b.annotation(pod, v1alpha1.AnnotationOverride); got != "" {
		t.Errorf("the pod keeps the override %q, and would never be held", got)
	}
	if gates := pod.Spec.SchedulingGates; len(gates) != 1 || gates[0].Name != "example.com/mine" {
		t.Errorf("gates %v", gates)
	}
	b.expect(cluster.CodeNotNeeded, "override shop/orders-db-0 --reason unplugged --yes", "neither holds pod shop/orders-db-0 nor")
}

func TestOverrideWithoutRights(t *testing.T) {
	b := newBench(t, "kubelet dies")
	b.create(func(p *corev1.Pod) { p.Labels = map[string]string{v1alpha1.LabelHold: recorded.IncidentName} })
	b.client = refusePatches(b.client)
	b.expect(cluster.CodeForbidden, "override orders-db-0 --reason unplugged --yes", "you may not override the protection of pods: ask an administrator for the ClusterRole holdfast-break-glass")
}
