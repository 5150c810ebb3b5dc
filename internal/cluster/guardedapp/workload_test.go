// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedapp_test

import (
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
	"github.com/holdfast-dev/holdfast/test/doubles/fixtures"
)

const (
	kindStatefulSet = "StatefulSet"
	kindDeployment  = "Deployment"
)

func appOfKind(kind string) v1alpha1.GuardedStatefulApp {
	return v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "app", Finalizers: []string{v1alpha1.FinalizerApp}},
		Spec: v1alpha1.GuardedStatefulAppSpec{WorkloadRef: &v1alpha1.WorkloadReference{APIVersion: "apps/v1", Kind: kind, Name: "db"}}}
}

func podTemplate(claims ...string) corev1.PodTemplateSpec {
	return corev1.PodTemplateSpec{Spec: fixtures.PodWithClaims(claims...).Spec}
}

func withOwner(p *corev1.Pod, namespace, name string, owner client.Object) *corev1.Pod {
	p.Namespace, p.Name, p.UID = namespace, name, types.UID("uid-"+name)
	switch o := owner.(type) {
	case *appsv1.ReplicaSet:
		p.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(o, appsv1.SchemeGroupVersion.WithKind("ReplicaSet"))}
	case *appsv1.StatefulSet:
		p.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(o, appsv1.SchemeGroupVersion.WithKind("StatefulSet"))}
	}
	return p
}

func podNames(pods []corev1.Pod) []string {
	var out []string
	for _, p := range pods {
		out = append(out, p.Name)
	}
	slices.Sort(out)
	return out
}

func resolve(t *testing.T, g v1alpha1.GuardedStatefulApp, objects ...client.Object) guardedapp.App {
	t.Helper()
	a, err := guardedapp.Resolve(t.Context(), fakeapi.New(t, objects...), g)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func deployment(uid string) (*appsv1.Deployment, *appsv1.ReplicaSet) {
	d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db", UID: types.UID(uid)},
		Spec: appsv1.DeploymentSpec{Replicas: ptr.To[int32](2), Template: podTemplate("data"), Strategy: appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType}}}
	return d, &appsv1.ReplicaSet{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-5c", UID: types.UID(uid + "-set"),
		OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(d, appsv1.SchemeGroupVersion.WithKind("Deployment"))}}}
}

