// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice_test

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
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// shellWords returns the arguments that a shell passes to kubectl if somebody pastes the command.
func shellWords(t *testing.T, command string) []string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "sh", "-c",
		`kubectl() { for word; do printf '%s\0' "$word"; done; }; `+command).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
	return strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
}

// apply does what kubectl would do on the command of a fix.
func apply(s *apptest.Outcome, command string) {
	s.T.Helper()
	words := shellWords(s.T, command)
	if len(words) != 9 || !slices.Equal(words[:3], []string{"-n", "shop", "patch"}) || words[5] != "--type" || words[7] != "-p" {
		s.T.Fatalf("%s has the words %q", command, words)
	}
	kinds := map[string]client.Object{"statefulset": &appsv1.StatefulSet{}, "deployment": &appsv1.Deployment{},
		"guardedstatefulapp":  &v1alpha1.GuardedStatefulApp{},
		"poddisruptionbudget": &policyv1.PodDisruptionBudget{}}
	patchTypes := map[string]types.PatchType{"strategic": types.StrategicMergePatchType, "merge": types.MergePatchType,
		"json": types.JSONPatchType}
	o := kinds[words[3]]
	o.SetNamespace("shop")
	o.SetName(words[4])
	if err := s.Patch(s.T.Context(), o, client.RawPatch(patchTypes[words[6]], []byte(words[8]))); err != nil {
		s.T.Fatalf("%s: %v", command, err)
	}
}

// updateBudgets does what the disruption controller would do on budgets of two pods.
func updateBudgets(s *apptest.Outcome) {
	s.T.Helper()
	var list policyv1.PodDisruptionBudgetList
	if err := s.List(s.T.Context(), &list); err != nil {
		s.T.Fatal(err)
	}
	for i := range list.Items {
		b := &list.Items[i]
		if b.Spec.MinAvailable == nil && b.Spec.MaxUnavailable != nil {
			b.Status.DesiredHealthy = 2 - b.Spec.MaxUnavailable.IntVal
		}
		if err := s.Status().Update(s.T.Context(), b); err != nil {
			s.T.Fatal(err)
		}
	}
}

// fixable are clusters with findings that a command clears.
var fixable = map[string]struct {
	reason string
	change func(*apptest.Cluster)
}{
	"a container without readinessProbe": {v1alpha1.ReasonReadinessProbeMissing, func(s *apptest.Cluster) {
		s.Template().Spec.Containers[0].ReadinessProbe = nil
	}},
	"a readinessProbe made of a probe with a quote in its path": {v1alpha1.ReasonReadinessProbeMissing, func(s *apptest.Cluster) {
		s.Template().Spec.Containers[0].ReadinessProbe = nil
		s.App.Spec.Health.Probes = []v1alpha1.Probe{{Name: "web",
			HTTPGet: &v1alpha1.HTTPProbe{Port: intstr.FromString("sql"), Path: "/it's?a=$b&c=`d`"}}}
	}},
	"replicas that may share a host": {v1alpha1.ReasonReplicasNotSpread, func(s *apptest.Cluster) {
		s.UseDeployment(2, appsv1.RecreateDeploymentStrategyType).Spec.Template.Spec.TopologySpreadConstraints = nil
		s.Claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteMany}
	}},
	"a probe that only opens a connection to a database": {v1alpha1.ReasonProbeOnlyConnects, func(s *apptest.Cluster) {
		s.App.Spec.Health.Probes = []v1alpha1.Probe{{Name: "sql", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromString("sql")}}}
	}},
	"a mesh proxy that answers for a database": {v1alpha1.ReasonProbeIntercepted, func(s *apptest.Cluster) {
		s.App.Spec.Health.Probes = []v1alpha1.Probe{apptest.TCPProbe}
		s.Pod.Spec.Containers = append(s.Pod.Spec.Containers, corev1.Container{Name: "istio-proxy"})
	}},
	"several replicas without budget": {v1alpha1.ReasonDisruptionBudgetMissing, func(s *apptest.Cluster) {
		s.RunReplicas("node-1", "node-2")
		s.Budgets = nil
	}},
	"a budget that forbids every eviction": {v1alpha1.ReasonEvictionForbidden, func(s *apptest.Cluster) {
		s.Budgets[0].Status.DesiredHealthy = 2
	}},
	"a rollout that waits for itself": {v1alpha1.ReasonRolloutWaits, func(s *apptest.Cluster) {
		s.UseDeployment(1, appsv1.RollingUpdateDeploymentStrategyType)
	}},
	"a rollout on a share": {v1alpha1.ReasonRolloutOverlaps, func(s *apptest.Cluster) {
		pod := &s.UseDeployment(1, appsv1.RollingUpdateDeploymentStrategyType).Spec.Template.Spec
		pod.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: pod.Volumes[0].Name}}
		s.Claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteMany}
	}},
	"an objective that is too short":                       {v1alpha1.ReasonRecoveryTooSlow, func(s *apptest.Cluster) { s.AimFor(99) }},
	"a pod that was killed at the end of its grace period": {v1alpha1.ReasonGracePeriodUsedUp, func(s *apptest.Cluster) { killPod(s, 0) }},
	"a pod without delay behind a Service": {v1alpha1.ReasonPreStopMissing, func(s *apptest.Cluster) {
		s.RunReplicas("node-1", "node-2")
		s.Services = []*corev1.Service{service("db", "10.0.0.7")}
	}},
	"Migrate on an older cluster": {v1alpha1.ReasonMigrateUnsupported, func(s *apptest.Cluster) {
		s.NoMutatingPolicies = true
		s.App.Spec.OnApplicationFailure.Action = "Migrate"
	}},
}

