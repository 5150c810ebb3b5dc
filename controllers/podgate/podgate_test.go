// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	clocktesting "k8s.io/utils/clock/testing"
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/podgate"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
)

// testNamespace is a namespace with a guarded workload, and a fake API and clock.
type testNamespace struct {
	t     *testing.T
	api   client.WithWatch
	clock *clocktesting.FakeClock
}

// newTestNamespace returns a namespace with this list of guarded claims, and two ready Nodes.
func newTestNamespace(t *testing.T, claims string, objects ...client.Object) *testNamespace {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	objects = append(objects, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop", Annotations: map[string]string{v1alpha1.AnnotationClaims: claims}}}, readyNode("node-1"), readyNode("node-2"))
	api := fakeapi.WithIndexes(fakeapi.NewClientBuilder(scheme).WithStatusSubresource(&corev1.Pod{}).WithObjects(objects...)).Build()
	return &testNamespace{t: t, api: api, clock: clocktesting.NewFakeClock(time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC))}
}

func readyNode(name string) *corev1.Node {
	return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{corev1.LabelHostname: name}},
		Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}}}
}

// newReconciler returns the reconciler of one leader. The hooks change what its client reads and writes.
func (s *testNamespace) newReconciler(hooks interceptor.Funcs) *podgate.Reconciler {
	return &podgate.Reconciler{Client: interceptor.NewClient(s.api, hooks), Live: s.api, Clock: monotonic.NewClock(s.clock)}
}

func (s *testNamespace) reconcile(r *podgate.Reconciler) time.Duration {
	s.t.Helper()
	result, err := r.Reconcile(s.t.Context(), ctrl.Request{NamespacedName: types.NamespacedName{Name: "shop"}})
	if err != nil {
		s.t.Fatal(err)
	}
	return result.RequeueAfter
}

func (s *testNamespace) create(objects ...client.Object) {
	s.t.Helper()
	for _, o := range objects {
		if err := s.api.Create(s.t.Context(), o); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s *testNamespace) pod(name string) *corev1.Pod {
	s.t.Helper()
	p := &corev1.Pod{}
	if err := s.api.Get(s.t.Context(), types.NamespacedName{Namespace: "shop", Name: name}, p); err != nil {
		s.t.Fatal(err)
	}
	return p
}

func (s *testNamespace) annotation(key string) string {
	s.t.Helper()
	ns := &corev1.Namespace{}
	if err := s.api.Get(s.t.Context(), types.NamespacedName{Name: "shop"}, ns); err != nil {
		s.t.Fatal(err)
	}
	return ns.Annotations[key]
}

// listClaims writes the list of guarded claims, as the controller of the apps does.
func (s *testNamespace) listClaims(list string) {
	s.t.Helper()
	ns := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop"}}
	s.change(ns, func() { ns.Annotations[v1alpha1.AnnotationClaims] = list })
}

// change updates the current version of an object, and its status if it is a pod or a Node.
func (s *testNamespace) change(o client.Object, do func()) {
	s.t.Helper()
	if err := s.api.Get(s.t.Context(), client.ObjectKeyFromObject(o), o); err != nil {
		s.t.Fatal(err)
	}
	do()
	status := o.DeepCopyObject().(client.Object)
	err := s.api.Update(s.t.Context(), o)
	status.SetResourceVersion(o.GetResourceVersion())
	if err := errors.Join(err, client.IgnoreNotFound(s.api.Status().Update(s.t.Context(), status))); err != nil {
		s.t.Fatal(err)
	}
}

// Lists of the StatefulSet's claims: while db-0 may start without waiting, and while it may not.
const (
	openList   = "app=data-db-*@db-*"
	closedList = openList + ",app=data-db-0"
)

// expectWaiting fails unless the pod has the gate and its condition contains the words.
func (s *testNamespace) expectWaiting(name, words string) {
	s.t.Helper()
	p := s.pod(name)
	if !placement.Gated(p) {
		s.t.Fatalf("%s was admitted", name)
	}
	for _, c := range p.Status.Conditions {
		if c.Type == v1alpha1.ConditionLetIn && c.Status == corev1.ConditionFalse && strings.Contains(c.Message, words) {
			return
		}
	}
	s.t.Errorf("the condition of %s does not contain %q: %v", name, words, p.Status.Conditions)
}

// expectAdmitted fails unless the pod was admitted and bound to the host.
func (s *testNamespace) expectAdmitted(name, host string) {
	s.t.Helper()
	p := s.pod(name)
	if placement.Gated(p) || p.Spec.NodeSelector[corev1.LabelHostname] != host {
		s.t.Fatalf("%s: gates %v, nodeSelector %v, conditions %v; want it admitted on host %q", name, p.Spec.SchedulingGates, p.Spec.NodeSelector, p.Status.Conditions, host)
	}
}

func podOnClaim(name, claim string, owner client.Object) *corev1.Pod {
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, UID: types.UID("uid-" + name), Labels: map[string]string{v1alpha1.LabelApp: "app"}},
		Spec: corev1.PodSpec{Volumes: []corev1.Volume{{Name: "v", VolumeSource: corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}}}}}
	switch o := owner.(type) {
	case *appsv1.ReplicaSet:
		p.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(o, appsv1.SchemeGroupVersion.WithKind("ReplicaSet"))}
	case *appsv1.StatefulSet:
		p.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(o, appsv1.SchemeGroupVersion.WithKind("StatefulSet"))}
	}
	return p
}

