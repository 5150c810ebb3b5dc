// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package gate

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/eviction"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

// runDisruptionController runs the controller of Kubernetes that writes the status of PodDisruptionBudgets, until the
// test ends.
func runDisruptionController(t *testing.T) {
	t.Helper()
	var log bytes.Buffer
	controller := exec.CommandContext(t.Context(), envtest.Component(t, "kube-controller-manager"),
		"--kubeconfig="+cluster.Kubeconfig(t), "--controllers=disruption", "--leader-elect=false", "--secure-port=0")
	controller.Stderr = &log
	if err := controller.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = controller.Wait() // the end of the test has killed it
		if t.Failed() {
			t.Logf("kube-controller-manager:\n%s", &log)
		}
	})
}

// createReplicas creates a guarded StatefulSet with one running pod for each value, which says whether it is ready.
func (s *testNamespace) createReplicas(budget string, ready ...bool) {
	s.t.Helper()
	set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: s.name, Name: "db"}, Spec: appsv1.StatefulSetSpec{
		Replicas: ptr.To(int32(len(ready))), Selector: &metav1.LabelSelector{MatchLabels: labels}, VolumeClaimTemplates: []corev1.PersistentVolumeClaim{*s.claim("data")},
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: podSpec()}}}
	s.create(set)
	for i, is := range ready {
		name := fmt.Sprintf("db-%d", i)
		s.create(s.claim("data-"+name), s.pod(name, set, "data-"+name))
		s.schedule(name, s.node("one"))
		status := fmt.Sprintf(`{"status":{"phase":"Running","conditions":[{"type":"Ready","status":%q}]}}`, map[bool]string{true: "True", false: "False"}[is])
		s.must(s.kubelet(s.node("one")).Status().Patch(s.t.Context(), s.get(name), client.RawPatch(types.MergePatchType, []byte(status))))
	}
	app := s.app("StatefulSet")
	app.Spec.Objectives = &v1alpha1.Objectives{DisruptionBudget: budget}
	s.create(app)
}

// awaitBudget waits until the status of a budget is about its present spec and counts these pods.
func (s *testNamespace) awaitBudget(name string, ready ...bool) *policyv1.PodDisruptionBudget {
	s.t.Helper()
	healthy := len(slices.DeleteFunc(slices.Clone(ready), func(is bool) bool { return !is }))
	b := &policyv1.PodDisruptionBudget{}
	s.await("the status of budget "+name, func(ctx context.Context) (bool, error) {
		err := cluster.Client.Get(ctx, client.ObjectKey{Namespace: s.name, Name: name}, b)
		return err == nil && b.Status.ObservedGeneration == b.Generation && int(b.Status.ExpectedPods) == len(ready) && int(b.Status.CurrentHealthy) == healthy,
			client.IgnoreNotFound(err)
	})
	return b
}

// evict evicts a pod as repairs and drills do. It returns false if a disruption budget refuses that.
func (s *testNamespace) evict(name string) bool {
	s.t.Helper()
	if err := eviction.Evict(s.t.Context(), cluster.Client, s.get(name), false); !apierrors.IsTooManyRequests(err) {
		s.must(err)
	}
	return s.get(name).DeletionTimestamp != nil
}

// testManagedBudget evicts the first replicas in order, and compares which of them the API server accepts.
func testManagedBudget(t *testing.T) {
	for name, c := range map[string]struct{ ready, evicted []bool }{
		"a ready single replica is evicted":               {[]bool{true}, []bool{true}},
		"an unready single replica is evicted":            {[]bool{false}, []bool{true}},
		"two ready replicas are not evicted at once":      {[]bool{true, true}, []bool{true, false}},
		"a ready replica stays while another is unready":  {[]bool{true, false}, []bool{false, true}},
		"two unready replicas are evicted, the third not": {[]bool{false, false, true}, []bool{true, true, false}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTestNamespace(t)
			s.createReplicas(v1alpha1.DisruptionBudgetManaged, c.ready...)
			s.awaitBudget("holdfast-app", c.ready...)
			for i, want := range c.evicted {
				if got := s.evict(fmt.Sprintf("db-%d", i)); got != want {
					t.Errorf("db-%d is evicted: %v, want %v", i, got, want)
				}
			}
		})
	}
}

func testBudgetOfEarlierRelease(t *testing.T) {
	s := newTestNamespace(t)
	s.createReplicas(v1alpha1.DisruptionBudgetNone, false)
	b := &policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Namespace: s.name, Name: "holdfast-app"},
		Spec: policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: labels}, MaxUnavailable: ptr.To(intstr.FromString("100%"))}}
	s.create(b)
	s.awaitBudget(b.Name, false)
	if s.evict("db-0") {
		t.Fatal("the earlier budget does not refuse the eviction, so this test shows nothing")
	}
	// Holdfast leaves the budget alone until it is the app's. It must know by then that the app asks for one.
	app := s.app("")
	s.change(app, func() { app.Spec.Objectives.DisruptionBudget = v1alpha1.DisruptionBudgetManaged })
	s.await("the app's new spec to be seen", func(ctx context.Context) (bool, error) {
		err := cluster.Client.Get(ctx, client.ObjectKeyFromObject(app), app)
		return app.Status.ObservedGeneration == app.Generation, err
	})
	s.change(b, func() {
		b.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(app, v1alpha1.GroupVersion.WithKind("GuardedStatefulApp"))}
		b.Spec.MaxUnavailable = ptr.To(intstr.FromInt32(1)) // still one pod; only a change of the spec triggers a reconcile
	})
	s.await("the budget to be corrected", func(ctx context.Context) (bool, error) {
		now := &policyv1.PodDisruptionBudget{}
		err := cluster.Client.Get(ctx, client.ObjectKeyFromObject(b), now)
		return now.UID == b.UID && now.Generation > b.Generation, err
	})
	if !s.evict("db-0") {
		t.Error("the corrected budget still refuses the eviction")
	}
}

func testFixedBudget(t *testing.T) {
	s := newTestNamespace(t)
	s.createReplicas(v1alpha1.DisruptionBudgetNone, false)
	s.create(&policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Namespace: s.name, Name: "all"},
		Spec: policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: labels}, MinAvailable: ptr.To(intstr.FromInt32(1))}})
	app, at := s.app(""), -1
	s.await("the finding", func(ctx context.Context) (bool, error) {
		err := cluster.Client.Get(ctx, client.ObjectKeyFromObject(app), app)
		at = slices.IndexFunc(app.Status.Findings, func(f v1alpha1.Finding) bool { return f.Reason == v1alpha1.ReasonEvictionForbidden })
		return at >= 0, err
	})
	if out, err := cluster.Shell(t)(app.Status.Findings[at].Fix); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	s.awaitBudget("all", false)
	if !s.evict("db-0") {
		t.Errorf("the unready pod cannot be evicted after %s", app.Status.Findings[at].Fix)
	}
}

func TestEvictions(t *testing.T) {
	runDisruptionController(t)
	t.Run("under a managed budget", testManagedBudget)
	t.Run("the managed budget of an earlier release is corrected", testBudgetOfEarlierRelease)
	t.Run("the fix of EvictionForbidden frees an unready single replica", testFixedBudget)
}
