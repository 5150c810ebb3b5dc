// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp_test

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/utils/clock"
	clocktesting "k8s.io/utils/clock/testing"
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp"
	"github.com/holdfast-dev/holdfast/controllers/inventory/inventorytest"
	"github.com/holdfast-dev/holdfast/controllers/observation"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// testCluster is a cluster in memory: the namespace shop with two hosts, and the app "app" that guards the workload
// "db". Each test changes some of it.
type testCluster struct {
	app      *v1alpha1.GuardedStatefulApp
	others   []*v1alpha1.GuardedStatefulApp
	services []*corev1.Service
	workload client.Object
	claim    *corev1.PersistentVolumeClaim
	volume   *corev1.PersistentVolume
	driver   *storagev1.CSIDriver
	pod      *corev1.Pod
	morePods []*corev1.Pod
	budgets  []*policyv1.PodDisruptionBudget
	hosts    []*corev1.Node
	// profile is the FencingProfile, or nil.
	profile *v1alpha1.FencingProfile
	// leaseStaleSeconds is a setting of the GuardConfig.
	leaseStaleSeconds int32
	budget            v1alpha1.FenceBudget
	// accounts are the service accounts in kube-system.
	accounts []string
	// effective is the status of the GuardConfig's condition PoliciesEffective; empty if there is no GuardConfig.
	effective metav1.ConditionStatus
	// noMutatingPolicies is true for an API server without MutatingAdmissionPolicy.
	noMutatingPolicies bool
	// accountsUnreadable makes reads of service accounts fail.
	accountsUnreadable bool
	// classesError is the answer to a list of VolumeSnapshotClasses.
	classesError error
	more         []client.Object
}

// newTestCluster returns a cluster without findings: a StatefulSet with one replica, and one volume that any host can
// attach.
func newTestCluster() *testCluster {
	return &testCluster{
		app: newApp("app", 2, "StatefulSet"),
		workload: &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db", UID: "db"},
			Spec: appsv1.StatefulSetSpec{Replicas: ptr.To[int32](1), Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"runs": "db"}}, Template: podTemplate()}},
		claim: &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "data"},
			Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "pv-1", AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}}},
		volume: &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pv-1"}, Spec: corev1.PersistentVolumeSpec{PersistentVolumeSource: corev1.PersistentVolumeSource{
			CSI: &corev1.CSIPersistentVolumeSource{Driver: "csi.example.com", VolumeHandle: "h-1"}}}},
		driver: &storagev1.CSIDriver{ObjectMeta: metav1.ObjectMeta{Name: "csi.example.com"}},
		pod: &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-0", UID: "db-0", Labels: map[string]string{"runs": "db"},
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "StatefulSet", Name: "db", UID: "db", Controller: ptr.To(true)}}}, Spec: podSpec()},
		budgets:   []*policyv1.PodDisruptionBudget{newBudget("db")},
		hosts:     []*corev1.Node{host("node-1", "a"), host("node-2", "b")},
		accounts:  []string{"node-controller", "pod-garbage-collector", "attachdetach-controller"},
		effective: metav1.ConditionTrue,
	}
}

func newApp(name string, created int64, kind string) *v1alpha1.GuardedStatefulApp {
	return &v1alpha1.GuardedStatefulApp{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, UID: types.UID(name), CreationTimestamp: metav1.NewTime(time.Unix(created, 0))},
		Spec:       v1alpha1.GuardedStatefulAppSpec{WorkloadRef: &v1alpha1.WorkloadReference{APIVersion: "apps/v1", Kind: kind, Name: "db"}},
	}
}

func podTemplate() corev1.PodTemplateSpec {
	return corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"runs": "db"}}, Spec: podSpec()}
}

func podSpec() corev1.PodSpec {
	return corev1.PodSpec{
		Containers: []corev1.Container{{Name: "db", ReadinessProbe: &corev1.Probe{}, Ports: []corev1.ContainerPort{{Name: "sql", ContainerPort: 5432}}}},
		Volumes: []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}}},
	}
}

func host(name, rack string) *corev1.Node {
	return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{corev1.LabelHostname: name, "rack": rack}}}
}

// useDeployment turns the workload into a Deployment.
func (s *testCluster) useDeployment(replicas int32, strategy appsv1.DeploymentStrategyType) *appsv1.Deployment {
	d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db", UID: "db"}, Spec: appsv1.DeploymentSpec{
		Replicas: &replicas, Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"runs": "db"}}, Strategy: appsv1.DeploymentStrategy{Type: strategy}, Template: podTemplate()}}
	d.Spec.Template.Spec.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{}}
	s.app = newApp("app", 2, "Deployment")
	s.workload = d
	return d
}

// startPod sets the pod to running on the first host.
func (s *testCluster) startPod() {
	s.pod.Spec.NodeName = "node-1"
	s.pod.Status = corev1.PodStatus{Phase: corev1.PodRunning, PodIP: "192.0.2.1", PodIPs: []corev1.PodIP{{IP: "192.0.2.1"}}}
}