func withGate(p *corev1.Pod) *corev1.Pod {
	p.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: "example.com/theirs"}, {Name: v1alpha1.GateNewcomer}}
	return p
}

func runningOn(node string, p *corev1.Pod) *corev1.Pod {
	p.Spec.NodeName, p.Status.Phase = node, corev1.PodRunning
	return p
}

// createTerminating creates a pod and deletes it. A finalizer keeps the object, as the kubelet would.
func (s *testNamespace) createTerminating(p *corev1.Pod) {
	s.t.Helper()
	p.Finalizers = []string{"example.com/stays"}
	s.create(p)
	if err := s.api.Delete(s.t.Context(), p); err != nil {
		s.t.Fatal(err)
	}
}

func guardedApp(kind string) *v1alpha1.GuardedStatefulApp {
	return &v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "app", Finalizers: []string{v1alpha1.FinalizerApp}},
		Spec: v1alpha1.GuardedStatefulAppSpec{WorkloadRef: &v1alpha1.WorkloadReference{APIVersion: "apps/v1", Kind: kind, Name: "db"}}}
}

var replicaSet = &appsv1.ReplicaSet{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-5c", UID: "set",
	OwnerReferences: []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "Deployment", Name: "db", UID: "deployment", Controller: ptr.To(true)}}}}

// newDeploymentNamespace returns a namespace with a guarded Deployment that uses claim data.
func newDeploymentNamespace(t *testing.T, objects ...client.Object) *testNamespace {
	t.Helper()
	return newTestNamespace(t, "app=data", append(objects, guardedApp("Deployment"), replicaSet.DeepCopy(), claim("shop", "data", "pv-1"), volume("pv-1"),
		&appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db", UID: "deployment"},
			Spec: appsv1.DeploymentSpec{Template: corev1.PodTemplateSpec{Spec: podOnClaim("", "data", nil).Spec}}})...)
}

// newStatefulSetNamespace returns a namespace with a guarded StatefulSet, whose pod db-0 runs on node-1.
func newStatefulSetNamespace(t *testing.T) (*testNamespace, *appsv1.StatefulSet) {
	t.Helper()
	set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db", UID: "set"}, Spec: appsv1.StatefulSetSpec{
		VolumeClaimTemplates: []corev1.PersistentVolumeClaim{{ObjectMeta: metav1.ObjectMeta{Name: "data"}}}}}
	return newTestNamespace(t, openList, guardedApp("StatefulSet"), set, claim("shop", "data-db-0", "pv-1"), volume("pv-1"), runningOn("node-1", podOnClaim("db-0", "data-db-0", set))), set
}

