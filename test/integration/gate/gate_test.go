// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

// Package gate runs the controllers of apps and of waiting pods against an API server with the admission policies in
// force and the identity from config/rbac. The tests do the work of the workload controllers, the scheduler and the
// kubelets.
package gate

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	"k8s.io/utils/clock"
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	options "sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/event"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp"
	"github.com/holdfast-dev/holdfast/controllers/podgate"
	"github.com/holdfast-dev/holdfast/controllers/sweep"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexers"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

var cluster *envtest.Cluster

func TestMain(m *testing.M) { os.Exit(envtest.Main(m, &cluster)) }

// timeout bounds every wait for Holdfast.
const timeout = time.Minute

// testNamespace is a namespace of a test.
type testNamespace struct {
	t    *testing.T
	name string
	// stopHoldfast stops its controllers, and waits for that.
	stopHoldfast func()
}

// testNamespaces counts the namespaces, so that repeated runs of a test use different names.
var testNamespaces int

// newTestNamespace creates a namespace in a cluster with two healthy hosts, and starts Holdfast.
func newTestNamespace(t *testing.T) *testNamespace {
	t.Helper()
	testNamespaces++
	s := &testNamespace{t: t, name: fmt.Sprintf("shop-%d", testNamespaces)}
	ready := corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}}
	for _, n := range []string{"one", "two"} {
		n = s.node(n)
		s.create(&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: n, Labels: map[string]string{corev1.LabelHostname: hostnameLabel(n)}}})
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: n}}
		s.change(node, func() { node.Spec.Taints = nil })
		node.Status = ready
		s.must(cluster.Client.Status().Update(t.Context(), node))
	}
	s.create(&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: s.name}})
	s.startHoldfast()
	return s
}

// node returns the name of the Node of host one or two. hostnameLabel returns the value of its hostname label.
func (s *testNamespace) node(n string) string { return s.name + "-" + n }

func hostnameLabel(node string) string { return "host-" + node }

// startHoldfast starts Holdfast's controllers, which run until the end of the test.
func (s *testNamespace) startHoldfast() {
	s.t.Helper()
	if _, err := cluster.Apply(s.t.Context(), "manager", "rbac"); err != nil {
		s.t.Fatal(err)
	}
	config := rest.CopyConfig(cluster.Config)
	config.Impersonate = rest.ImpersonationConfig{UserName: admission.Identity{}.Username(), Groups: []string{"system:serviceaccounts", "system:serviceaccounts:" + admission.DefaultNamespace}}
	mgr, err := ctrl.NewManager(config, ctrl.Options{Scheme: envtest.Scheme(), Metrics: metricsserver.Options{BindAddress: "0"}, Controller: options.Controller{SkipNameValidation: ptr.To(true)}})
	s.must(err)
	ctx, end := context.WithCancel(context.Background())
	s.must(indexers.Register(ctx, mgr.GetFieldIndexer()))
	watch := monotonic.NewClock(clock.RealClock{})
	apps := &guardedstatefulapp.Reconciler{Client: mgr.GetClient(), Live: mgr.GetAPIReader(), Clock: watch, Prober: observation.NewProber(watch, func(string) {}), Self: "test"}
	s.must(apps.SetupWithManager(mgr, make(chan event.GenericEvent)))
	s.must(sweep.Sweeper{Client: mgr.GetClient(), Live: mgr.GetAPIReader()}.SetupWithManager(mgr))
	gate := &podgate.Reconciler{Client: mgr.GetClient(), Live: mgr.GetAPIReader(), Events: mgr.GetEventRecorder("holdfast"), Clock: watch}
	s.must(gate.SetupWithManager(mgr))
	direct, err := client.New(config, client.Options{Scheme: envtest.Scheme()})
	s.must(err)
	s.must(cluster.InstallPolicies(ctx, direct))
	over := make(chan error, 1)
	go func() { over <- mgr.Start(ctx) }()
	s.stopHoldfast = sync.OnceFunc(func() {
		end()
		if err := <-over; err != nil {
			s.t.Errorf("Holdfast ended: %v", err)
		}
	})
	s.t.Cleanup(s.stopHoldfast)
}

func (s *testNamespace) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *testNamespace) create(objects ...client.Object) {
	s.t.Helper()
	for _, o := range objects {
		if err := createOrRetry(s.t.Context(), o); err != nil {
			s.t.Fatalf("%T %s: %v", o, o.GetName(), err)
		}
	}
}