func service(selects, address string) *corev1.Service {
	return &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "front"},
		Spec: corev1.ServiceSpec{Selector: map[string]string{"runs": selects}, ClusterIP: address}}
}

// serveByTwo runs two replicas that are spread, behind a Service.
func serveByTwo(s *apptest.Cluster, v *corev1.Service) {
	s.RunReplicas("node-1", "node-2")
	addSpreadRule(s, corev1.LabelHostname)
	s.Services = []*corev1.Service{v}
}

// killPod ends the pod by SIGKILL, some time before the end of its 30 seconds.
func killPod(s *apptest.Cluster, early time.Duration) {
	s.StartPod()
	end := metav1.NewTime(time.Date(2026, 1, 2, 3, 4, 0, 0, time.UTC))
	s.Template().Spec.TerminationGracePeriodSeconds = ptr.To[int64](30)
	s.Pod.Spec.TerminationGracePeriodSeconds = ptr.To[int64](30)
	s.Pod.DeletionTimestamp, s.Pod.Finalizers = &end, []string{"example.com/wait"}
	s.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "db",
		State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{
			ExitCode: 137, Reason: "Error", FinishedAt: metav1.NewTime(end.Add(-early))}}}}
}

// TestStopsInOrder covers pods that stop as they should.
func TestStopsInOrder(t *testing.T) {
	for name, change := range map[string]func(*apptest.Cluster){
		"a container that kills itself early": func(s *apptest.Cluster) { killPod(s, 20*time.Second) },
		"a pod that Longhorn deleted as it started": func(s *apptest.Cluster) {
			killPod(s, 0)
			s.Pod.Status.ContainerStatuses[0].State.Terminated.StartedAt = metav1.NewTime(s.Pod.DeletionTimestamp.Add(-31 * time.Second))
		},
		"a pod that was deleted with less time than it asks for": func(s *apptest.Cluster) {
			killPod(s, 0)
			s.Pod.DeletionGracePeriodSeconds = ptr.To[int64](5)
		},
		"a pod that hung and was evicted": func(s *apptest.Cluster) {
			killPod(s, 0)
			s.App.Status.Repairs = []v1alpha1.AppRepair{{Number: 1, Action: "Restart", State: "Verified", Pod: "db-0", PodUID: "db-0",
				BeganAt: *s.Pod.DeletionTimestamp}}
		},
		"a headless Service":       func(s *apptest.Cluster) { serveByTwo(s, service("db", corev1.ClusterIPNone)) },
		"a Service for other pods": func(s *apptest.Cluster) { serveByTwo(s, service("web", "10.0.0.7")) },
		"a Service, and a preStop delay": func(s *apptest.Cluster) {
			serveByTwo(s, service("db", "10.0.0.7"))
			s.Template().Spec.Containers[0].Lifecycle = &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: 5}}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			s.Template().Labels = map[string]string{"runs": "db"}
			change(s)
			if found := s.Reconcile(t).App.Status.Findings; len(found) > 0 {
				t.Errorf("findings %+v", found)
			}
		})
	}
}