func claim(namespace, name, volume string, modes ...corev1.PersistentVolumeAccessMode) *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}, Spec: corev1.PersistentVolumeClaimSpec{VolumeName: volume, AccessModes: modes}}
}

func volume(name string) *corev1.PersistentVolume {
	return &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.PersistentVolumeSpec{PersistentVolumeSource: corev1.PersistentVolumeSource{
		CSI: &corev1.CSIPersistentVolumeSource{Driver: "csi.example.com", VolumeHandle: "h-1"}}}}
}

func TestGateAdmitsPodOfUnusedClaim(t *testing.T) {
	s := newDeploymentNamespace(t, withGate(podOnClaim("db-5c-x", "data", replicaSet)))
	r := s.newReconciler(interceptor.Funcs{})
	s.reconcile(r)
	s.expectAdmitted("db-5c-x", "")
	if gates := s.pod("db-5c-x").Spec.SchedulingGates; len(gates) != 1 || gates[0].Name != "example.com/theirs" {
		t.Errorf("gates %v: Holdfast must remove only its own gate", gates)
	}
	if got := s.annotation(v1alpha1.AnnotationAdmitted); got != "data=uid-db-5c-x" {
		t.Errorf("admitted %q", got)
	}
	s.reconcile(r)
	if got := s.annotation(v1alpha1.AnnotationAdmitted); got != "" {
		t.Errorf("admissions %q: the pod no longer has the gate, so its entry must be removed", got)
	}
}

// laggingCache hides one pod and all marks on waiting pods, until a pod has been read the given number of times.
func laggingCache(hidden string, asked int) interceptor.Funcs {
	return interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			err := c.Get(ctx, key, o, opts...)
			if p, ok := o.(*corev1.Pod); ok {
				if asked--; asked >= 0 {
					delete(p.Annotations, v1alpha1.AnnotationAsked)
				}
			}
			return err
		},
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			err := c.List(ctx, list, opts...)
			if pods, ok := list.(*corev1.PodList); ok && asked > 0 {
				pods.Items = slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool { return p.Name == hidden })
			}
			return err
		},
	}
}

func TestGateHoldsReplacementWhenCacheLags(t *testing.T) {
	s := newDeploymentNamespace(t, withGate(podOnClaim("db-5c-new", "data", replicaSet)))
	s.createTerminating(runningOn("node-1", podOnClaim("db-5c-old", "data", replicaSet)))
	r := s.newReconciler(laggingCache("db-5c-old", 5))
	if next := s.reconcile(r); next == 0 {
		t.Error("the namespace is not requeued")
	}
	s.expectWaiting("db-5c-new", "shop/db-5c-old on claim data: it is terminating")
	old := s.pod("db-5c-old")
	old.Finalizers = nil
	if err := s.api.Update(t.Context(), old); err != nil {
		t.Fatal(err)
	}
	s.reconcile(r)
	s.expectAdmitted("db-5c-new", "")
	if mark := s.pod("db-5c-new").Annotations[v1alpha1.AnnotationAsked]; mark != "" {
		t.Errorf("the admitted pod still has the annotation %s", mark)
	}
}

func TestGateAdmitsNobodyFromStuckCache(t *testing.T) {
	s := newDeploymentNamespace(t, withGate(podOnClaim("db-5c-new", "data", replicaSet)))
	s.createTerminating(runningOn("node-1", podOnClaim("db-5c-old", "data", replicaSet)))
	r := s.newReconciler(laggingCache("db-5c-old", 1<<30))
	if _, err := r.Reconcile(t.Context(), ctrl.Request{NamespacedName: types.NamespacedName{Name: "shop"}}); err == nil || !strings.Contains(err.Error(), "lags") {
		t.Errorf("got %v", err)
	}
	if !placement.Gated(s.pod("db-5c-new")) {
		t.Error("the pod was admitted")
	}
}

