// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp_test

import (
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// shellWords returns the arguments that a shell passes to kubectl if somebody pastes the command.
func shellWords(t *testing.T, command string) []string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "sh", "-c", `kubectl() { for word; do printf '%s\0' "$word"; done; }; `+command).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
	return strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
}

// apply does what kubectl would do on the command of a fix.
func (s *outcome) apply(command string) {
	s.t.Helper()
	words := shellWords(s.t, command)
	if len(words) != 9 || !slices.Equal(words[:3], []string{"-n", "shop", "patch"}) || words[5] != "--type" || words[7] != "-p" {
		s.t.Fatalf("%s has the words %q", command, words)
	}
	kinds := map[string]client.Object{"statefulset": &appsv1.StatefulSet{}, "deployment": &appsv1.Deployment{}, "guardedstatefulapp": &v1alpha1.GuardedStatefulApp{},
		"poddisruptionbudget": &policyv1.PodDisruptionBudget{}}
	patchTypes := map[string]types.PatchType{"strategic": types.StrategicMergePatchType, "merge": types.MergePatchType, "json": types.JSONPatchType}
	o := kinds[words[3]]
	o.SetNamespace("shop")
	o.SetName(words[4])
	if err := s.Patch(s.t.Context(), o, client.RawPatch(patchTypes[words[6]], []byte(words[8]))); err != nil {
		s.t.Fatalf("%s: %v", command, err)
	}
}

// updateBudgets does what the disruption controller would do on budgets of two pods.
func (s *outcome) updateBudgets() {
	s.t.Helper()
	var list policyv1.PodDisruptionBudgetList
	if err := s.List(s.t.Context(), &list); err != nil {
		s.t.Fatal(err)
	}
	for i := range list.Items {
		b := &list.Items[i]
		if b.Spec.MinAvailable == nil && b.Spec.MaxUnavailable != nil {
			b.Status.DesiredHealthy = 2 - b.Spec.MaxUnavailable.IntVal
		}
		if err := s.Status().Update(s.t.Context(), b); err != nil {
			s.t.Fatal(err)
		}
	}
}

func reasons(app v1alpha1.GuardedStatefulApp) (out []string) {
	for _, f := range app.Status.Findings {
		out = append(out, f.Reason)
	}
	return out
}

// fixable are clusters with findings that a command clears.
var fixable = map[string]struct {
	reason string
	change func(*testCluster)
}{
	"a container without readinessProbe": {v1alpha1.ReasonReadinessProbeMissing, func(s *testCluster) {
		s.template().Spec.Containers[0].ReadinessProbe = nil
	}},
	"a readinessProbe made of a probe with a quote in its path": {v1alpha1.ReasonReadinessProbeMissing, func(s *testCluster) {
		s.template().Spec.Containers[0].ReadinessProbe = nil
		s.app.Spec.Health.Probes = []v1alpha1.Probe{{Name: "web", HTTPGet: &v1alpha1.HTTPProbe{Port: intstr.FromString("sql"), Path: "/it's?a=$b&c=`d`"}}}
	}},
	"replicas that may share a host": {v1alpha1.ReasonReplicasNotSpread, func(s *testCluster) {
		s.useDeployment(2, appsv1.RecreateDeploymentStrategyType).Spec.Template.Spec.TopologySpreadConstraints = nil
		s.claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{rwx}
	}},
	"a probe that only opens a connection to a database": {v1alpha1.ReasonProbeOnlyConnects, func(s *testCluster) {
		s.app.Spec.Health.Probes = []v1alpha1.Probe{{Name: "sql", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromString("sql")}}}
	}},
	"a mesh proxy that answers for a database": {v1alpha1.ReasonProbeIntercepted, func(s *testCluster) {
		s.app.Spec.Health.Probes = []v1alpha1.Probe{tcpProbe}
		s.pod.Spec.Containers = append(s.pod.Spec.Containers, corev1.Container{Name: "istio-proxy"})
	}},
	"several replicas without budget": {v1alpha1.ReasonDisruptionBudgetMissing, func(s *testCluster) {
		s.runReplicas("node-1", "node-2")
		s.budgets = nil
	}},
	"a budget that forbids every eviction": {v1alpha1.ReasonEvictionForbidden, func(s *testCluster) {
		s.budgets[0].Status.DesiredHealthy = 2
	}},
	"a rollout that waits for itself": {v1alpha1.ReasonRolloutWaits, func(s *testCluster) {
		s.useDeployment(1, appsv1.RollingUpdateDeploymentStrategyType)
	}},
	"an objective that is too short":                       {v1alpha1.ReasonRecoveryTooSlow, func(s *testCluster) { s.aimFor(99) }},
	"a pod that was killed at the end of its grace period": {v1alpha1.ReasonGracePeriodUsedUp, func(s *testCluster) { s.killPod(0) }},
	"a pod without delay behind a Service": {v1alpha1.ReasonPreStopMissing, func(s *testCluster) {
		s.runReplicas("node-1", "node-2")
		s.services = []*corev1.Service{service("db", "10.0.0.7")}
	}},
	"Migrate on an older cluster": {v1alpha1.ReasonMigrateUnsupported, func(s *testCluster) {
		s.noMutatingPolicies = true
		s.app.Spec.OnApplicationFailure.Action = "Migrate"
	}},
}