func TestFixClearsFinding(t *testing.T) {
	for name, test := range fixable {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			test.change(s)
			saw := s.Reconcile(t)
			at := slices.Index(apptest.Reasons(saw.App), test.reason)
			if at < 0 || saw.App.Status.Findings[at].Fix == "" {
				t.Fatalf("findings %+v, want %s with a fix", saw.App.Status.Findings, test.reason)
			}
			apply(saw, saw.App.Status.Findings[at].Fix)
			updateBudgets(saw)
			saw.Reconcile()
			if saw.Err != nil || slices.Contains(apptest.Reasons(saw.App), test.reason) {
				t.Errorf("after its fix: %+v, %v", saw.App.Status.Findings, saw.Err)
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
		"HTTP": {web, nil, corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Port: intstr.FromInt32(8008), Path: "/ready", Scheme: "HTTPS"}}},
		"gRPC": {v1alpha1.Probe{Name: "g", GRPC: &v1alpha1.GRPCProbe{Port: intstr.FromInt32(9000), Service: "db"}}, nil,
			corev1.ProbeHandler{GRPC: &corev1.GRPCAction{Port: 9000, Service: ptr.To("db")}}},
		"Redis": {v1alpha1.Probe{Name: "r", Redis: &v1alpha1.DatabaseProbe{Port: intstr.FromInt32(6379)}}, nil,
			corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt32(6379)}}},
		"a probe of another container": {web,
			[]corev1.Container{{Name: "web", ReadinessProbe: &corev1.Probe{}, Ports: []corev1.ContainerPort{{ContainerPort: 8008}}}},
			corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt32(5432)}}},
	} {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			s.App.Spec.Health.Probes = []v1alpha1.Probe{c.probe}
			s.Template().Spec.Containers[0].ReadinessProbe = nil
			s.Template().Spec.Containers = append(s.Template().Spec.Containers, c.beside...)
			saw := s.Reconcile(t)
			apply(saw, saw.App.Status.Findings[0].Fix)
			var set appsv1.StatefulSet
			if err := saw.Get(t.Context(), client.ObjectKeyFromObject(s.Workload), &set); err != nil {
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
var noise = map[string]func(*apptest.Cluster){
	"the only replica has no preStop delay": func(s *apptest.Cluster) { s.Services = []*corev1.Service{service("db", "10.0.0.7")} },
	"a Service leads to the primary alone": func(s *apptest.Cluster) {
		serveByTwo(s, service("db", "10.0.0.7"))
		s.Pod.Labels["role"], s.Services[0].Spec.Selector["role"] = "primary", "primary"
	},
	"a webhook gave the pods a delay and a rule": func(s *apptest.Cluster) {
		s.Pod.Spec.Containers[0].Lifecycle = &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{}}
		s.Pod.Spec.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{}}
		s.RunReplicas("node-1", "node-2")
		s.Services = []*corev1.Service{service("db", "10.0.0.7")}
	},
	"an operator writes pods without delay and readinessProbe": func(s *apptest.Cluster) {
		serveByTwo(s, service("db", "10.0.0.7"))
		s.Template().Spec.Containers[0].ReadinessProbe = nil
		s.Workload.SetOwnerReferences(byOperator)
	},
	"a helper has no readinessProbe": func(s *apptest.Cluster) {
		pod := &s.Template().Spec
		pod.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "data"}}
		pod.Containers = slices.Insert(pod.Containers, 0,
			corev1.Container{Name: "reloader", Ports: []corev1.ContainerPort{{ContainerPort: 8080}}},
			corev1.Container{Name: "backup", VolumeMounts: []corev1.VolumeMount{{Name: "data"}}})
		s.Pod.Spec = *pod
	},
	"an operator's database and its backup server on one host": func(s *apptest.Cluster) {
		s.RunReplicas("node-1", "node-1")
		s.Workload.SetOwnerReferences(byOperator)
		s.App.Spec.WorkloadRef = &v1alpha1.WorkloadReference{Kind: "Database", Name: "db"}
		s.MorePods[0].Spec.Containers[0].Name = "backup"
		s.MorePods[0].Spec.Volumes[0].PersistentVolumeClaim.ReadOnly = true
	},
	"a budget for the role that one pod has": func(s *apptest.Cluster) {
		serveByTwo(s, service("web", ""))
		s.Pod.Labels["role"], s.Budgets[0].Spec.Selector.MatchLabels["role"] = "primary", "primary"
		s.Budgets[0].Status.ExpectedPods = 1
	},
	"a budget for each role": func(s *apptest.Cluster) {
		serveByTwo(s, service("web", ""))
		s.Budgets = append(s.Budgets, apptest.NewBudget("replicas"))
		s.Pod.Labels["role"], s.Budgets[0].Spec.Selector.MatchLabels["role"] = "primary", "primary"
		s.MorePods[0].Labels["role"], s.Budgets[1].Spec.Selector.MatchLabels["role"] = "replica", "replica"
	},
	"replicas on local volumes of different hosts": func(s *apptest.Cluster) {
		s.RunReplicas("node-1", "node-2")
		s.SetVolumeSource(corev1.PersistentVolumeSource{Local: &corev1.LocalVolumeSource{}})
	},
	"a share that is meant for many hosts": func(s *apptest.Cluster) {
		s.Claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteMany}
		s.SetVolumeSource(corev1.PersistentVolumeSource{NFS: &corev1.NFSVolumeSource{}})
	},
}