func TestResolveAppFindsDeploymentPods(t *testing.T) {
	d, set := deployment("d")
	other := &appsv1.ReplicaSet{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web-7", UID: "other"}}
	a := resolve(t, appOfKind(kindDeployment), d, set, other,
		withOwner(fixtures.PodWithClaims("data"), "shop", "db-5c-x", set), withOwner(fixtures.PodWithClaims("data", "scratch"), "shop", "backup", nil), withOwner(fixtures.PodWithClaims("else"), "shop", "web-7-y", other),
		fixtures.Claim("shop", "data", ""), fixtures.Claim("shop", "scratch", ""))
	if got := podNames(a.Pods); !slices.Equal(got, []string{"db-5c-x"}) {
		t.Errorf("pods %v", got)
	}
	if got := podNames(a.ForeignPods); !slices.Equal(got, []string{"backup"}) {
		t.Errorf("foreign pods %v", got)
	}
	if len(a.Claims) != 1 || !a.Claims["data"] {
		t.Errorf("claims %v: the other claims of a foreign pod are not the app's", a.Claims)
	}
	if w := a.Workload; w.Kind != workloads.KindDeployment || w.RollingUpdate || w.Replicas != 2 {
		t.Errorf("workload %+v", w)
	}
}

func TestResolveAppKeepsOrphanedPods(t *testing.T) {
	left := withOwner(fixtures.PodWithClaims("data"), "shop", "db-0", nil)
	left.Labels[v1alpha1.LabelApp] = "app"
	backup := withOwner(fixtures.PodWithClaims("data"), "shop", "backup", nil)
	backup.Labels[v1alpha1.LabelApp] = "app"
	a := resolve(t, appOfKind(kindStatefulSet), left, backup)
	if got := podNames(a.Pods); a.Workload != nil || !slices.Equal(got, []string{"db-0"}) || len(a.ForeignPods) != 1 {
		t.Errorf("pods %v, foreign pods %v", got, podNames(a.ForeignPods))
	}
}

func TestResolveAppBySelector(t *testing.T) {
	g := appOfKind(kindStatefulSet)
	g.Spec.WorkloadRef, g.Spec.PodSelector = nil, &metav1.LabelSelector{MatchLabels: map[string]string{"cluster": "pg"}}
	one, two := withOwner(fixtures.PodWithClaims("pg-1"), "shop", "pg-1", nil), withOwner(fixtures.PodWithClaims("pg-2"), "shop", "pg-2", nil)
	one.Labels["cluster"], two.Labels["cluster"] = "pg", "pg"
	two.CreationTimestamp = metav1.NewTime(time.Unix(1000, 0))
	a := resolve(t, g, one, two, withOwner(fixtures.PodWithClaims("pg-1"), "shop", "reader", nil))
	if got := podNames(a.Pods); !slices.Equal(got, []string{"pg-1", "pg-2"}) || len(a.ForeignPods) != 1 {
		t.Errorf("pods %v, foreign pods %v", got, podNames(a.ForeignPods))
	}
	if got := admission.FormatClaims(a.ClaimEntries()); got != "app=pg-2,app=pg-1" {
		t.Errorf("entries %q", got)
	}
}

func TestResolveAppKeepsListedClaims(t *testing.T) {
	ns := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop", Annotations: map[string]string{v1alpha1.AnnotationClaims: "app=data-db-*@db-*,app=old,app=gone,other=theirs"}}}
	a := resolve(t, appOfKind(kindStatefulSet), ns, fixtures.Claim("shop", "data-db-7", ""), fixtures.Claim("shop", "old", ""), fixtures.Claim("shop", "theirs", ""),
		withOwner(fixtures.PodWithClaims("data-db-7"), "shop", "backup", nil))
	if len(a.Claims) != 2 || !a.Claims["data-db-7"] || !a.Claims["old"] || len(a.ForeignPods) != 1 {
		t.Errorf("claims %v, foreign pods %v", a.Claims, podNames(a.ForeignPods))
	}
}

func TestClaimEntriesNameExpectedPods(t *testing.T) {
	set := func(change func(*appsv1.StatefulSetSpec)) *appsv1.StatefulSet {
		s := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db", UID: "s"}, Spec: appsv1.StatefulSetSpec{Template: podTemplate("shared"),
			VolumeClaimTemplates: []corev1.PersistentVolumeClaim{{ObjectMeta: metav1.ObjectMeta{Name: "data"}}}}}
		change(&s.Spec)
		return s
	}
	d, _ := deployment("d")
	tests := []struct {
		name   string
		kind   string
		object client.Object
		want   string
	}{
		{"one replica", kindStatefulSet, set(func(*appsv1.StatefulSetSpec) {}), "app=data-db-*@db-*,app=shared@db-0"},
		{"ordinals from 3", kindStatefulSet, set(func(s *appsv1.StatefulSetSpec) { s.Ordinals = &appsv1.StatefulSetOrdinals{Start: 3} }), "app=data-db-*@db-*,app=shared@db-3"},
		{"several share a claim", kindStatefulSet, set(func(s *appsv1.StatefulSetSpec) { s.Replicas = ptr.To[int32](2) }), "app=data-db-*@db-*,app=shared"},
		{"a Deployment", kindDeployment, d, "app=data"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			a := resolve(t, appOfKind(test.kind), test.object)
			if got := admission.FormatClaims(a.ClaimEntries()); got != test.want {
				t.Errorf("entries %q, want %q", got, test.want)
			}
		})
	}
}