func TestGateBindsReadingReplicaToFirstHost(t *testing.T) {
	s := newDeploymentNamespace(t, withGate(mounting(podOnClaim("db-5c-x", "data", replicaSet), true)), withGate(mounting(podOnClaim("db-5c-y", "data", replicaSet), true)))
	r := s.newReconciler(interceptor.Funcs{})
	s.reconcile(r)
	s.expectAdmitted("db-5c-x", "")
	s.expectWaiting("db-5c-y", "goes first")
	s.reconcile(r)
	s.expectWaiting("db-5c-y", "on no node yet")
	first := s.pod("db-5c-x")
	first.Spec.NodeName = "node-2"
	if err := s.api.Update(t.Context(), first); err != nil {
		t.Fatal(err)
	}
	s.reconcile(r)
	s.expectAdmitted("db-5c-y", "node-2")
	const why = "admitted on node node-2, beside the pods that use its volumes"
	if got := s.pod("db-5c-y").Status.Conditions; !slices.ContainsFunc(got, func(c corev1.PodCondition) bool { return c.Message == why }) {
		t.Errorf("no condition says %q: %v", why, got)
	}
}

// concurrentWrites changes a pod just before its condition is patched, the given number of times.
func (s *testNamespace) concurrentWrites(often int) interceptor.Funcs {
	var made atomic.Int32 // the gate patches several pods at a time
	return interceptor.Funcs{SubResourcePatch: func(ctx context.Context, c client.Client, sub string, o client.Object, p client.Patch, opts ...client.SubResourcePatchOption) error {
		if n := int(made.Add(1)); n <= often {
			now := s.pod(o.GetName())
			metav1.SetMetaDataAnnotation(&now.ObjectMeta, "written", strconv.Itoa(n))
			if err := s.api.Update(ctx, now); err != nil {
				return err
			}
		}
		return c.SubResource(sub).Patch(ctx, o, p, opts...)
	}}
}

func TestGateConditionSurvivesConflicts(t *testing.T) {
	s := newDeploymentNamespace(t, podOnClaim("db-5c-x", "data", replicaSet), withGate(podOnClaim("db-5c-y", "data", replicaSet)))
	r := s.newReconciler(s.concurrentWrites(1))
	s.reconcile(r)
	s.expectWaiting("db-5c-y", "on no node yet")

	s.create(withGate(podOnClaim("db-5c-z", "data", replicaSet)))
	r = s.newReconciler(s.concurrentWrites(100))
	s.reconcile(r)
	if c := s.pod("db-5c-z").Status.Conditions; len(c) != 0 {
		t.Fatalf("a patch that conflicts has set the conditions %v", c)
	}
	r.Client = s.api
	s.reconcile(r)
	s.expectWaiting("db-5c-z", "on no node yet")
}

func TestGateDelaysOtherWorkload(t *testing.T) {
	s, _ := newStatefulSetNamespace(t)
	s.create(withGate(podOnClaim("backup", "data-db-0", nil)))
	r := s.newReconciler(interceptor.Funcs{})
	s.reconcile(r)
	s.clock.Step(time.Minute)
	s.reconcile(r)
	s.expectWaiting("backup", "when every API server knows")
	if claims, admitted := s.annotation(v1alpha1.AnnotationClaims), s.annotation(v1alpha1.AnnotationAdmitted); claims != openList || admitted != "data-db-0=uid-backup" {
		t.Errorf("claims %q, admitted %q: the gate writes only the admission", claims, admitted)
	}
	s.listClaims(closedList)
	s.reconcile(r)
	s.clock.Step(2 * time.Second)
	s.reconcile(r)
	s.expectWaiting("backup", "when every API server knows")
	next := s.newReconciler(interceptor.Funcs{}) // a new leader does not know how long the claim has been listed so
	s.reconcile(next)
	s.clock.Step(2 * time.Second)
	s.reconcile(next)
	s.expectWaiting("backup", "when every API server knows")
	s.reconcile(r)
	s.expectAdmitted("backup", "node-1")
}