func service(selects, address string) *corev1.Service {
	return &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "front"}, Spec: corev1.ServiceSpec{Selector: map[string]string{"runs": selects}, ClusterIP: address}}
}

// serveByTwo runs two replicas that are spread, behind a Service.
func (s *testCluster) serveByTwo(v *corev1.Service) {
	s.runReplicas("node-1", "node-2")
	s.addSpreadRule(corev1.LabelHostname)
	s.services = []*corev1.Service{v}
}

// killPod ends the pod by SIGKILL, some time before the end of its 30 seconds.
func (s *testCluster) killPod(early time.Duration) {
	s.startPod()
	end := metav1.NewTime(time.Date(2026, 1, 2, 3, 4, 0, 0, time.UTC))
	s.template().Spec.TerminationGracePeriodSeconds = ptr.To[int64](30)
	s.pod.Spec.TerminationGracePeriodSeconds = ptr.To[int64](30)
	s.pod.DeletionTimestamp, s.pod.Finalizers = &end, []string{"example.com/wait"}
	s.pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "db", State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{
		ExitCode: 137, Reason: "Error", FinishedAt: metav1.NewTime(end.Add(-early))}}}}
}

// TestStopsInOrder covers pods that stop as they should.
func TestStopsInOrder(t *testing.T) {
	for name, change := range map[string]func(*testCluster){
		"a container that kills itself early": func(s *testCluster) { s.killPod(20 * time.Second) },
		"a pod that hung and was evicted": func(s *testCluster) {
			s.killPod(0)
			s.app.Status.Repairs = []v1alpha1.AppRepair{{Number: 1, Action: "Restart", State: "Verified", Pod: "db-0", PodUID: "db-0", BeganAt: *s.pod.DeletionTimestamp}}
		},
		"a headless Service":       func(s *testCluster) { s.serveByTwo(service("db", corev1.ClusterIPNone)) },
		"a Service for other pods": func(s *testCluster) { s.serveByTwo(service("web", "10.0.0.7")) },
		"a Service, and a preStop delay": func(s *testCluster) {
			s.serveByTwo(service("db", "10.0.0.7"))
			s.template().Spec.Containers[0].Lifecycle = &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: 5}}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTestCluster()
			s.template().Labels = map[string]string{"runs": "db"}
			change(s)
			if found := s.reconcile(t).app.Status.Findings; len(found) > 0 {
				t.Errorf("findings %+v", found)
			}
		})
	}
}

func TestFixClearsFinding(t *testing.T) {
	for name, test := range fixable {
		t.Run(name, func(t *testing.T) {
			s := newTestCluster()
			test.change(s)
			saw := s.reconcile(t)
			at := slices.Index(reasons(saw.app), test.reason)
			if at < 0 || saw.app.Status.Findings[at].Fix == "" {
				t.Fatalf("findings %+v, want %s with a fix", saw.app.Status.Findings, test.reason)
			}
			saw.apply(saw.app.Status.Findings[at].Fix)
			saw.updateBudgets()
			saw.reconcile()
			if saw.err != nil || slices.Contains(reasons(saw.app), test.reason) {
				t.Errorf("after its fix: %+v, %v", saw.app.Status.Findings, saw.err)
			}
		})
	}
}