func (s *testCluster) statefulSet() *appsv1.StatefulSet { return s.workload.(*appsv1.StatefulSet) }

func (s *testCluster) template() *corev1.PodTemplateSpec { return &s.statefulSet().Spec.Template }

// restrictVolume adds a node affinity to the volume.
func (s *testCluster) restrictVolume(key string, operator corev1.NodeSelectorOperator, values ...string) {
	s.setVolumeAffinity(corev1.NodeSelectorTerm{MatchExpressions: []corev1.NodeSelectorRequirement{{Key: key, Operator: operator, Values: values}}})
}

func (s *testCluster) setVolumeAffinity(terms ...corev1.NodeSelectorTerm) {
	s.volume.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: terms}}
}

// setVolumeSource replaces the volume's source.
func (s *testCluster) setVolumeSource(source corev1.PersistentVolumeSource) {
	s.volume.Spec.PersistentVolumeSource = source
}

// newClient returns a client of the cluster.
func (s *testCluster) newClient(t *testing.T) client.WithWatch {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	mapper := meta.NewDefaultRESTMapper(nil)
	mapper.Add(admissionv1.SchemeGroupVersion.WithKind("ValidatingAdmissionPolicy"), meta.RESTScopeRoot)
	if !s.noMutatingPolicies {
		mapper.Add(admissionv1.SchemeGroupVersion.WithKind("MutatingAdmissionPolicy"), meta.RESTScopeRoot)
	}
	objects := []client.Object{s.app, s.claim, s.volume, s.driver, s.pod, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop"}}}
	objects = append(objects, s.more...)
	if s.workload != nil {
		objects = append(objects, s.workload)
	}
	for _, o := range s.others {
		objects = append(objects, o)
	}
	for _, v := range s.services {
		objects = append(objects, v)
	}
	for _, h := range s.hosts {
		objects = append(objects, h)
	}
	if s.profile != nil {
		objects = append(objects, s.profile)
	}
	for _, b := range s.budgets {
		objects = append(objects, b)
	}
	for _, p := range s.morePods {
		objects = append(objects, p)
	}
	for _, name := range s.accounts {
		objects = append(objects, &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: name}})
	}
	if s.effective != "" {
		objects = append(objects, &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}, Spec: v1alpha1.GuardConfigSpec{LeaseStaleSeconds: s.leaseStaleSeconds, FenceBudget: s.budget}, Status: v1alpha1.GuardConfigStatus{
			Conditions: []metav1.Condition{{Type: v1alpha1.ConditionPoliciesEffective, Status: s.effective, Message: "what the canary found"}}}})
	}
	return inventorytest.WithIndexes(inventorytest.NewClientBuilder(scheme).WithRESTMapper(mapper).WithStatusSubresource(&v1alpha1.GuardedStatefulApp{}).WithObjects(objects...)).Build()
}

// outcome is the result of one or more reconciles.
type outcome struct {
	client.WithWatch
	t          *testing.T
	reconciler *guardedstatefulapp.Reconciler
	app        v1alpha1.GuardedStatefulApp
	err        error
}

func (s *testCluster) reconcile(t *testing.T) *outcome {
	t.Helper()
	out := &outcome{t: t, WithWatch: s.newClient(t)}
	clock := observation.NewClock(clocktesting.NewFakeClock(time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)))
	live := interceptor.NewClient(out.WithWatch, interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			if _, account := o.(*corev1.ServiceAccount); account && s.accountsUnreadable {
				return errors.New("no answer")
			}
			return c.Get(ctx, key, o, opts...)
		},
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			if list.GetObjectKind().GroupVersionKind().Kind == "VolumeSnapshotClassList" && s.classesError != nil {
				return s.classesError
			}
			return c.List(ctx, list, opts...)
		}})
	out.reconciler = &guardedstatefulapp.Reconciler{Client: out.WithWatch, Live: live, Clock: clock, Prober: observation.NewProber(clock, func(string) {}), Self: "manager"}
	out.reconcile()
	return out
}

func (s *outcome) reconcile() {
	s.t.Helper()
	key := types.NamespacedName{Namespace: "shop", Name: "app"}
	_, s.err = s.reconciler.Reconcile(s.t.Context(), ctrl.Request{NamespacedName: key})
	if err := s.Get(s.t.Context(), key, &s.app); err != nil {
		s.t.Fatal(err)
	}
	for _, c := range s.app.Status.Conditions {
		if c.Message == c.Reason {
			s.t.Errorf("the message of condition %s only repeats its reason %s", c.Type, c.Reason)
		}
	}
}

// expectCondition fails unless the condition is as given and its message contains all the words.
func (s *outcome) expectCondition(condition string, status metav1.ConditionStatus, reason string, words ...string) {
	s.t.Helper()
	if s.err != nil {
		s.t.Fatal(s.err)
	}
	c := meta.FindStatusCondition(s.app.Status.Conditions, condition)
	if c == nil || c.Status != status || c.Reason != reason {
		s.t.Fatalf("%s: %+v, want %s with reason %s", condition, c, status, reason)
	}
	for _, w := range words {
		if !strings.Contains(c.Message, w) {
			s.t.Errorf("%s: message lacks %q: %s", condition, w, c.Message)
		}
	}
}