func TestGateRestartsDelayWhenClaimListChanges(t *testing.T) {
	s, _ := newStatefulSetNamespace(t)
	s.listClaims(closedList)
	s.create(withGate(podOnClaim("backup", "data-db-0", nil)))
	r := s.newReconciler(interceptor.Funcs{})
	s.reconcile(r)
	s.listClaims(openList)
	s.clock.Step(time.Minute)
	s.reconcile(r)
	s.listClaims(closedList)
	s.reconcile(r)
	s.expectWaiting("backup", "when every API server knows")
}

// TestGateDecidesAfterDelay: the delay ends while a reconcile reads, which may miss a pod that started just before the end.
func TestGateDecidesAfterDelay(t *testing.T) {
	s, _ := newStatefulSetNamespace(t)
	s.listClaims(closedList)
	s.create(withGate(podOnClaim("backup", "data-db-0", nil)))
	r := s.newReconciler(interceptor.Funcs{})
	s.reconcile(r)
	reads := 0
	r.Live = interceptor.NewClient(s.api, interceptor.Funcs{List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
		if reads++; reads == 1 { // of the incidents, after the last read of the pods
			s.clock.Step(time.Minute)
		}
		return c.List(ctx, list, opts...)
	}})
	s.reconcile(r)
	s.expectWaiting("backup", "when every API server knows")
	s.reconcile(r)
	s.expectAdmitted("backup", "node-1")
}

func TestGateWithdrawsAdmissionWhenOtherPodTerminates(t *testing.T) {
	s, _ := newStatefulSetNamespace(t)
	s.create(withGate(podOnClaim("backup", "data-db-0", nil)))
	r := s.newReconciler(interceptor.Funcs{})
	s.reconcile(r)
	old := s.pod("db-0")
	old.Finalizers = []string{"example.com/stays"}
	if err := errors.Join(s.api.Update(t.Context(), old), s.api.Delete(t.Context(), old)); err != nil {
		t.Fatal(err)
	}
	s.clock.Step(time.Minute)
	s.reconcile(r)
	s.expectWaiting("backup", "terminating")
	if got := s.annotation(v1alpha1.AnnotationAdmitted); got != "" {
		t.Errorf("admissions %q: the workload's own pod would wait for this pod", got)
	}
}

func TestGateFindsVolumeUnderOtherClaim(t *testing.T) {
	s := newDeploymentNamespace(t, withGate(podOnClaim("db-5c-x", "data", replicaSet)), claim("lab", "copy", "pv-2"), volume("pv-2"))
	other := runningOn("node-1", podOnClaim("copier", "copy", nil))
	other.Namespace = "lab"
	s.createTerminating(other)
	s.reconcile(s.newReconciler(interceptor.Funcs{}))
	s.expectWaiting("db-5c-x", "lab/copier on claim data: it is terminating")
}

