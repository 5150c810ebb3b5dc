// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedapp_test

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

func TestWaitingCopyIsNotExpected(t *testing.T) {
	waiting := func(name string, more ...corev1.PodCondition) corev1.Pod {
		p := corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}}
		p.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: v1alpha1.GateNewcomer}}
		p.Status.Conditions = slices.Concat(more, []corev1.PodCondition{{Type: v1alpha1.ConditionLetIn, Status: corev1.ConditionFalse, Reason: v1alpha1.ReasonCopy}})
		return p
	}
	running := corev1.Pod{Spec: corev1.PodSpec{NodeName: "node-2"}}
	ofTwin := corev1.PodCondition{Type: v1alpha1.ConditionCopyOf, Message: "shop/twin"}
	for name, c := range map[string]struct {
		kind     string
		pods     []corev1.Pod
		expected int
		obstacle bool
	}{
		"both replicas may run":                   {workloads.KindDeployment, []corev1.Pod{running}, 2, true}, // the second has not been created
		"one replica waits":                       {workloads.KindDeployment, []corev1.Pod{running, waiting("db-b")}, 1, false},
		"neither has started yet":                 {workloads.KindDeployment, []corev1.Pod{waiting("db-a"), waiting("db-b")}, 1, true},
		"another guarded workload has the volume": {workloads.KindDeployment, []corev1.Pod{waiting("db-a", ofTwin), waiting("db-b", ofTwin)}, 0, true},
		"the second pod of a StatefulSet waits":   {workloads.KindStatefulSet, []corev1.Pod{running, waiting("db-1")}, 1, false},
	} {
		app := guardedapp.App{Workload: &workloads.Workload{Kind: c.kind, Name: "db", Replicas: 2}, Pods: c.pods}
		app.Spec.WorkloadRef = &v1alpha1.WorkloadReference{Kind: c.kind, Name: "db"}
		lost := []string{"db-0", "db-1"}
		if got := app.ExpectedPods(evidence.Loss{Pods: lost}); len(got) != c.expected {
			t.Errorf("%s: the expected pods are %v, want %d", name, got, c.expected)
		}
		if got := app.SuccessorObstacle(t.Context(), nil, lost, nil); (got != "") != c.obstacle {
			t.Errorf("%s: the obstacle is %q", name, got)
		}
	}
}