// appLabel returns the app that the pod's label names.
func (s *outcome) appLabel() string { return s.podLabels()[v1alpha1.LabelApp] }

func (s *outcome) podLabels() map[string]string {
	s.t.Helper()
	var p corev1.Pod
	if err := s.Get(s.t.Context(), types.NamespacedName{Namespace: "shop", Name: "db-0"}, &p); err != nil {
		s.t.Fatal(err)
	}
	return p.Labels
}

const (
	rwx  = corev1.ReadWriteMany
	rwop = corev1.ReadWriteOncePod
)

// refused are clusters whose app is not accepted, with the reason and parts of the message.
var refused = map[string]struct {
	change func(*testCluster)
	reason string
	words  []string
}{
	"a StatefulSet that does not exist": {func(s *testCluster) { s.workload = nil }, v1alpha1.ReasonWorkloadMissing, []string{"no StatefulSet shop/db", "spec.workloadRef.name"}},
	"a selector that finds no pod": {func(s *testCluster) {
		s.app.Spec = v1alpha1.GuardedStatefulAppSpec{PodSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"runs": "else"}}}
	}, v1alpha1.ReasonWorkloadMissing, []string{"spec.podSelector selects no pod"}},
	"an older app guards the workload": {func(s *testCluster) {
		s.others = append(s.others, newApp("older", 1, "StatefulSet"))
	}, v1alpha1.ReasonWorkloadTaken, []string{"StatefulSet db", "GuardedStatefulApp older", "delete one of the two"}},
	"an app created in the same second with an earlier name guards the workload": {func(s *testCluster) {
		s.others = append(s.others, newApp("aap", 2, "StatefulSet"))
	}, v1alpha1.ReasonWorkloadTaken, []string{"GuardedStatefulApp aap"}},
	"an older app guards one of the pods": {func(s *testCluster) {
		older := newApp("older", 1, "StatefulSet")
		older.Spec = v1alpha1.GuardedStatefulAppSpec{PodSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"runs": "db"}}}
		s.others = append(s.others, older)
	}, v1alpha1.ReasonWorkloadTaken, []string{"GuardedStatefulApp older"}},
	"terminationGracePeriodSeconds is 0": {func(s *testCluster) {
		s.template().Spec.TerminationGracePeriodSeconds = ptr.To[int64](0)
	}, v1alpha1.ReasonPreflightFailed, []string{"terminationGracePeriodSeconds is 0", "set at least 1"}},
	"a toleration of every taint": {func(s *testCluster) {
		s.template().Spec.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
	}, v1alpha1.ReasonPreflightFailed, []string{"tolerates every taint", "name the keys"}},
	"a generic ephemeral volume": {func(s *testCluster) {
		volumes := &s.template().Spec.Volumes
		*volumes = append(*volumes, corev1.Volume{Name: "scratch", VolumeSource: corev1.VolumeSource{Ephemeral: &corev1.EphemeralVolumeSource{}}})
	}, v1alpha1.ReasonPreflightFailed, []string{"volume scratch is a generic ephemeral volume"}},
	"a probe of a port that no container has": {func(s *testCluster) {
		s.app.Spec.Health.Probes = []v1alpha1.Probe{{Name: "up", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromString("http")}}}
	}, v1alpha1.ReasonPreflightFailed, []string{`spec.health.probes[up] names port "http"`}},
	"no PersistentVolumeClaim": {func(s *testCluster) {
		s.template().Spec.Volumes, s.pod.Spec.Volumes = nil, nil
	}, v1alpha1.ReasonNoVolumes, []string{"StatefulSet db uses no PersistentVolumeClaim"}},
	"strategy RollingUpdate on a claim for one host before Kubernetes 1.36": {func(s *testCluster) {
		s.noMutatingPolicies = true
		s.useDeployment(1, appsv1.RollingUpdateDeploymentStrategyType)
	}, v1alpha1.ReasonPreflightFailed, []string{"Deployment db", "RollingUpdate", "claim data", `"rollingUpdate":null`, "spec.strategy.type to Recreate at its source"}},
	"default strategy on a claim for one host before Kubernetes 1.36": {func(s *testCluster) {
		s.noMutatingPolicies = true
		s.useDeployment(1, "")
	}, v1alpha1.ReasonPreflightFailed, []string{"spec.strategy.type to Recreate"}},
	"strategy RollingUpdate on a claim for one pod before Kubernetes 1.36": {func(s *testCluster) {
		s.noMutatingPolicies = true
		s.useDeployment(2, appsv1.RollingUpdateDeploymentStrategyType)
		s.claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{rwop}
	}, v1alpha1.ReasonPreflightFailed, []string{"claim data"}},
	"strategy RollingUpdate on a claim with ReadWriteMany and another mode before Kubernetes 1.36": {func(s *testCluster) {
		s.noMutatingPolicies = true
		s.useDeployment(2, appsv1.RollingUpdateDeploymentStrategyType)
		s.claim.Spec.AccessModes = append(s.claim.Spec.AccessModes, rwx)
	}, v1alpha1.ReasonPreflightFailed, []string{"claim data"}},
	"strategy RollingUpdate on a missing claim before Kubernetes 1.36": {func(s *testCluster) {
		s.noMutatingPolicies = true
		s.useDeployment(2, appsv1.RollingUpdateDeploymentStrategyType)
		s.claim.Name = "else"
	}, v1alpha1.ReasonPreflightFailed, []string{"claim data"}},
}