func TestGateAdmitsOnePodWithTwoLeaders(t *testing.T) {
	reader := func() *corev1.Pod { return withGate(podOnClaim("reader", "data", nil)) }
	second := func(s *testNamespace) { s.create(withGate(podOnClaim("db-5c-x", "data", replicaSet))) }
	tests := []struct {
		name string
		// at is the type of object that the first leader is about to write when the second one reconciles.
		at string
	}{
		{"after the first has listed pods", "*v1.Namespace"},
		{"after the first has recorded an admission", "*v1.Pod"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := newDeploymentNamespace(t, reader())
			// It sets no conditions, so that only the Namespace and admitted pods change.
			other, met := s.newReconciler(interceptor.Funcs{SubResourcePatch: func(context.Context, client.Client, string, client.Object, client.Patch, ...client.SubResourcePatchOption) error {
				return errors.New("not now")
			}}), false
			first := s.newReconciler(interceptor.Funcs{Patch: func(ctx context.Context, c client.WithWatch, o client.Object, p client.Patch, opts ...client.PatchOption) error {
				pod, isPod := o.(*corev1.Pod)
				if isPod && placement.Gated(pod) {
					return c.Patch(ctx, o, p, opts...) // the mark for the cache
				}
				if !met && (test.at == "*v1.Pod") == isPod {
					met = true
					second(s)
					s.reconcile(other)
				}
				return c.Patch(ctx, o, p, opts...)
			}})
			s.reconcile(first)
			s.reconcile(first)
			s.reconcile(other)
			if !met {
				t.Fatal("the second leader was never run")
			}
			if one, two := placement.Gated(s.pod("reader")), placement.Gated(s.pod("db-5c-x")); one == two {
				t.Errorf("gated: the other workload's pod %v, the workload's own %v; want exactly one", one, two)
			}
		})
	}
}

func TestGateSharedClaimNeedsSeveralReplicas(t *testing.T) {
	for name, replicas := range map[string]int32{"one": 1, "two": 2} {
		t.Run(name, func(t *testing.T) {
			s := newDeploymentNamespace(t, withGate(podOnClaim("db-5c-new", "data", replicaSet)))
			s.createTerminating(runningOn("node-1", podOnClaim("db-5c-old", "data", replicaSet)))
			d := &appsv1.Deployment{}
			if err := s.api.Get(t.Context(), types.NamespacedName{Namespace: "shop", Name: "db"}, d); err != nil {
				t.Fatal(err)
			}
			d.Spec.Replicas = &replicas
			many := claim("shop", "data", "pv-1", corev1.ReadWriteMany)
			if err := errors.Join(s.api.Update(t.Context(), d), s.api.Update(t.Context(), many)); err != nil {
				t.Fatal(err)
			}
			s.reconcile(s.newReconciler(interceptor.Funcs{}))
			if replicas == 2 {
				s.expectAdmitted("db-5c-new", "")
				return
			}
			s.expectWaiting("db-5c-new", "terminating")
		})
	}
}

func TestGateAdmitsUnguardedPod(t *testing.T) {
	s := newTestNamespace(t, "", withGate(podOnClaim("alone", "data", nil)), runningOn("node-1", podOnClaim("other", "data", nil)))
	s.reconcile(s.newReconciler(interceptor.Funcs{}))
	s.expectAdmitted("alone", "")
}

// TestGateStaysOnCanary checks that the pods that test the admission policies keep the gate.
func TestGateStaysOnCanary(t *testing.T) {
	canary := withGate(podOnClaim("holdfast-canary-guarded", "data", nil))
	canary.Spec.SchedulingGates = append(canary.Spec.SchedulingGates, corev1.PodSchedulingGate{Name: "canary.holdfast.dev/never-starts"})
	s := newTestNamespace(t, "", canary)
	s.reconcile(s.newReconciler(interceptor.Funcs{}))
	if !placement.Gated(s.pod(canary.Name)) {
		t.Error("the canary lost its gate")
	}
}

func TestGateHoldsPodOfHostWithIncident(t *testing.T) {
	s := newDeploymentNamespace(t, withGate(podOnClaim("db-5c-y", "data", replicaSet)), runningOn("node-1", podOnClaim("db-5c-x", "data", replicaSet)),
		&v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "node-1-ab-1"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "node-1"}})
	s.reconcile(s.newReconciler(interceptor.Funcs{}))
	s.expectWaiting("db-5c-y", "open incident node-1-ab-1")
}