// createOrRetry creates an object. Like a workload controller, it tries again if the list of claims changed during the request.
func createOrRetry(ctx context.Context, o client.Object, opts ...client.CreateOption) error {
	err := cluster.Client.Create(ctx, o, opts...)
	if apierrors.IsForbidden(err) && strings.Contains(err.Error(), "Try again first") {
		return cluster.Client.Create(ctx, o, opts...)
	}
	return err
}

// change updates the current version of an object.
func (s *testNamespace) change(o client.Object, do func()) {
	s.t.Helper()
	s.await("a change of "+o.GetName(), func(ctx context.Context) (bool, error) {
		if err := cluster.Client.Get(ctx, client.ObjectKeyFromObject(o), o); err != nil {
			return false, err
		}
		do()
		err := cluster.Client.Update(ctx, o)
		if apierrors.IsConflict(err) {
			return false, nil
		}
		return true, err
	})
}

func (s *testNamespace) await(what string, is func(ctx context.Context) (bool, error)) {
	s.t.Helper()
	if err := wait.PollUntilContextTimeout(s.t.Context(), 100*time.Millisecond, timeout, true, is); err != nil {
		s.t.Fatalf("waiting for %s: %v", what, err)
	}
}

// podSpec returns the spec of a pod that uses the claims.
func podSpec(claims ...string) corev1.PodSpec {
	spec := corev1.PodSpec{Containers: []corev1.Container{{Name: "db", Image: "db", Ports: []corev1.ContainerPort{{ContainerPort: 5432}}}}}
	for _, c := range claims {
		spec.Volumes = append(spec.Volumes, corev1.Volume{Name: c, VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: c}}})
	}
	return spec
}

func (s *testNamespace) claim(name string) *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: s.name, Name: name}, Spec: corev1.PersistentVolumeClaimSpec{
		AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}, StorageClassName: ptr.To(""),
		Resources: corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}}}}
}

func (s *testNamespace) app(kind string) *v1alpha1.GuardedStatefulApp {
	return &v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: s.name, Name: "app"}, Spec: v1alpha1.GuardedStatefulAppSpec{
		WorkloadRef: &v1alpha1.WorkloadReference{APIVersion: "apps/v1", Kind: kind, Name: "db"},
		Health:      v1alpha1.Health{Probes: []v1alpha1.Probe{{Name: "sql", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromInt32(5432)}}}}}}
}

var labels = map[string]string{"app": "db"}

// createDeployment creates a guarded Deployment that uses the claim data, and its ReplicaSet.
func (s *testNamespace) createDeployment() *appsv1.ReplicaSet {
	s.t.Helper()
	template := corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: podSpec("data")}
	d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: s.name, Name: "db"}, Spec: appsv1.DeploymentSpec{
		Selector: &metav1.LabelSelector{MatchLabels: labels}, Template: template, Strategy: appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType}}}
	s.create(s.claim("data"), d)
	set := &appsv1.ReplicaSet{ObjectMeta: metav1.ObjectMeta{Namespace: s.name, Name: "db-5c", OwnerReferences: []metav1.OwnerReference{
		*metav1.NewControllerRef(d, appsv1.SchemeGroupVersion.WithKind("Deployment"))}},
		Spec: appsv1.ReplicaSetSpec{Selector: d.Spec.Selector, Template: template}}
	s.create(set, s.app("Deployment"))
	s.awaitGuarded("app=data", "data")
	return set
}

// awaitGuarded waits until the list of guarded claims is as expected and the policies add the gate to new pods.
func (s *testNamespace) awaitGuarded(list, claim string) {
	s.t.Helper()
	s.awaitClaimList(list)
	s.awaitGate(s.pod("probe", nil, claim), true)
}

// awaitGate waits until the API server gives a new pod the gate, or does not.
func (s *testNamespace) awaitGate(p *corev1.Pod, gated bool) {
	s.t.Helper()
	s.await("the API server to read the list of claims", func(ctx context.Context) (bool, error) {
		tried := p.DeepCopy()
		err := createOrRetry(ctx, tried, client.DryRunAll)
		return placement.Gated(tried) == gated, err
	})
}

func (s *testNamespace) awaitClaimList(list string) {
	s.t.Helper()
	ns := &corev1.Namespace{}
	s.await("the list of claims to be "+list, func(ctx context.Context) (bool, error) {
		err := cluster.Client.Get(ctx, client.ObjectKey{Name: s.name}, ns)
		return ns.Annotations[v1alpha1.AnnotationClaims] == list, err
	})
}