func TestPreflightRefuses(t *testing.T) {
	for name, test := range refused {
		t.Run(name, func(t *testing.T) {
			s := newTestCluster()
			test.change(s)
			saw := s.reconcile(t)
			saw.expectCondition(v1alpha1.ConditionAccepted, metav1.ConditionFalse, test.reason, test.words...)
			saw.expectCondition(v1alpha1.ConditionProtected, metav1.ConditionFalse, test.reason)
			if len(saw.app.Finalizers) != 0 || saw.appLabel() != "" {
				t.Errorf("the app has finalizers %v, its pod the app label %q", saw.app.Finalizers, saw.appLabel())
			}
		})
	}
}

// accepted are clusters that resemble refused ones but can be guarded.
var accepted = map[string]func(*testCluster){
	"a StatefulSet":                       func(*testCluster) {},
	"a Deployment with strategy Recreate": func(s *testCluster) { s.useDeployment(1, appsv1.RecreateDeploymentStrategyType) },
	"strategy RollingUpdate on a claim for many hosts": func(s *testCluster) {
		s.useDeployment(2, appsv1.RollingUpdateDeploymentStrategyType)
		s.claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{rwx, corev1.ReadOnlyMany}
	},
	"strategy RollingUpdate on a claim for one host": func(s *testCluster) { s.useDeployment(1, appsv1.RollingUpdateDeploymentStrategyType) },
	"a kind as people type it": func(s *testCluster) {
		s.app.Spec.WorkloadRef = &v1alpha1.WorkloadReference{Kind: "statefulset", Name: "db"}
	},
	"a younger app on the same workload":         func(s *testCluster) { s.others = append(s.others, newApp("younger", 3, "StatefulSet")) },
	"an older app on a workload of another kind": func(s *testCluster) { s.others = append(s.others, newApp("older", 1, "Deployment")) },
	"an older app in another namespace": func(s *testCluster) {
		older := newApp("older", 1, "StatefulSet")
		older.Namespace = "lab"
		s.others = append(s.others, older)
	},
	"a toleration with a key": func(s *testCluster) {
		s.template().Spec.Tolerations = []corev1.Toleration{{Key: "node.kubernetes.io/unreachable", Operator: corev1.TolerationOpExists}}
	},
	"a probe of a port by its name": func(s *testCluster) {
		s.app.Spec.Health.Probes = []v1alpha1.Probe{{Name: "up", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromString("sql")}}}
	},
	"a probe of a port of a native sidecar": func(s *testCluster) {
		s.app.Spec.Health.Probes = []v1alpha1.Probe{{Name: "up", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromString("pool")}}}
		s.template().Spec.InitContainers = []corev1.Container{{Name: "pooler", RestartPolicy: ptr.To(corev1.ContainerRestartPolicyAlways),
			Ports: []corev1.ContainerPort{{Name: "pool", ContainerPort: 6432}}}}
	},
}

func TestPreflightAccepts(t *testing.T) {
	for name, change := range accepted {
		t.Run(name, func(t *testing.T) {
			s := newTestCluster()
			change(s)
			saw := s.reconcile(t)
			saw.expectCondition(v1alpha1.ConditionAccepted, metav1.ConditionTrue, v1alpha1.ReasonAccepted)
			if !slices.Contains(saw.app.Finalizers, v1alpha1.FinalizerApp) || saw.appLabel() != "app" {
				t.Errorf("the app has finalizers %v, its pod the app label %q", saw.app.Finalizers, saw.appLabel())
			}
		})
	}
}

const (
	oneHost      = "claim data is on a volume of one host (pv-1): if that host is lost, the app cannot start elsewhere"
	onlyGate     = "the volume of claim data is used without attaching it: Kubernetes does not prevent a second host from writing, only Holdfast does; so override a hold only when the host is off"
	shareOneHost = "2 replicas share claim data, which is for one host: they can only run on one host, one after the other"
	noSpread     = "several replicas without podAntiAffinity or topologySpreadConstraints: all of them may run on one host"
)

// tcpProbe only opens a connection.
var tcpProbe = v1alpha1.Probe{Name: "tcp", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromInt32(5432)}, PeriodSeconds: 1, TimeoutSeconds: 1, FailureThreshold: 1}

