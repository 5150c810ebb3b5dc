// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package inventory_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/engine/evidence"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/inventory"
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
		"both replicas may run":                   {inventory.KindDeployment, []corev1.Pod{running}, 2, true}, // the second has not been created
		"one replica waits":                       {inventory.KindDeployment, []corev1.Pod{running, waiting("db-b")}, 1, false},
		"neither has started yet":                 {inventory.KindDeployment, []corev1.Pod{waiting("db-a"), waiting("db-b")}, 1, true},
		"another guarded workload has the volume": {inventory.KindDeployment, []corev1.Pod{waiting("db-a", ofTwin), waiting("db-b", ofTwin)}, 0, true},
		"the second pod of a StatefulSet waits":   {inventory.KindStatefulSet, []corev1.Pod{running, waiting("db-1")}, 1, false},
	} {
		app := inventory.App{Workload: &inventory.Workload{Kind: c.kind, Name: "db", Replicas: 2}, Pods: c.pods}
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

func TestLargeAppStillAllowsCopies(t *testing.T) {
	app := &v1alpha1.GuardedStatefulApp{}
	app.Annotations = map[string]string{v1alpha1.AnnotationAllowCopies: "true", "notes": strings.Repeat("x", 100<<10)}
	inventory.TrimForCache(app)
	if !inventory.IsTrimmed(app) || inventory.CopyPolicyOf(app) != inventory.CopiesAllowed {
		t.Errorf("the cached app has %d annotations, and allows no copies or is whole", len(app.Annotations))
	}
}

func TestCachedWritesStayInTheCache(t *testing.T) {
	p := podWithClaims("data")
	p.Spec.Containers = []corev1.Container{{VolumeMounts: []corev1.VolumeMount{{Name: p.Spec.Volumes[0].Name}}}}
	inventory.TrimForCache(p)
	if p.Annotations[placement.CachedWrites] == "" || len(validation.ValidateAnnotations(p.Annotations, nil)) == 0 {
		t.Fatalf("a user could write the annotations %v", p.Annotations)
	}
	patch := client.MergeFrom(p.DeepCopy())
	p.Annotations["a"] = "b"
	if text, err := patch.Data(p); string(text) != `{"metadata":{"annotations":{"a":"b"}}}` {
		t.Errorf("the patch is %s: %v", text, err)
	}
}