// TestReadinessProbeAsksTheSame checks that the suggested readinessProbe asks what the app's own probe asks.
func TestReadinessProbeAsksTheSame(t *testing.T) {
	web := v1alpha1.Probe{Name: "web", HTTPGet: &v1alpha1.HTTPProbe{Port: intstr.FromInt32(8008), Path: "/ready", Scheme: "HTTPS"}}
	for name, c := range map[string]struct {
		probe  v1alpha1.Probe
		beside []corev1.Container
		want   corev1.ProbeHandler
	}{
		"HTTP":  {web, nil, corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Port: intstr.FromInt32(8008), Path: "/ready", Scheme: "HTTPS"}}},
		"gRPC":  {v1alpha1.Probe{Name: "g", GRPC: &v1alpha1.GRPCProbe{Port: intstr.FromInt32(9000), Service: "db"}}, nil, corev1.ProbeHandler{GRPC: &corev1.GRPCAction{Port: 9000, Service: ptr.To("db")}}},
		"Redis": {v1alpha1.Probe{Name: "r", Redis: &v1alpha1.DatabaseProbe{Port: intstr.FromInt32(6379)}}, nil, corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt32(6379)}}},
		"a probe of another container": {web, []corev1.Container{{Name: "web", ReadinessProbe: &corev1.Probe{}, Ports: []corev1.ContainerPort{{ContainerPort: 8008}}}},
			corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt32(5432)}}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTestCluster()
			s.app.Spec.Health.Probes = []v1alpha1.Probe{c.probe}
			s.template().Spec.Containers[0].ReadinessProbe = nil
			s.template().Spec.Containers = append(s.template().Spec.Containers, c.beside...)
			saw := s.reconcile(t)
			saw.apply(saw.app.Status.Findings[0].Fix)
			var set appsv1.StatefulSet
			if err := saw.Get(t.Context(), client.ObjectKeyFromObject(s.workload), &set); err != nil {
				t.Fatal(err)
			}
			at := slices.IndexFunc(set.Spec.Template.Spec.Containers, func(c corev1.Container) bool { return c.Name == "db" })
			if got := set.Spec.Template.Spec.Containers[at].ReadinessProbe.ProbeHandler; !reflect.DeepEqual(got, c.want) {
				t.Errorf("readinessProbe %+v, want %+v", got, c.want)
			}
		})
	}
}

// noise are clusters in which a finding would be false, or could not be acted on.
var noise = map[string]func(*testCluster){
	"the only replica has no preStop delay": func(s *testCluster) { s.services = []*corev1.Service{service("db", "10.0.0.7")} },
	"a Service leads to the primary alone": func(s *testCluster) {
		s.serveByTwo(service("db", "10.0.0.7"))
		s.pod.Labels["role"], s.services[0].Spec.Selector["role"] = "primary", "primary"
	},
	"a webhook gave the pods a delay and a rule": func(s *testCluster) {
		s.pod.Spec.Containers[0].Lifecycle = &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{}}
		s.pod.Spec.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{}}
		s.runReplicas("node-1", "node-2")
		s.services = []*corev1.Service{service("db", "10.0.0.7")}
	},
	"an operator writes pods without delay and readinessProbe": func(s *testCluster) {
		s.serveByTwo(service("db", "10.0.0.7"))
		s.template().Spec.Containers[0].ReadinessProbe = nil
		s.workload.SetOwnerReferences(byOperator)
	},
	"a helper has no readinessProbe": func(s *testCluster) {
		pod := &s.template().Spec
		pod.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "data"}}
		pod.Containers = slices.Insert(pod.Containers, 0, corev1.Container{Name: "reloader", Ports: []corev1.ContainerPort{{ContainerPort: 8080}}},
			corev1.Container{Name: "backup", VolumeMounts: []corev1.VolumeMount{{Name: "data"}}})
		s.pod.Spec = *pod
	},
	"an operator's database and its backup server on one host": func(s *testCluster) {
		s.runReplicas("node-1", "node-1")
		s.workload.SetOwnerReferences(byOperator)
		s.app.Spec.WorkloadRef = &v1alpha1.WorkloadReference{Kind: "Database", Name: "db"}
		s.morePods[0].Spec.Containers[0].Name = "backup"
	},
	"a budget for the role that one pod has": func(s *testCluster) {
		s.serveByTwo(service("web", ""))
		s.pod.Labels["role"], s.budgets[0].Spec.Selector.MatchLabels["role"] = "primary", "primary"
		s.budgets[0].Status.ExpectedPods = 1
	},
	"a budget for each role": func(s *testCluster) {
		s.serveByTwo(service("web", ""))
		s.budgets = append(s.budgets, newBudget("replicas"))
		s.pod.Labels["role"], s.budgets[0].Spec.Selector.MatchLabels["role"] = "primary", "primary"
		s.morePods[0].Labels["role"], s.budgets[1].Spec.Selector.MatchLabels["role"] = "replica", "replica"
	},
	"replicas on local volumes of different hosts": func(s *testCluster) {
		s.runReplicas("node-1", "node-2")
		s.setVolumeSource(corev1.PersistentVolumeSource{Local: &corev1.LocalVolumeSource{}})
	},
	"a share that is meant for many hosts": func(s *testCluster) {
		s.claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{rwx}
		s.setVolumeSource(corev1.PersistentVolumeSource{NFS: &corev1.NFSVolumeSource{}})
	},
}