// findingCases are clusters with all their findings.
var findingCases = map[string]struct {
	change func(*testCluster)
	found  []string
}{
	"no findings": {func(*testCluster) {}, nil},

	"a local volume": {func(s *testCluster) {
		s.setVolumeSource(corev1.PersistentVolumeSource{Local: &corev1.LocalVolumeSource{}})
	}, []string{oneHost}},
	"a directory of the host": {func(s *testCluster) {
		s.setVolumeSource(corev1.PersistentVolumeSource{HostPath: &corev1.HostPathVolumeSource{}})
	}, []string{"claim data is on a directory of whichever host the pod has (pv-1): on another host it starts without its data; use a local volume, which names its host"}},
	"a volume of one host, by its name":                        {func(s *testCluster) { s.restrictVolume(corev1.LabelHostname, corev1.NodeSelectorOpIn, "node-1") }, []string{oneHost}},
	"a volume of a host that does not exist":                   {func(s *testCluster) { s.restrictVolume(corev1.LabelHostname, corev1.NodeSelectorOpIn, "node-9") }, []string{oneHost}},
	"a volume that only one host can use, by an excluded rack": {func(s *testCluster) { s.restrictVolume("rack", corev1.NodeSelectorOpNotIn, "b") }, []string{oneHost}},
	"a volume of one host, by its field": {func(s *testCluster) {
		s.setVolumeAffinity(corev1.NodeSelectorTerm{MatchFields: []corev1.NodeSelectorRequirement{{Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpIn, Values: []string{"node-2"}}}})
	}, []string{oneHost}},
	"a volume of all hosts but one, by its field": {func(s *testCluster) {
		s.setVolumeAffinity(corev1.NodeSelectorTerm{MatchFields: []corev1.NodeSelectorRequirement{{Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpNotIn, Values: []string{"node-2"}}}})
	}, []string{oneHost}},
	"a volume of hosts with a label that one has": {func(s *testCluster) {
		s.hosts[0].Labels["nvme"] = ""
		s.restrictVolume("nvme", corev1.NodeSelectorOpExists)
	}, []string{oneHost}},
	"a volume of hosts without a label that one has": {func(s *testCluster) {
		s.hosts[0].Labels["diskless"] = ""
		s.restrictVolume("diskless", corev1.NodeSelectorOpDoesNotExist)
	}, []string{oneHost}},
	"an empty node selector term": {func(s *testCluster) { s.setVolumeAffinity(corev1.NodeSelectorTerm{}) }, []string{oneHost}},
	"a volume of both hosts":      {func(s *testCluster) { s.restrictVolume("rack", corev1.NodeSelectorOpIn, "a", "b") }, nil},
	"a volume of both hosts, a term for each": {func(s *testCluster) {
		s.restrictVolume("rack", corev1.NodeSelectorOpIn, "a")
		s.setVolumeAffinity(s.volume.Spec.NodeAffinity.Required.NodeSelectorTerms[0],
			corev1.NodeSelectorTerm{MatchExpressions: []corev1.NodeSelectorRequirement{{Key: "rack", Operator: corev1.NodeSelectorOpIn, Values: []string{"b"}}}})
	}, nil},
	"a volume of the cluster's only host": {func(s *testCluster) {
		s.hosts = s.hosts[:1]
		s.restrictVolume(corev1.LabelHostname, corev1.NodeSelectorOpIn, "node-1")
	}, nil},

	"a driver that does not attach":  {func(s *testCluster) { s.driver.Spec.AttachRequired = ptr.To(false) }, []string{onlyGate}},
	"a driver that attaches":         {func(s *testCluster) { s.driver.Spec.AttachRequired = ptr.To(true) }, nil},
	"another driver does not attach": {func(s *testCluster) { s.driver.Name, s.driver.Spec.AttachRequired = "else", ptr.To(false) }, nil},
	"a share on the network":         {func(s *testCluster) { s.setVolumeSource(corev1.PersistentVolumeSource{NFS: &corev1.NFSVolumeSource{}}) }, []string{onlyGate}},
	"a block device on the network": {func(s *testCluster) {
		s.setVolumeSource(corev1.PersistentVolumeSource{ISCSI: &corev1.ISCSIPersistentVolumeSource{}})
	}, nil},
	"an unbound claim": {func(s *testCluster) { s.claim.Spec.VolumeName = "" }, nil},

	"replicas of a Deployment share a claim for one host": {func(s *testCluster) {
		s.useDeployment(2, appsv1.RecreateDeploymentStrategyType)
	}, []string{shareOneHost}},
	"replicas of a StatefulSet share a claim for one host": {func(s *testCluster) {
		s.statefulSet().Spec.Replicas = ptr.To[int32](2)
		s.template().Spec.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{}}
	}, []string{shareOneHost}},
	"replicas share a claim for many hosts": {func(s *testCluster) {
		s.useDeployment(2, appsv1.RecreateDeploymentStrategyType)
		s.claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{rwx}
	}, nil},
	"replicas have a claim each": {func(s *testCluster) {
		s.statefulSet().Spec.Replicas = ptr.To[int32](2)
		s.statefulSet().Spec.VolumeClaimTemplates = []corev1.PersistentVolumeClaim{{ObjectMeta: metav1.ObjectMeta{Name: "own"}}}
		s.template().Spec.Volumes, s.pod.Spec.Volumes = nil, nil
		s.template().Spec.Affinity = &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{}}
	}, nil},
	"replicas without anti-affinity or spread constraints": {func(s *testCluster) {
		s.useDeployment(2, appsv1.RecreateDeploymentStrategyType).Spec.Template.Spec.TopologySpreadConstraints = nil
		s.claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{rwx}
	}, []string{noSpread}},
	"the only probe opens a connection": {func(s *testCluster) {
		s.app.Spec.Health.Probes = []v1alpha1.Probe{tcpProbe}
	}, []string{"probe tcp only opens a connection, which the kernel of a hung host still accepts: add send or expect, or use another type of probe, to see whether the application answers"}},
	"another probe asks the application": {func(s *testCluster) {
		s.app.Spec.Health.Probes = []v1alpha1.Probe{tcpProbe, {Name: "web", HTTPGet: &v1alpha1.HTTPProbe{Port: intstr.FromInt32(8008)}}}
	}, nil},
	"a mesh proxy accepts the connections": {func(s *testCluster) {
		s.app.Spec.Health.Probes = []v1alpha1.Probe{tcpProbe}
		s.pod.Spec.Containers = append(s.pod.Spec.Containers, corev1.Container{Name: "linkerd-proxy"})
	}, []string{"probe tcp is not used: container linkerd-proxy accepts every connection instead of the application; add send or expect, " +
		"or exclude the port from the mesh with the annotation config.linkerd.io/skip-inbound-ports"}},
	"a container without readinessProbe": {func(s *testCluster) {
		s.template().Spec.Containers[0].ReadinessProbe = nil
	}, []string{"container db has no readinessProbe; the fix only tests the port, and the application's own check, such as pg_isready, is better"}},
}