func TestExpectedPods(t *testing.T) {
	ordinals := func(first int) *workloads.Workload {
		return &workloads.Workload{Kind: workloads.KindStatefulSet, Name: "db", Replicas: 3, FirstOrdinal: first}
	}
	two := &workloads.Workload{Kind: workloads.KindDeployment, Name: "db", Replicas: 2}
	now := metav1.Now()
	tests := []struct {
		name     string
		kind     string
		workload *workloads.Workload
		deleted  bool
		lost     []string
		want     []string
	}{
		{"an ordinal of the StatefulSet", kindStatefulSet, ordinals(0), false, []string{"db-2"}, []string{"shop/app/db-2"}},
		{"an ordinal after scaling down", kindStatefulSet, ordinals(0), false, []string{"db-3"}, nil},
		{"an ordinal before the first", kindStatefulSet, ordinals(5), false, []string{"db-4"}, nil},
		{"an ordinal after the first", kindStatefulSet, ordinals(5), false, []string{"db-7"}, []string{"shop/app/db-7"}},
		{"a pod of another workload", kindStatefulSet, ordinals(0), false, []string{"backup-1"}, nil},
		{"the workload was deleted", kindStatefulSet, nil, false, []string{"db-0"}, nil},
		{"the workload is being deleted", kindStatefulSet, &workloads.Workload{Kind: workloads.KindStatefulSet, Name: "db", Replicas: 3, Terminating: true}, false, []string{"db-0"}, nil},
		{"the app is being deleted", kindStatefulSet, ordinals(0), true, []string{"db-0"}, nil},
		{"a Deployment expects all its replicas", kindDeployment, two, false, []string{"db-5c-x"}, []string{"shop/app/1", "shop/app/2"}},
		{"three million replicas cost no more than the pods that exist", kindDeployment,
			&workloads.Workload{Kind: workloads.KindDeployment, Name: "db", Replicas: 3_000_000}, false,
			[]string{"db-5c-x"}, []string{"shop/app/1", "shop/app/2", "shop/app/3"}},
		{"a Deployment expects no pod of another workload", kindDeployment, two, false, []string{"backup"}, nil},
		{"a Deployment scaled to 0 expects none", kindDeployment, &workloads.Workload{Kind: workloads.KindDeployment, Name: "db"}, false, []string{"db-5c-x"}, nil},
		{"a pod selector expects one pod", "", &workloads.Workload{Kind: workloads.KindPods, Replicas: 1}, false, []string{"pg-1"}, []string{"shop/app/1"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			a := guardedapp.App{GuardedStatefulApp: appOfKind(test.kind), Workload: test.workload, Pods: make([]corev1.Pod, 2)}
			if test.deleted {
				a.DeletionTimestamp = &now
			}
			if got := a.ExpectedPods(evidence.Loss{Pods: test.lost}); !slices.Equal(got, test.want) {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}

func TestSuccessorsOfDeployment(t *testing.T) {
	on := func(name, node string) corev1.Pod {
		p := withOwner(fixtures.PodWithClaims("data"), "shop", name, nil)
		p.Spec.NodeName = node
		return *p
	}
	ended := on("db-5c-old", "b")
	ended.Status.Phase = corev1.PodFailed
	a := guardedapp.App{GuardedStatefulApp: appOfKind(kindDeployment), Workload: &workloads.Workload{Kind: workloads.KindDeployment, Name: "db", Replicas: 2},
		Pods: []corev1.Pod{on("db-5c-lost", "a"), on("db-5c-u", "b"), on("db-5c-v", "b"), on("db-5c-w", ""), ended}}
	a.Pods[2].Status.Phase = corev1.PodRunning
	want := []evidence.Successor{{App: "shop/app/1", Pod: "shop/db-5c-v", Host: "b", Serving: evidence.ServingYes}, {App: "shop/app/2", Pod: "shop/db-5c-u", Host: "b"}}
	if got := a.Successors("a", evidence.Service{Serving: 1, Wanted: 1}); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestGuardingAppsOfPodByVolume(t *testing.T) {
	c := fakeapi.New(t, fixtures.Claim("shop", "data", "pv-1"), fixtures.Claim("lab", "copy", "pv-2"), fixtures.Claim("shop", "else", "pv-3"), fixtures.Claim("lab", "same-handle", "pv-4"),
		fixtures.CSIVolume("pv-1", "csi.example.com", "h-1"), fixtures.CSIVolume("pv-2", "csi.example.com", "h-1"), fixtures.CSIVolume("pv-3", "csi.example.com", "h-3"), fixtures.CSIVolume("pv-4", "other.example.com", "h-1"))
	claims, err := storage.ReadClaimIndex(t.Context(), c, []string{"shop/data"})
	if err != nil {
		t.Fatal(err)
	}
	apps := []guardedapp.App{{GuardedStatefulApp: appOfKind(kindStatefulSet), Claims: map[string]bool{"data": true}}}
	guards := guardedapp.NewGuardingApps(apps, claims)
	tests := []struct {
		name    string
		pod     *corev1.Pod
		guarded bool
	}{
		{"by its own claim", withOwner(fixtures.PodWithClaims("data"), "shop", "p", nil), true},
		{"by another claim in another namespace", withOwner(fixtures.PodWithClaims("copy"), "lab", "p", nil), true},
		{"a claim of that name in another namespace", withOwner(fixtures.PodWithClaims("data"), "lab", "p", nil), false},
		{"another volume", withOwner(fixtures.PodWithClaims("else"), "shop", "p", nil), false},
		{"the same handle of another driver", withOwner(fixtures.PodWithClaims("same-handle"), "lab", "p", nil), false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := guards.OfPod(test.pod); (len(got) == 1) != test.guarded {
				t.Errorf("guarded by %d apps", len(got))
			}
		})
	}
	if got := claims.PersistentVolumes("shop/data"); !slices.Equal(got, []string{"pv-1", "pv-2"}) {
		t.Errorf("volumes %v", got)
	}
}
