// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package gate

import (
	"context"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
)

// writer returns a pod whose container mounts the claim data.
func (s *testNamespace) writer(name string, owner client.Object, args ...string) *corev1.Pod {
	p := s.pod(name, owner, "data")
	p.Spec.Containers[0].Args = args
	p.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "data", MountPath: "/data"}}
	return p
}

// startOriginal guards a Deployment, and runs its pod db-5c-a on the node one.
func (s *testNamespace) startOriginal() *appsv1.ReplicaSet {
	s.t.Helper()
	set := s.createDeployment()
	s.create(s.writer("db-5c-a", set))
	s.awaitAdmitted("db-5c-a")
	s.schedule("db-5c-a", s.node("one"))
	return set
}

func (s *testNamespace) scale(replicas int32) {
	s.t.Helper()
	d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: s.name, Name: "db"}}
	s.change(d, func() { d.Spec.Replicas = &replicas })
}

func (s *testNamespace) awaitCopy(name, original string) {
	s.t.Helper()
	s.awaitWaiting(name, original+" on claim data: this pod is a copy")
	if p := s.get(name); !placement.WaitsAsCopy(p) {
		s.t.Errorf("%s lacks the reason Copy: %v", name, p.Status.Conditions)
	}
}

func (s *testNamespace) awaitMaxUnavailable(unavailable int) {
	s.t.Helper()
	s.await("the managed budget to allow one eviction beside the waiting copies", func(ctx context.Context) (bool, error) {
		var budget policyv1.PodDisruptionBudget
		err := cluster.Client.Get(ctx, client.ObjectKey{Namespace: s.name, Name: "holdfast-app"}, &budget)
		return err == nil && budget.Spec.MaxUnavailable.IntValue() == unavailable, client.IgnoreNotFound(err)
	})
}

func TestSecondReplicaWaitsUntilItIsAllowed(t *testing.T) {
	s := newTestNamespace(t)
	set := s.startOriginal()
	s.scale(2)
	s.create(s.writer("db-5c-b", set), s.writer("backup", nil, "dump"))
	s.awaitAdmitted("backup")
	s.schedule("backup", s.node("one"))
	s.awaitCopy("db-5c-b", "db-5c-a")

	app := s.app("")
	s.change(app, func() { app.Spec.Objectives = &v1alpha1.Objectives{DisruptionBudget: v1alpha1.DisruptionBudgetManaged} })
	s.awaitMaxUnavailable(2)
	s.change(app, func() { metav1.SetMetaDataAnnotation(&app.ObjectMeta, v1alpha1.AnnotationAllowCopies, "true") })
	if host := s.awaitAdmitted("db-5c-b"); host != hostnameLabel(s.node("one")) {
		t.Errorf("the allowed replica is bound to %q", host)
	}
	s.awaitMaxUnavailable(1)
}

func TestDebuggingCopyWaitsUntilTheWorkloadStops(t *testing.T) {
	s := newTestNamespace(t)
	set := s.startOriginal()
	debug := s.writer("db-debug", nil)
	debug.Spec.Containers = append(debug.Spec.Containers, corev1.Container{Name: "shell", Image: "shell"})
	s.create(debug)
	s.awaitCopy(debug.Name, "db-5c-a")

	s.finishPod("db-5c-a")
	s.awaitCopy(debug.Name, "the next pod of app "+s.name+"/app")
	s.create(s.writer("db-5c-b", set, "--changed"))
	s.awaitAdmitted("db-5c-b")
	s.schedule("db-5c-b", s.node("two"))
	s.awaitCopy(debug.Name, "db-5c-b")

	s.scale(0)
	s.finishPod("db-5c-b")
	s.awaitAdmitted(debug.Name)
}