func TestPostureFindings(t *testing.T) {
	for name, test := range findingCases {
		t.Run(name, func(t *testing.T) {
			s := newTestCluster()
			test.change(s)
			saw := s.reconcile(t)
			saw.expectCondition(v1alpha1.ConditionAccepted, metav1.ConditionTrue, v1alpha1.ReasonAccepted) // findings do not refuse the app
			if len(test.found) == 0 {
				saw.expectCondition(v1alpha1.ConditionPostureClean, metav1.ConditionTrue, v1alpha1.ReasonNoFindings)
				return
			}
			saw.expectCondition(v1alpha1.ConditionPostureClean, metav1.ConditionFalse, v1alpha1.ReasonFindings)
			if got := meta.FindStatusCondition(saw.app.Status.Conditions, v1alpha1.ConditionPostureClean).Message; got != strings.Join(test.found, "; ") {
				t.Errorf("findings %q, want %q", got, test.found)
			}
		})
	}
}

const noAccounts = "--use-service-account-credentials"

// protectedCases are clusters whose app is accepted, with the condition Protected.
var protectedCases = map[string]struct {
	change func(*testCluster)
	status metav1.ConditionStatus
	reason string
	words  []string
}{
	"the policies are proven": {func(*testCluster) {}, metav1.ConditionTrue, v1alpha1.ReasonPoliciesEffective, nil},

	"no GuardConfig": {func(s *testCluster) { s.effective = "" }, metav1.ConditionUnknown, v1alpha1.ReasonPoliciesNotProven, []string{"not been tested yet"}},
	"the policies allowed a test request": {func(s *testCluster) {
		s.effective = metav1.ConditionFalse
	}, metav1.ConditionFalse, v1alpha1.ReasonPoliciesNotProven, []string{"what the canary found"}},
	"the policies could not be tested": {func(s *testCluster) {
		s.effective = metav1.ConditionUnknown
	}, metav1.ConditionFalse, v1alpha1.ReasonPoliciesNotProven, []string{"what the canary found"}},
	"an older API server whose policies are not proven": {func(s *testCluster) {
		s.noMutatingPolicies, s.effective = true, ""
	}, metav1.ConditionUnknown, v1alpha1.ReasonPoliciesNotProven, nil},

	"an older API server": {func(s *testCluster) { s.noMutatingPolicies = true }, metav1.ConditionTrue, v1alpha1.ReasonPoliciesEffective, nil},

	"no service account for the node controller": {func(s *testCluster) {
		s.accounts = s.accounts[1:]
	}, metav1.ConditionFalse, v1alpha1.ReasonPartiallyProtected, []string{noAccounts, "kube-system/node-controller"}},
	"no service account for the attach/detach controller": {func(s *testCluster) {
		s.accounts = s.accounts[:2]
	}, metav1.ConditionFalse, v1alpha1.ReasonPartiallyProtected, []string{noAccounts, "kube-system/attachdetach-controller"}},
	"no service account for the pod garbage collector": {func(s *testCluster) {
		s.accounts = []string{"node-controller", "attachdetach-controller"}
	}, metav1.ConditionFalse, v1alpha1.ReasonPartiallyProtected, []string{noAccounts, "kube-system/pod-garbage-collector"}},
}

