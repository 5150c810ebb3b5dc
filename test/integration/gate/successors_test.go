// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package gate

import (
	"context"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// operatorsPod returns a pod of an operator's own resource.
func (s *testNamespace) operatorsPod(name, claim string) *corev1.Pod {
	p := s.pod(name, nil, claim)
	p.Labels, p.OwnerReferences = labels, []metav1.OwnerReference{{APIVersion: "example.com/v1", Kind: "Cluster", Name: "pg", UID: "cluster", Controller: new(true)}}
	return p
}

// remove ends a pod as its kubelet does.
func (s *testNamespace) remove(name string) {
	s.t.Helper()
	p := s.get(name)
	s.must(s.kubelet(p.Spec.NodeName).Delete(s.t.Context(), p, client.GracePeriodSeconds(0)))
}

func TestOperatorsPodStartsAtOnce(t *testing.T) {
	s := newTestNamespace(t)
	generated, app := s.operatorsPod("", "cache"), s.app("")
	generated.GenerateName = "pg-"
	app.Spec.WorkloadRef, app.Spec.PodSelector = nil, &metav1.LabelSelector{MatchLabels: labels}
	s.create(s.claim("data"), s.claim("cache"), s.operatorsPod("pg-1", "data"), generated, app)
	s.schedule("pg-1", s.node("one"))
	s.awaitGuarded("app=cache,app=data@pg-1", "data")
	s.await("the label of the pod that is older than its app", func(context.Context) (bool, error) {
		return s.get("pg-1").Labels[v1alpha1.LabelApp] != "", nil
	})

	// The name is free only when the predecessor has stopped.
	if err := cluster.Client.Delete(t.Context(), s.get("pg-1"), client.GracePeriodSeconds(0)); !apierrors.IsForbidden(err) {
		t.Fatalf("a forced delete of the predecessor: %v", err)
	}
	s.remove("pg-1")
	s.create(s.pod("backup", nil, "data"))
	s.awaitAdmitted("backup")
	s.schedule("backup", s.node("two"))
	s.awaitClaimList("app=cache,app=data,app=data@pg-1")
	s.stopHoldfast()
	s.awaitGate(s.operatorsPod("pg-1", "data"), true)

	s.startHoldfast()
	s.finishPod("backup")
	s.awaitClaimList("app=cache,app=data@pg-1")
	s.stopHoldfast()
	s.awaitGate(s.operatorsPod("pg-1", "data"), false)
	s.awaitGate(s.operatorsPod("pg-1", "cache"), true)
	s.awaitGate(s.operatorsPod("pg-2", "data"), true)

	// A pod of another name takes the claim over.
	s.startHoldfast()
	s.create(s.operatorsPod("pg-2", "data"))
	s.awaitAdmitted("pg-2")
	s.awaitClaimList("app=cache,app=data@pg-2")
	s.awaitGate(s.operatorsPod("pg-1", "data"), true)
}

func TestRolloutWaitsForOldPod(t *testing.T) {
	s := newTestNamespace(t)
	old := s.createDeployment()
	s.create(s.pod("db-5c-a", old, "data"))
	s.awaitAdmitted("db-5c-a")
	s.schedule("db-5c-a", s.node("one"))
	next := &appsv1.ReplicaSet{ObjectMeta: metav1.ObjectMeta{Namespace: s.name, Name: "db-7f", OwnerReferences: old.OwnerReferences}, Spec: old.Spec}
	s.create(next)
	s.create(s.pod("db-7f-a", next, "data"))
	s.awaitWaiting("db-7f-a", "db-5c-a on claim data: it belongs to another revision")

	// The remedy of the message: the old ReplicaSet replaces its pod, and the new pod goes first all the same.
	s.must(cluster.Client.Delete(t.Context(), s.get("db-5c-a")))
	s.create(s.pod("db-old", old, "data")) // among pods of the same second, the name decides
	s.awaitWaiting("db-old", "it is terminating")
	s.remove("db-5c-a")
	if host := s.awaitAdmitted("db-7f-a"); host != "" {
		t.Errorf("bound to %s, although the old pod is gone", host)
	}
	s.schedule("db-7f-a", s.node("two"))
	s.awaitWaiting("db-old", "another revision")
}

func TestReaderDoesNotGateStatefulSet(t *testing.T) {
	s := newTestNamespace(t)
	share, reader := s.claim("share"), s.pod("reader", nil, "share")
	share.Spec.AccessModes, reader.Spec.Volumes[0].PersistentVolumeClaim.ReadOnly = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteMany}, true
	s.create(share, reader, &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: s.name, Name: "db"}, Spec: appsv1.StatefulSetSpec{
		Selector: &metav1.LabelSelector{MatchLabels: labels}, Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: podSpec("share")}}}, s.app("StatefulSet"))
	s.schedule("reader", s.node("one"))
	s.awaitGuarded("app=share@db-0", "share")
	s.awaitGate(s.pod("db-0", nil, "share"), false)
}