var byOperator = []metav1.OwnerReference{{APIVersion: "db.example.com/v1", Kind: "Database", Name: "db", UID: "o", Controller: ptr.To(true)}}

func TestNoNoise(t *testing.T) {
	for name, change := range noise {
		t.Run(name, func(t *testing.T) {
			s := newTestCluster()
			change(s)
			s.reconcile(t).expectCondition(v1alpha1.ConditionPostureClean, metav1.ConditionTrue, v1alpha1.ReasonNoFindings)
		})
	}
}

// TestNoFixForWhatHasASource installs everything that a fix would patch with Helm.
func TestNoFixForWhatHasASource(t *testing.T) {
	for name, test := range fixable {
		t.Run(name, func(t *testing.T) {
			s := newTestCluster()
			test.change(s)
			objects := []client.Object{s.app, s.workload}
			for _, b := range s.budgets {
				objects = append(objects, b)
			}
			for _, o := range objects {
				o.SetAnnotations(map[string]string{"meta.helm.sh/release-name": "shop"})
			}
			if f := s.reconcile(t).finding(test.reason); f.Fix != "" || !strings.Contains(f.Message, "at its source, Helm release shop: ") {
				t.Errorf("finding %+v, want no fix and the field to change", f)
			}
		})
	}
}

func TestNoFixAgainstAnOperator(t *testing.T) {
	s := newTestCluster()
	s.runReplicas("node-1", "node-1")
	s.workload.SetOwnerReferences(byOperator)
	if f := s.reconcile(t).finding(v1alpha1.ReasonReplicasOnOneHost); f.Fix != "" || !strings.Contains(f.Message, "at its source, Database db: add topologySpreadConstraints") {
		t.Errorf("finding %+v, want no fix and the field to change", f)
	}
	s = newTestCluster()
	s.runReplicas("node-1", "node-1")
	s.workload.SetOwnerReferences(byOperator)
	s.addSpreadRule(corev1.LabelHostname)
	if f := s.reconcile(t).finding(v1alpha1.ReasonReplicasOnOneHost); f.Fix != "" || !strings.Contains(f.Message, "delete one of the pods") {
		t.Errorf("finding %+v, want no restart of the rollout", f)
	}
}

// TestNoBareConnectionsToMySQL: it blocks the address of a client that does not log in.
func TestNoBareConnectionsToMySQL(t *testing.T) {
	s := newTestCluster()
	s.template().Spec.Containers[0].ReadinessProbe = nil
	s.app.Spec.Health.Probes = []v1alpha1.Probe{{Name: "greets", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromInt32(3306), Expect: "mysql"}}}
	saw := s.reconcile(t)
	if f := saw.finding(v1alpha1.ReasonReadinessProbeMissing); f.Fix != "" || !strings.Contains(f.Message, "mysqladmin ping") {
		t.Errorf("finding %+v, want no readinessProbe that only connects", f)
	}
	if f := saw.finding(v1alpha1.ReasonProbeOnlyConnects); !strings.Contains(f.Fix, "/mysql") {
		t.Errorf("finding %+v, want a probe that logs in", f)
	}
}