func TestProtectedCondition(t *testing.T) {
	for name, test := range protectedCases {
		t.Run(name, func(t *testing.T) {
			s := newTestCluster()
			test.change(s)
			saw := s.reconcile(t)
			saw.expectCondition(v1alpha1.ConditionProtected, test.status, test.reason, test.words...)
		})
	}
}

func TestProtectedOnceControllersHaveAccounts(t *testing.T) {
	s := newTestCluster()
	s.accounts = nil
	saw := s.reconcile(t)
	saw.expectCondition(v1alpha1.ConditionProtected, metav1.ConditionFalse, v1alpha1.ReasonPartiallyProtected, noAccounts)
	for _, name := range newTestCluster().accounts {
		if err := saw.Create(t.Context(), &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: name}}); err != nil {
			t.Fatal(err)
		}
	}
	saw.reconcile()
	saw.expectCondition(v1alpha1.ConditionProtected, metav1.ConditionTrue, v1alpha1.ReasonPoliciesEffective)
}

func TestNotProtectedIfAccountsUnreadable(t *testing.T) {
	s := newTestCluster()
	s.accountsUnreadable = true
	saw := s.reconcile(t)
	if saw.err == nil || !strings.Contains(saw.err.Error(), "get service account node-controller: no answer") {
		t.Errorf("error %v, want the failed read", saw.err)
	}
	if meta.IsStatusConditionTrue(saw.app.Status.Conditions, v1alpha1.ConditionProtected) {
		t.Error("the app is Protected although the service accounts could not be read")
	}
}

// TestRefusedAppKeepsLabels checks that labels stay on an app that was accepted before: its pods may still write.
func TestRefusedAppKeepsLabels(t *testing.T) {
	s := newTestCluster()
	saw := s.reconcile(t)
	set := &appsv1.StatefulSet{}
	if err := saw.Get(t.Context(), client.ObjectKeyFromObject(s.workload), set); err != nil {
		t.Fatal(err)
	}
	set.Spec.Template.Spec.TerminationGracePeriodSeconds = ptr.To[int64](0)
	if err := saw.Update(t.Context(), set); err != nil {
		t.Fatal(err)
	}
	saw.reconcile()
	saw.expectCondition(v1alpha1.ConditionAccepted, metav1.ConditionFalse, v1alpha1.ReasonPreflightFailed)
	saw.expectCondition(v1alpha1.ConditionProtected, metav1.ConditionFalse, v1alpha1.ReasonPreflightFailed, "still held")
	if !slices.Contains(saw.app.Finalizers, v1alpha1.FinalizerApp) || saw.appLabel() != "app" {
		t.Errorf("the app has finalizers %v, its pod the app label %q", saw.app.Finalizers, saw.appLabel())
	}
}

// TestTrafficLabel checks that the label follows the app's present spec, and is removed with the app.
func TestTrafficLabel(t *testing.T) {
	for _, c := range []struct {
		name    string
		mode    v1alpha1.Mode
		traffic string
		want    string
	}{
		{"by default", "", "", v1alpha1.TrafficKeep},
		{"set to Keep", v1alpha1.ModeEnforce, v1alpha1.TrafficKeep, v1alpha1.TrafficKeep},
		{"set to Follow", v1alpha1.ModeEnforce, v1alpha1.TrafficFollow, ""},
		{"mode Shadow", v1alpha1.ModeShadow, v1alpha1.TrafficKeep, ""},
		{"mode Paused", v1alpha1.ModePaused, v1alpha1.TrafficKeep, ""},
	} {
		for _, before := range []string{"", v1alpha1.TrafficKeep} {
			s := newTestCluster()
			s.app.Spec.Mode, s.app.Spec.OnKubeletFailure.Traffic = c.mode, c.traffic
			s.pod.Labels = map[string]string{v1alpha1.LabelApp: "app", v1alpha1.LabelTraffic: before}
			if before == "" {
				delete(s.pod.Labels, v1alpha1.LabelTraffic)
			}
			saw := s.reconcile(t)
			if got := saw.podLabels()[v1alpha1.LabelTraffic]; got != c.want || saw.err != nil {
				t.Errorf("%s, label %q before: %q, want %q (%v)", c.name, before, got, c.want, saw.err)
			}
			if err := saw.Delete(t.Context(), &saw.app); err != nil {
				t.Fatal(err)
			}
			key := types.NamespacedName{Namespace: "shop", Name: "app"}
			if _, err := saw.reconciler.Reconcile(t.Context(), ctrl.Request{NamespacedName: key}); err != nil {
				t.Fatal(err)
			}
			if got := saw.podLabels(); got[v1alpha1.LabelTraffic] != "" || got[v1alpha1.LabelApp] != "" {
				t.Errorf("%s: labels %v after the app was deleted", c.name, got)
			}
		}
	}
}