func (s *testNamespace) pod(name string, owner client.Object, claims ...string) *corev1.Pod {
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: s.name, Name: name}, Spec: podSpec(claims...)}
	switch o := owner.(type) {
	case *appsv1.ReplicaSet:
		p.Labels = labels
		p.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(o, appsv1.SchemeGroupVersion.WithKind("ReplicaSet"))}
	case *appsv1.StatefulSet:
		p.Labels = labels
		p.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(o, appsv1.SchemeGroupVersion.WithKind("StatefulSet"))}
	}
	return p
}

func (s *testNamespace) get(name string) *corev1.Pod {
	s.t.Helper()
	p := &corev1.Pod{}
	s.must(cluster.Client.Get(s.t.Context(), client.ObjectKey{Namespace: s.name, Name: name}, p))
	return p
}

// schedule binds a pod to a host, as the scheduler does.
func (s *testNamespace) schedule(name, node string) {
	s.t.Helper()
	b := &corev1.Binding{Target: corev1.ObjectReference{Kind: "Node", Name: node}}
	s.must(cluster.Client.SubResource("binding").Create(s.t.Context(), s.get(name), b))
}

func (s *testNamespace) kubelet(node string) client.Client {
	s.t.Helper()
	config := rest.CopyConfig(cluster.Config)
	config.Impersonate = rest.ImpersonationConfig{UserName: "system:node:" + node, Groups: []string{"system:nodes", "system:masters"}}
	c, err := client.New(config, client.Options{Scheme: envtest.Scheme()})
	s.must(err)
	return c
}

// finishPod sets the status of a finished pod, as its kubelet does.
func (s *testNamespace) finishPod(name string) {
	s.t.Helper()
	p := s.get(name)
	c := s.kubelet(p.Spec.NodeName)
	s.await("the status of the finished pod", func(ctx context.Context) (bool, error) {
		p = s.get(name)
		p.Status.Phase = corev1.PodSucceeded
		err := c.Status().Update(ctx, p)
		return err == nil, client.IgnoreNotFound(ignoreConflict(err))
	})
}

func ignoreConflict(err error) error {
	if apierrors.IsConflict(err) {
		return nil
	}
	return err
}

// awaitAdmitted waits until the pod may start, and returns the host that its node selector names.
func (s *testNamespace) awaitAdmitted(name string) string {
	s.t.Helper()
	p := &corev1.Pod{}
	s.await(name+" to be admitted", func(ctx context.Context) (bool, error) {
		err := cluster.Client.Get(ctx, client.ObjectKey{Namespace: s.name, Name: name}, p)
		return !placement.Gated(p), err
	})
	return p.Spec.NodeSelector[corev1.LabelHostname]
}

// awaitWaiting waits until the pod's status has the reason for waiting.
func (s *testNamespace) awaitWaiting(name, words string) {
	s.t.Helper()
	p := &corev1.Pod{}
	s.await(fmt.Sprintf("%s to say that it waits %q", name, words), func(ctx context.Context) (bool, error) {
		if err := cluster.Client.Get(ctx, client.ObjectKey{Namespace: s.name, Name: name}, p); err != nil {
			return false, err
		}
		if !placement.Gated(p) {
			return false, fmt.Errorf("the pod was admitted: %v", p.Status.Conditions)
		}
		return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
			return c.Type == v1alpha1.ConditionLetIn && c.Status == corev1.ConditionFalse && strings.Contains(c.Message, words)
		}), nil
	})
}

func TestGateAdmitsBackupOnSameHost(t *testing.T) {
	s := newTestNamespace(t)
	set := s.createDeployment()
	first := s.pod("db-5c-a", set, "data")
	s.create(first)
	if !placement.Gated(first) || first.Labels[v1alpha1.LabelApp] != "app" {
		t.Fatalf("created with gates %v and labels %v", first.Spec.SchedulingGates, first.Labels)
	}
	if host := s.awaitAdmitted("db-5c-a"); host != "" {
		t.Errorf("bound to %s, although no other pod uses the volume", host)
	}
	s.create(s.pod("backup", nil, "data"))
	s.awaitWaiting("backup", "it is on no node yet")
	s.schedule("db-5c-a", s.node("two"))
	if host := s.awaitAdmitted("backup"); host != hostnameLabel(s.node("two")) {
		t.Errorf("the backup may start on %q, and its volume is in use on host two", host)
	}

	by := s.pod("by-hand", nil, "data")
	by.Spec.NodeName = s.node("one")
	s.create(by)
	s.awaitWaiting("by-hand", "it has to run on node")
	s.must(cluster.Client.Delete(t.Context(), by))
	s.schedule("backup", s.node("two"))
	s.finishPod("backup")
	s.must(cluster.Client.Delete(t.Context(), s.get("db-5c-a"))) // its kubelet has not seen the pod yet
	s.create(s.pod("db-5c-b", set, "data"))
	s.awaitWaiting("db-5c-b", s.name+"/db-5c-a on claim data: it is terminating")
	app := s.app("")
	s.await("the app's status to have the reason", func(ctx context.Context) (bool, error) {
		err := cluster.Client.Get(ctx, client.ObjectKeyFromObject(app), app)
		c := meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionPostureClean)
		return c != nil && strings.Contains(c.Message, "pod db-5c-b waits at the gate for pod "+s.name+"/db-5c-a") && len(app.Status.Members) == 2, err
	})
}

