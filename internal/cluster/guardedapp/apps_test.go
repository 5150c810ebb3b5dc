// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedapp_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/hostpolicy"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
	"github.com/holdfast-dev/holdfast/test/doubles/fixtures"
)

// TestAppOnItsWayOutIsInNobodysWay: it keeps its own pods where they are, and lets their holds end with the incident.
func TestAppOnItsWayOutIsInNobodysWay(t *testing.T) {
	for _, mode := range []v1alpha1.Mode{v1alpha1.ModeObserve, v1alpha1.ModePaused} {
		leaving := newApp(func(s *v1alpha1.GuardedStatefulAppSpec) { s.Mode = mode })
		leaving.Name, leaving.Finalizers = "leaving", []string{v1alpha1.FinalizerApp}
		if mode == v1alpha1.ModePaused {
			leaving.DeletionTimestamp = &metav1.Time{}
		}
		p := hostpolicy.For([]guardedapp.App{newApp(nil), leaving}, nil, v1alpha1.GuardConfigSpec{})
		if own := p.Of("/leaving"); !p.Moves() || own.Moves() || own.Paused {
			t.Errorf("%s: host %+v, app %+v", mode, p.Settings, own)
		}
	}
}

func TestAppsKeepsAcceptedAppWithoutWorkload(t *testing.T) {
	guarded := v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db", Finalizers: []string{v1alpha1.FinalizerApp}},
		Spec: v1alpha1.GuardedStatefulAppSpec{WorkloadRef: &v1alpha1.WorkloadReference{APIVersion: "apps/v1", Kind: "StatefulSet", Name: "db"}}}
	refused := *guarded.DeepCopy()
	refused.Name, refused.Finalizers = "never-accepted", nil
	pod := fixtures.PodWithClaims("data")
	pod.Labels[v1alpha1.LabelApp] = "db"
	c := fakeapi.New(t, &guarded, &refused, pod)
	apps, err := guardedapp.All(t.Context(), c, c)
	if err != nil || len(apps) != 1 || apps[0].Key() != "shop/db" || !apps[0].Claims["data"] || len(apps[0].Pods) != 1 {
		t.Errorf("got %+v, %v", apps, err)
	}
}

func TestResolveAppFindsUnlabelledPod(t *testing.T) {
	set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db", UID: "set-1"}}
	pod := fixtures.PodWithClaims("data")
	pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("StatefulSet"))}
	other := fixtures.PodWithClaims("data")
	other.Name = "other"
	g := v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db"},
		Spec: v1alpha1.GuardedStatefulAppSpec{WorkloadRef: &v1alpha1.WorkloadReference{APIVersion: "apps/v1", Kind: "StatefulSet", Name: "db"}}}
	app, err := guardedapp.Resolve(t.Context(), fakeapi.New(t, set, pod, other), g)
	if err != nil || len(app.Pods) != 1 || app.Pods[0].Name != "db-0" || len(app.ForeignPods) != 1 || app.ForeignPods[0].Name != "other" {
		t.Errorf("got %+v, %+v, %v", app.Pods, app.ForeignPods, err)
	}
}

func newApp(change func(*v1alpha1.GuardedStatefulAppSpec)) guardedapp.App {
	a := guardedapp.App{}
	a.Spec.Mode = v1alpha1.ModeEnforce
	a.Spec.OnHostLoss = v1alpha1.OnHostLoss{Action: "FenceAndMigrate", ConfirmAfterSeconds: 10, Approval: "Automatic"}
	a.Spec.OnKubeletFailure = v1alpha1.OnKubeletFailure{Traffic: "Keep", WhenNotServing: v1alpha1.NotServingFence}
	a.Spec.OnIsolation.WhenNotServing = v1alpha1.NotServingFence
	a.Spec.OnHostLoss.MinimumProof = v1alpha1.MinimumProofAttested
	if change != nil {
		change(&a.Spec)
	}
	return a
}