// TestVerdictAppDownOnHealthyHost covers an application that fails on a host without an incident.
func TestVerdictAppDownOnHealthyHost(t *testing.T) {
	s := newTestCluster()
	s.app.Spec.Health = v1alpha1.Health{Probes: []v1alpha1.Probe{tcpProbe}}
	s.startPod()
	saw := s.reconcile(t)
	if got := saw.app.Status; got.Verdict != verdict.Healthy.String() || got.Members[0].Verdict != verdict.Healthy.String() {
		t.Fatalf("before it is probed: %+v", got)
	}
	var stopped atomic.Bool
	saw.probeUntil(t, func(context.Context, string, string) (net.Conn, error) {
		if stopped.Load() {
			return nil, syscall.ECONNREFUSED
		}
		here, there := net.Pipe()
		return here, there.Close()
	}, func() bool {
		now := saw.app.Status.Members[0].Healthy
		stopped.CompareAndSwap(false, now == evidence.ServingYes.String())
		return now == evidence.ServingNo.String()
	})
	if got := saw.app.Status; got.Verdict != verdict.AppDown.String() || got.Host != "node-1" || got.Members[0].Verdict != verdict.AppDown.String() || got.Members[0].Answer != "Closed" || got.Incident != "" {
		t.Errorf("status is %+v", got)
	}

	saw.reconciler.Prober = observation.NewProber(observation.NewClock(clock.RealClock{}), func(string) {})
	saw.reconcile()
	if got := saw.app.Status; got.Verdict != verdict.AppDown.String() || got.Members[0].Healthy != evidence.ServingUnread.String() {
		t.Errorf("the next leader reports verdict %s, healthy %s before its first probe, want AppDown to stay", got.Verdict, got.Members[0].Healthy)
	}
	saw.probeUntil(t, func(context.Context, string, string) (net.Conn, error) {
		here, there := net.Pipe()
		t.Cleanup(func() { there.Close() })
		return here, nil
	}, func() bool { return saw.app.Status.Verdict == verdict.Healthy.String() })
}

// TestObservableCondition covers a probe that never passed, and a cluster with too few hosts.
func TestObservableCondition(t *testing.T) {
	s := newTestCluster()
	s.app.Spec.Health.Probes = []v1alpha1.Probe{tcpProbe}
	s.startPod()
	saw := s.reconcile(t)
	saw.reconciler.AssumeKubeletPorts(3)
	saw.reconcile()
	saw.expectCondition(v1alpha1.ConditionObservable, metav1.ConditionUnknown, v1alpha1.ReasonPending, "the probes of db-0 have not passed yet")
	saw.probeUntil(t, func(context.Context, string, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }, func() bool {
		return meta.FindStatusCondition(saw.app.Status.Conditions, v1alpha1.ConditionObservable).Reason == v1alpha1.ReasonProbesUnheard
	})
	saw.expectCondition(v1alpha1.ConditionObservable, metav1.ConditionFalse, v1alpha1.ReasonProbesUnheard, "probe tcp of db-0, port 5432", "connection refused", "correct port or path")
	if got := saw.app.Status.Verdict; got != verdict.Unknown.String() {
		t.Errorf("the verdict on an app whose probe never passed is %s", got)
	}

	for _, agents := range []bool{false, true} {
		saw := newTestCluster().reconcile(t)
		var config v1alpha1.GuardConfig
		if err := saw.Get(t.Context(), types.NamespacedName{Name: v1alpha1.GuardConfigName}, &config); err != nil {
			t.Fatal(err)
		}
		config.Spec.Witness.Enabled = agents
		if err := saw.Update(t.Context(), &config); err != nil {
			t.Fatal(err)
		}
		saw.reconcile()
		saw.expectCondition(v1alpha1.ConditionObservable, metav1.ConditionFalse, v1alpha1.ReasonTooFewHosts, "the cluster has two hosts", "add a host")
	}
}

// probeUntil reconciles with a new prober, which dials by dial, until reached returns true.
func (s *outcome) probeUntil(t *testing.T, dial func(ctx context.Context, network, address string) (net.Conn, error), reached func() bool) {
	t.Helper()
	changed := make(chan string, 100)
	prober := observation.NewProber(observation.NewClock(clock.RealClock{}), func(host string) { changed <- host })
	prober.Dial = dial
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- prober.Start(ctx) }()
	s.reconciler.Prober = prober
	for s.reconcile(); !reached(); s.reconcile() {
		select {
		case <-changed:
		case <-time.After(time.Minute):
			t.Fatalf("not reached within a minute, status %+v", s.app.Status)
		}
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

func TestReadyNamesTheCause(t *testing.T) {
	s := newTestCluster()
	s.app.Spec.WorkloadRef.Name = "typo"
	if got := messageOf(&s.reconcile(t).app.Status, v1alpha1.ConditionReady); !strings.HasPrefix(got, "Accepted is False: ") || !strings.Contains(got, "shop/typo") {
		t.Errorf("Ready says %q", got)
	}
}

func TestVerdictOfPodWithoutAddress(t *testing.T) {
	s := newTestCluster()
	s.startPod()
	s.pod.Status.PodIP, s.pod.Status.PodIPs = "", nil // its host has rebooted, and cannot mount the volume
	if got := s.reconcile(t).app.Status.Verdict; got != "Unknown" {
		t.Errorf("verdict %s", got)
	}
}
