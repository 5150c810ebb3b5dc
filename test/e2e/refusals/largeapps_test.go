// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package refusals

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/await"
)

// largestApp has all large fields just below their limits, except for owner references, for which Kubernetes would delete it.
func largestApp(namespace string, number int) *v1alpha1.GuardedStatefulApp {
	const kib = 1 << 10
	g := &v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: fmt.Sprint("large-", number),
		Labels: map[string]string{}, Annotations: map[string]string{"note": strings.Repeat("x", 127*kib)}}}
	for i := range 900 {
		g.Labels[fmt.Sprintf("w/%08d", i)] = ""
	}
	for i := range 260 {
		g.Finalizers = append(g.Finalizers, fmt.Sprintf("w/%08d", i))
	}
	g.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: "tool", Operation: metav1.ManagedFieldsOperationApply, APIVersion: v1alpha1.GroupVersion.String(),
		FieldsType: "FieldsV1", FieldsV1: metav1.NewFieldsV1(`{"f:` + strings.Repeat("x", 96*kib) + `":{}}`)}}
	g.Spec.PodSelector = &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{
		{Key: "runs", Operator: metav1.LabelSelectorOpIn, Values: slices.Repeat([]string{"a"}, admission.MaxPodSelector/5-20)}}}
	return g
}

// TestLargestAppsOfANeighbour loses a host without and with 50 such apps in another namespace.
func TestLargestAppsOfANeighbour(t *testing.T) {
	for _, apps := range []int{0, 50} {
		t.Run(fmt.Sprint(apps, " apps"), func(t *testing.T) {
			s, _ := newStage(t)
			before := s.managerRestarts()
			s.addLargestApps(fmt.Sprint("large-", apps), apps)
			s.awaitMove(s.App, s.cutPower(), time.Minute)
			if now := s.managerRestarts(); now != before {
				t.Errorf("the managers have restarted %d times", now-before)
			}
		})
	}
}

// addLargestApps returns when the manager has written the status of each.
func (s *stage) addLargestApps(namespace string, n int) {
	s.T.Helper()
	s.apply(fmt.Sprintf("{apiVersion: v1, kind: Namespace, metadata: {name: %s}}", namespace), "namespace/"+namespace)
	for i := range n {
		g := largestApp(namespace, i)
		s.Must(s.Client.Create(s.Ctx, g))
		s.T.Cleanup(func() {
			s.Must(s.Client.Patch(s.Ctx, g, client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`))))
		})
	}
	s.Must(await.Every(s.Ctx, 2*time.Second, "the statuses of the large apps", func() (bool, error) {
		var apps v1alpha1.GuardedStatefulAppList
		err := s.Client.List(s.Ctx, &apps, client.InNamespace(namespace))
		return err == nil && !slices.ContainsFunc(apps.Items, func(g v1alpha1.GuardedStatefulApp) bool { return g.Status.LastObserved == nil }), err
	}))
}

func (s *stage) managerRestarts() (n int32) {
	s.T.Helper()
	var pods corev1.PodList
	s.Must(s.Client.List(s.Ctx, &pods, client.InNamespace(cluster.HoldfastNamespace)))
	for _, p := range pods.Items {
		for _, c := range p.Status.ContainerStatuses {
			n += c.RestartCount
		}
	}
	return n
}