func TestGateAdmitsOneOfTwoPods(t *testing.T) {
	s := newTestNamespace(t)
	s.createDeployment()
	s.create(s.pod("x", nil, "data"), s.pod("y", nil, "data"))
	var in, out string
	s.await("one of them to be admitted and the other to wait for it", func(context.Context) (bool, error) {
		x, y := placement.Gated(s.get("x")), placement.Gated(s.get("y"))
		if !x && !y {
			return false, fmt.Errorf("both pods are admitted")
		}
		if in, out = "x", "y"; x {
			in, out = "y", "x"
		}
		return x != y, nil
	})
	s.awaitWaiting(out, "pod "+s.name+"/"+in+" on claim data: it is on no node yet")
}

func TestGateWithStatefulSetPod(t *testing.T) {
	s := newTestNamespace(t)
	set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: s.name, Name: "db"}, Spec: appsv1.StatefulSetSpec{
		Selector: &metav1.LabelSelector{MatchLabels: labels}, Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: podSpec()},
		VolumeClaimTemplates: []corev1.PersistentVolumeClaim{*s.claim("data")}}}
	s.create(s.claim("data-db-0"), set, s.app("StatefulSet"))
	s.awaitGuarded("app=data-db-*@db-*", "data-db-0")
	own := s.pod("db-0", set, "data-db-0")
	s.create(own)
	if placement.Gated(own) || own.Labels[v1alpha1.LabelApp] != "app" {
		t.Fatalf("successor created with gates %v and labels %v", own.Spec.SchedulingGates, own.Labels)
	}
	s.schedule("db-0", s.node("one"))
	s.create(s.pod("backup", nil, "data-db-0"))
	if host := s.awaitAdmitted("backup"); host != hostnameLabel(s.node("one")) {
		t.Errorf("admitted on %q", host)
	}
	s.awaitClaimList("app=data-db-*@db-*,app=data-db-0")
	s.schedule("backup", s.node("one"))
	s.must(s.kubelet(s.node("one")).Delete(t.Context(), s.get("db-0"), client.GracePeriodSeconds(0)))
	again := s.pod("db-0", set, "data-db-0")
	s.awaitGate(again, true)
	s.create(again)
	if !placement.Gated(again) {
		t.Error("the expected pod starts without waiting, although another pod uses its claim")
	}
	if host := s.awaitAdmitted("db-0"); host != hostnameLabel(s.node("one")) {
		t.Errorf("admitted on %q", host)
	}
	s.finishPod("backup")
	s.awaitClaimList("app=data-db-*@db-*")
}

// TestBoundPodIsReplacedAndKeysAreTakenBack: the policies and the manager's rights allow both.
func TestBoundPodIsReplacedAndKeysAreTakenBack(t *testing.T) {
	s := newTestNamespace(t)
	set := s.createDeployment()
	s.create(s.pod("backup", nil, "data"))
	s.awaitAdmitted("backup")
	s.schedule("backup", s.node("one"))
	bound := s.pod("db-5c-a", set, "data")
	s.create(bound)
	s.awaitAdmitted(bound.Name)
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: s.node("one")}}
	s.change(node, func() { node.Spec.Unschedulable = true })
	s.await("the pod that is bound to the cordoned host to be deleted", func(ctx context.Context) (bool, error) {
		err := cluster.Client.Get(ctx, client.ObjectKeyFromObject(bound), bound)
		return apierrors.IsNotFound(err), client.IgnoreNotFound(err)
	})

	s.create(s.pod("db-5c-b", set, "data"))
	s.awaitWaiting("db-5c-b", "is cordoned")
	app := s.app("")
	s.change(app, func() { app.Spec.Mode = v1alpha1.ModeObserve })
	s.awaitClaimList("")
	s.awaitAdmitted("db-5c-b")
	s.await("the pods to lose their labels", func(context.Context) (bool, error) {
		return len(s.get("backup").Labels) == 0 && len(s.get("db-5c-b").Labels) == len(labels), nil
	})
}
