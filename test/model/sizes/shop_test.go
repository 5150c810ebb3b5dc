// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package sizes

import (
	"fmt"
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	clocktesting "k8s.io/utils/clock/testing"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// shop is a namespace with apps, on nodes that can be fenced.
type shop struct {
	*cluster
	t           *testing.T
	objects     []client.Object
	apps        []string
	nodes, pods int
	reconciler  *guardedstatefulapp.Reconciler
}

func newShop(t *testing.T, nodes int) *shop {
	profile := bmcProfile(nodes)
	s := &shop{t: t, nodes: nodes, objects: []client.Object{&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop"}}, profile,
		&v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName},
			Spec: v1alpha1.GuardConfigSpec{FenceBudget: v1alpha1.FenceBudget{Count: 2, WindowSeconds: 3600}}}}}
	for n := range nodes {
		s.objects = append(s.objects, newNode(n))
		profile.Status.Readiness = append(profile.Status.Readiness, v1alpha1.HostReadiness{NodeName: nodeName(n), Method: "redfish", Ready: "True"})
	}
	return s
}

// shape says who owns the pods of a workload, and how its app names them.
type shape string

const (
	statefulSet    shape = "a StatefulSet"
	operator       shape = "an operator's pods"
	operatorsSet   shape = "an operator's StatefulSet"
	selectedByApps shape = "a podSelector"
)

// workload has the objects of one app. set is nil if an operator owns the pods.
type workload struct {
	app  *v1alpha1.GuardedStatefulApp
	set  *appsv1.StatefulSet
	pods []*corev1.Pod
}

func (s *shop) add(name string, of shape, replicas, claims int) (w workload) {
	named, runs := metav1.ObjectMeta{Namespace: "shop", Name: name, UID: types.UID(name)}, map[string]string{"runs": name}
	owner := metav1.OwnerReference{APIVersion: "postgresql.cnpg.io/v1", Kind: "Cluster", Name: name, UID: "cluster-" + named.UID, Controller: new(true)}
	w.app = &v1alpha1.GuardedStatefulApp{ObjectMeta: named}
	w.app.CreationTimestamp = metav1.Unix(int64(len(s.apps)+1), 0)
	w.app.Spec.WorkloadRef = &v1alpha1.WorkloadReference{APIVersion: owner.APIVersion, Kind: owner.Kind, Name: name}
	spec := corev1.PodSpec{Containers: []corev1.Container{{Name: "db", Ports: []corev1.ContainerPort{{Name: "sql", ContainerPort: 5432}}}}}
	if of != operator {
		w.set = &appsv1.StatefulSet{ObjectMeta: named, Spec: appsv1.StatefulSetSpec{Replicas: new(int32(replicas)),
			Selector: &metav1.LabelSelector{MatchLabels: runs}, Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: runs}, Spec: spec}}}
		for c := range claims {
			w.set.Spec.VolumeClaimTemplates = append(w.set.Spec.VolumeClaimTemplates, corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("data", c)}})
		}
		if of == operatorsSet {
			w.set.OwnerReferences = []metav1.OwnerReference{owner}
		}
		owner = *metav1.NewControllerRef(w.set, appsv1.SchemeGroupVersion.WithKind("StatefulSet"))
		s.objects = append(s.objects, w.set)
	}
	switch of {
	case statefulSet:
		w.app.Spec.WorkloadRef = &v1alpha1.WorkloadReference{Kind: "StatefulSet", Name: name}
	case selectedByApps:
		w.app.Spec.WorkloadRef, w.app.Spec.PodSelector = nil, &metav1.LabelSelector{MatchLabels: runs}
	case operator, operatorsSet:
	}
	for r := range replicas {
		w.pods = append(w.pods, s.addPod(fmt.Sprint(name, "-", r), owner, *spec.DeepCopy(), claims))
	}
	s.objects, s.apps = append(s.objects, w.app), append(s.apps, name)
	return w
}

func (s *shop) addPod(name string, owner metav1.OwnerReference, spec corev1.PodSpec, claims int) *corev1.Pod {
	s.pods++
	p := &corev1.Pod{Spec: spec, Status: corev1.PodStatus{Phase: corev1.PodRunning}, ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name,
		UID: types.UID(uuid(s.pods)), Labels: map[string]string{"runs": owner.Name}, OwnerReferences: []metav1.OwnerReference{owner}}}
	p.Spec.NodeName = nodeName(s.pods % (s.nodes - 2))
	for c := range claims {
		claim := fmt.Sprint("data", c, "-", name)
		p.Spec.Volumes = append(p.Spec.Volumes, corev1.Volume{Name: fmt.Sprint("data", c),
			VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}})
		s.objects = append(s.objects,
			&corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: claim},
				Spec: corev1.PersistentVolumeClaimSpec{VolumeName: claim, AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}}},
			&corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: claim}, Spec: corev1.PersistentVolumeSpec{
				PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: "csi.example.com", VolumeHandle: claim}}}})
	}
	s.objects = append(s.objects, p)
	return p
}

// start creates the objects, and reconciles all apps once. Nothing is probed.
func (s *shop) start() {
	s.cluster = newCluster(s.t, s.objects...)
	clock := monotonic.NewClock(clocktesting.NewFakeClock(time.Unix(1e9, 0)))
	s.reconciler = &guardedstatefulapp.Reconciler{Client: s.cluster, Live: s.api, Clock: clock, Prober: observation.NewProber(clock, func(string) {}), Self: "manager"}
	s.reconcile()
}

func (s *shop) reconcile() {
	s.t.Helper()
	for _, name := range s.apps {
		_, err := s.reconciler.Reconcile(s.t.Context(), ctrl.Request{NamespacedName: types.NamespacedName{Namespace: "shop", Name: name}})
		must(s.t, err)
	}
}

// atRest starts the shop, and returns the bytes that a further reconcile of all apps allocates.
func (s *shop) atRest() int {
	s.t.Helper()
	s.start()
	s.reconcile()
	clear(s.read)
	clear(s.api.read)
	return allocated(s.reconcile)
}

// stored returns an app as the API server has it.
func (s *shop) stored(name string) *v1alpha1.GuardedStatefulApp {
	s.t.Helper()
	g := &v1alpha1.GuardedStatefulApp{}
	must(s.t, s.api.Get(s.t.Context(), types.NamespacedName{Namespace: "shop", Name: name}, g))
	return g
}

func (s *shop) accepted(name string) metav1.Condition {
	s.t.Helper()
	return *meta.FindStatusCondition(s.stored(name).Status.Conditions, v1alpha1.ConditionAccepted)
}

// expectGuarded checks that an app is accepted, and that these pods have its label.
func (s *shop) expectGuarded(app string, pods ...*corev1.Pod) {
	s.t.Helper()
	if c := s.accepted(app); c.Status != metav1.ConditionTrue || !slices.Contains(s.stored(app).Finalizers, v1alpha1.FinalizerApp) {
		s.t.Fatalf("app %s does not guard: %+v", app, c)
	}
	for _, p := range pods {
		var now corev1.Pod
		if must(s.t, s.api.Get(s.t.Context(), client.ObjectKeyFromObject(p), &now)); now.Labels[v1alpha1.LabelApp] != app {
			s.t.Errorf("pod %s has the labels %v", p.Name, now.Labels)
		}
	}
}
