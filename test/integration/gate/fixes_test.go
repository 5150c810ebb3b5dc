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
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// TestFixesOfFindings pastes the fix of every finding into a shell, and expects that none is left.
func TestFixesOfFindings(t *testing.T) {
	s := newTestNamespace(t)
	s.createCareless()
	app := s.app("")
	s.await("the findings", func(ctx context.Context) (bool, error) {
		err := cluster.Client.Get(ctx, client.ObjectKeyFromObject(app), app)
		return len(app.Status.Findings) == 4, err
	})
	paste := cluster.Shell(t)
	for _, f := range app.Status.Findings {
		if out, err := paste(f.Fix); f.Fix == "" || err != nil {
			t.Errorf("%s: %s: %v\n%s", f.Reason, f.Fix, err, out)
		}
	}
	s.await("all findings to be cleared", func(ctx context.Context) (bool, error) {
		app.Status.Findings = nil
		err := cluster.Client.Get(ctx, client.ObjectKeyFromObject(app), app)
		return len(app.Status.Findings) == 0, err
	})
}

// createCareless creates a guarded StatefulSet of two replicas without readinessProbe or a rule that spreads them. Its
// disruption budget forbids every eviction, and its probe only opens a connection.
func (s *testNamespace) createCareless() {
	s.t.Helper()
	budget := &policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Namespace: s.name, Name: "all"},
		Spec: policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: labels}, MinAvailable: ptr.To(intstr.FromString("100%"))}}
	s.create(budget)
	budget.Status = policyv1.PodDisruptionBudgetStatus{ObservedGeneration: budget.Generation, ExpectedPods: 2, DesiredHealthy: 2, CurrentHealthy: 2}
	s.must(cluster.Client.Status().Update(s.t.Context(), budget))
	set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: s.name, Name: "db"}, Spec: appsv1.StatefulSetSpec{
		Replicas: ptr.To[int32](2), ServiceName: "db", Selector: &metav1.LabelSelector{MatchLabels: labels}, VolumeClaimTemplates: []corev1.PersistentVolumeClaim{*s.claim("data")},
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: podSpec()}}}
	s.create(set, s.app("StatefulSet"), s.claim("data-db-0"), s.claim("data-db-1"))
	for pod, host := range map[string]string{"db-0": "one", "db-1": "two"} {
		s.create(s.pod(pod, set, "data-"+pod))
		s.schedule(pod, s.node(host))
	}
}