var byOperator = []metav1.OwnerReference{{APIVersion: "db.example.com/v1", Kind: "Database", Name: "db", UID: "o",
	Controller: ptr.To(true)}}

func TestNoNoise(t *testing.T) {
	for name, change := range noise {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			change(s)
			s.Reconcile(t).ExpectCondition(v1alpha1.ConditionPostureClean, metav1.ConditionTrue, v1alpha1.ReasonNoFindings)
		})
	}
}

// TestNoFixForWhatHasASource installs everything that a fix would patch with Helm.
func TestNoFixForWhatHasASource(t *testing.T) {
	for name, test := range fixable {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			test.change(s)
			objects := []client.Object{s.App, s.Workload}
			for _, b := range s.Budgets {
				objects = append(objects, b)
			}
			for _, o := range objects {
				o.SetAnnotations(map[string]string{"meta.helm.sh/release-name": "shop"})
			}
			if f := finding(s.Reconcile(t), test.reason); f.Fix != "" || !strings.Contains(f.Message, "at its source, Helm release shop: ") {
				t.Errorf("finding %+v, want no fix and the field to change", f)
			}
		})
	}
}

func TestNoFixAgainstAnOperator(t *testing.T) {
	s := apptest.NewCluster()
	s.RunReplicas("node-1", "node-1")
	s.Workload.SetOwnerReferences(byOperator)
	if f := finding(s.Reconcile(t), v1alpha1.ReasonReplicasOnOneHost); f.Fix != "" ||
		!strings.Contains(f.Message, "at its source, Database db: add topologySpreadConstraints") {
		t.Errorf("finding %+v, want no fix and the field to change", f)
	}
	s = apptest.NewCluster()
	s.RunReplicas("node-1", "node-1")
	s.Workload.SetOwnerReferences(byOperator)
	addSpreadRule(s, corev1.LabelHostname)
	if f := finding(s.Reconcile(t), v1alpha1.ReasonReplicasOnOneHost); f.Fix != "" || !strings.Contains(f.Message, "delete one of the pods") {
		t.Errorf("finding %+v, want no restart of the rollout", f)
	}
}

// TestNoBareConnectionsToMySQL: it blocks the address of a client that does not log in.
func TestNoBareConnectionsToMySQL(t *testing.T) {
	s := apptest.NewCluster()
	s.Template().Spec.Containers[0].ReadinessProbe = nil
	s.App.Spec.Health.Probes = []v1alpha1.Probe{{Name: "greets", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromInt32(3306), Expect: "mysql"}}}
	saw := s.Reconcile(t)
	if f := finding(saw, v1alpha1.ReasonReadinessProbeMissing); f.Fix != "" || !strings.Contains(f.Message, "mysqladmin ping") {
		t.Errorf("finding %+v, want no readinessProbe that only connects", f)
	}
	if f := finding(saw, v1alpha1.ReasonProbeOnlyConnects); !strings.Contains(f.Fix, "/mysql") {
		t.Errorf("finding %+v, want a probe that logs in", f)
	}
}
