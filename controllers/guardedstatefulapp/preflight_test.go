// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp_test

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/clock"
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// appLabel returns the app that the pod's label names.
func appLabel(s *apptest.Outcome) string { return podLabels(s)[v1alpha1.LabelApp] }

func podLabels(s *apptest.Outcome) map[string]string {
	s.T.Helper()
	var p corev1.Pod
	if err := s.Get(s.T.Context(), types.NamespacedName{Namespace: "shop", Name: "db-0"}, &p); err != nil {
		s.T.Fatal(err)
	}
	return p.Labels
}

// refused are clusters whose app is not accepted, with the reason and parts of the message.
var refused = map[string]struct {
	change func(*apptest.Cluster)
	reason string
	words  []string
}{
	"a StatefulSet that does not exist": {func(s *apptest.Cluster) { s.Workload = nil }, v1alpha1.ReasonWorkloadMissing, []string{"no StatefulSet shop/db", "spec.workloadRef.name"}},
	"a selector that finds no pod": {func(s *apptest.Cluster) {
		s.App.Spec = v1alpha1.GuardedStatefulAppSpec{PodSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"runs": "else"}}}
	}, v1alpha1.ReasonWorkloadMissing, []string{"spec.podSelector selects no pod"}},
	"an older app guards the workload": {func(s *apptest.Cluster) {
		s.Others = append(s.Others, apptest.NewApp("older", 1, "StatefulSet"))
	}, v1alpha1.ReasonWorkloadTaken, []string{"StatefulSet db", "GuardedStatefulApp older", "delete one of the two"}},
	"an app created in the same second with an earlier name guards the workload": {func(s *apptest.Cluster) {
		s.Others = append(s.Others, apptest.NewApp("aap", 2, "StatefulSet"))
	}, v1alpha1.ReasonWorkloadTaken, []string{"GuardedStatefulApp aap"}},
	"an older app guards one of the pods": {func(s *apptest.Cluster) {
		older := apptest.NewApp("older", 1, "StatefulSet")
		older.Spec = v1alpha1.GuardedStatefulAppSpec{PodSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"runs": "db"}}}
		s.Others = append(s.Others, older)
	}, v1alpha1.ReasonWorkloadTaken, []string{"GuardedStatefulApp older"}},
	"terminationGracePeriodSeconds is 0": {func(s *apptest.Cluster) {
		s.Template().Spec.TerminationGracePeriodSeconds = ptr.To[int64](0)
	}, v1alpha1.ReasonPreflightFailed, []string{"terminationGracePeriodSeconds is 0", "set at least 1"}},
	"a toleration of every taint": {func(s *apptest.Cluster) {
		s.Template().Spec.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
	}, v1alpha1.ReasonPreflightFailed, []string{"tolerates every taint", "name the keys"}},
	"only a generic ephemeral volume": {func(s *apptest.Cluster) {
		volumes := &s.Template().Spec.Volumes
		*volumes, s.Pod.Spec.Volumes = []corev1.Volume{scratch}, []corev1.Volume{scratch}
	}, v1alpha1.ReasonPreflightFailed, []string{"volume scratch is a generic ephemeral volume"}},
	"a probe of a port that no container has": {func(s *apptest.Cluster) {
		s.App.Spec.Health.Probes = []v1alpha1.Probe{{Name: "up", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromString("http")}}}
	}, v1alpha1.ReasonPreflightFailed, []string{`spec.health.probes[up] names port "http"`}},
	"no PersistentVolumeClaim": {func(s *apptest.Cluster) {
		s.Template().Spec.Volumes, s.Pod.Spec.Volumes = nil, nil
	}, v1alpha1.ReasonNoVolumes, []string{"StatefulSet db uses no PersistentVolumeClaim"}},
	"strategy RollingUpdate on a claim for one host before Kubernetes 1.36": {func(s *apptest.Cluster) {
		s.NoMutatingPolicies = true
		s.UseDeployment(1, appsv1.RollingUpdateDeploymentStrategyType)
	}, v1alpha1.ReasonPreflightFailed, []string{"Deployment db", "RollingUpdate", "claim data", `"rollingUpdate":null`, "spec.strategy.type to Recreate at its source"}},
	"default strategy on a claim for one host before Kubernetes 1.36": {func(s *apptest.Cluster) {
		s.NoMutatingPolicies = true
		s.UseDeployment(1, "")
	}, v1alpha1.ReasonPreflightFailed, []string{"spec.strategy.type to Recreate"}},
	"strategy RollingUpdate on a claim for one pod before Kubernetes 1.36": {func(s *apptest.Cluster) {
		s.NoMutatingPolicies = true
		s.UseDeployment(2, appsv1.RollingUpdateDeploymentStrategyType)
		s.Claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOncePod}
	}, v1alpha1.ReasonPreflightFailed, []string{"claim data"}},
	"strategy RollingUpdate on a claim with ReadWriteMany and another mode before Kubernetes 1.36": {func(s *apptest.Cluster) {
		s.NoMutatingPolicies = true
		s.UseDeployment(2, appsv1.RollingUpdateDeploymentStrategyType)
		s.Claim.Spec.AccessModes = append(s.Claim.Spec.AccessModes, corev1.ReadWriteMany)
	}, v1alpha1.ReasonPreflightFailed, []string{"claim data"}},
	"strategy RollingUpdate on a missing claim before Kubernetes 1.36": {func(s *apptest.Cluster) {
		s.NoMutatingPolicies = true
		s.UseDeployment(2, appsv1.RollingUpdateDeploymentStrategyType)
		s.Claim.Name = "else"
	}, v1alpha1.ReasonPreflightFailed, []string{"claim data"}},
}

func TestPreflightRefuses(t *testing.T) {
	for name, test := range refused {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			test.change(s)
			saw := s.Reconcile(t)
			saw.ExpectCondition(v1alpha1.ConditionAccepted, metav1.ConditionFalse, test.reason, test.words...)
			saw.ExpectCondition(v1alpha1.ConditionProtected, metav1.ConditionFalse, test.reason)
			if len(saw.App.Finalizers) != 0 || appLabel(saw) != "" {
				t.Errorf("the app has finalizers %v, its pod the app label %q", saw.App.Finalizers, appLabel(saw))
			}
		})
	}
}

// accepted are clusters that resemble refused ones but can be guarded.
var accepted = map[string]func(*apptest.Cluster){
	"a StatefulSet":                       func(*apptest.Cluster) {},
	"a Deployment with strategy Recreate": func(s *apptest.Cluster) { s.UseDeployment(1, appsv1.RecreateDeploymentStrategyType) },
	"strategy RollingUpdate on a claim for many hosts": func(s *apptest.Cluster) {
		s.UseDeployment(2, appsv1.RollingUpdateDeploymentStrategyType)
		s.Claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteMany, corev1.ReadOnlyMany}
	},
	"strategy RollingUpdate on a claim for one host": func(s *apptest.Cluster) { s.UseDeployment(1, appsv1.RollingUpdateDeploymentStrategyType) },
	"a kind as people type it": func(s *apptest.Cluster) {
		s.App.Spec.WorkloadRef = &v1alpha1.WorkloadReference{Kind: "statefulset", Name: "db"}
	},
	"a younger app on the same workload":         func(s *apptest.Cluster) { s.Others = append(s.Others, apptest.NewApp("younger", 3, "StatefulSet")) },
	"an older app on a workload of another kind": func(s *apptest.Cluster) { s.Others = append(s.Others, apptest.NewApp("older", 1, "Deployment")) },
	"an older app in another namespace": func(s *apptest.Cluster) {
		older := apptest.NewApp("older", 1, "StatefulSet")
		older.Namespace = "lab"
		s.Others = append(s.Others, older)
	},
	"a toleration with a key": func(s *apptest.Cluster) {
		s.Template().Spec.Tolerations = []corev1.Toleration{{Key: "node.kubernetes.io/unreachable", Operator: corev1.TolerationOpExists}}
	},
	"a probe of a port by its name": func(s *apptest.Cluster) {
		s.App.Spec.Health.Probes = []v1alpha1.Probe{{Name: "up", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromString("sql")}}}
	},
	"a probe of a port of a native sidecar": func(s *apptest.Cluster) {
		s.App.Spec.Health.Probes = []v1alpha1.Probe{{Name: "up", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromString("pool")}}}
		s.Template().Spec.InitContainers = []corev1.Container{{Name: "pooler", RestartPolicy: ptr.To(corev1.ContainerRestartPolicyAlways),
			Ports: []corev1.ContainerPort{{Name: "pool", ContainerPort: 6432}}}}
	},
}

func TestPreflightAccepts(t *testing.T) {
	for name, change := range accepted {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			change(s)
			saw := s.Reconcile(t)
			saw.ExpectCondition(v1alpha1.ConditionAccepted, metav1.ConditionTrue, v1alpha1.ReasonAccepted)
			if !slices.Contains(saw.App.Finalizers, v1alpha1.FinalizerApp) || appLabel(saw) != "app" {
				t.Errorf("the app has finalizers %v, its pod the app label %q", saw.App.Finalizers, appLabel(saw))
			}
		})
	}
}

const noAccounts = "--use-service-account-credentials"

// protectedCases are clusters whose app is accepted, with the condition Protected.
var protectedCases = map[string]struct {
	change func(*apptest.Cluster)
	status metav1.ConditionStatus
	reason string
	words  []string
}{
	"the policies are proven": {func(*apptest.Cluster) {}, metav1.ConditionTrue, v1alpha1.ReasonPoliciesEffective, nil},

	"no GuardConfig": {func(s *apptest.Cluster) { s.Effective = "" }, metav1.ConditionUnknown, v1alpha1.ReasonPoliciesNotProven, []string{"not been tested yet"}},
	"the policies allowed a test request": {func(s *apptest.Cluster) {
		s.Effective = metav1.ConditionFalse
	}, metav1.ConditionFalse, v1alpha1.ReasonPoliciesNotProven, []string{"what the canary found"}},
	"the policies could not be tested": {func(s *apptest.Cluster) {
		s.Effective = metav1.ConditionUnknown
	}, metav1.ConditionFalse, v1alpha1.ReasonPoliciesNotProven, []string{"what the canary found"}},
	"an older API server whose policies are not proven": {func(s *apptest.Cluster) {
		s.NoMutatingPolicies, s.Effective = true, ""
	}, metav1.ConditionUnknown, v1alpha1.ReasonPoliciesNotProven, nil},

	"an older API server": {func(s *apptest.Cluster) { s.NoMutatingPolicies = true }, metav1.ConditionTrue, v1alpha1.ReasonPoliciesEffective, nil},

	"no service account for the node controller": {func(s *apptest.Cluster) {
		s.Accounts = s.Accounts[1:]
	}, metav1.ConditionFalse, v1alpha1.ReasonPartiallyProtected, []string{noAccounts, "kube-system/node-controller"}},
	"no service account for the attach/detach controller": {func(s *apptest.Cluster) {
		s.Accounts = s.Accounts[:2]
	}, metav1.ConditionFalse, v1alpha1.ReasonPartiallyProtected, []string{noAccounts, "kube-system/attachdetach-controller"}},
	"no service account for the pod garbage collector": {func(s *apptest.Cluster) {
		s.Accounts = []string{"node-controller", "attachdetach-controller"}
	}, metav1.ConditionFalse, v1alpha1.ReasonPartiallyProtected, []string{noAccounts, "kube-system/pod-garbage-collector"}},
}

func TestProtectedCondition(t *testing.T) {
	for name, test := range protectedCases {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			test.change(s)
			saw := s.Reconcile(t)
			saw.ExpectCondition(v1alpha1.ConditionProtected, test.status, test.reason, test.words...)
		})
	}
}

func TestProtectedOnceControllersHaveAccounts(t *testing.T) {
	s := apptest.NewCluster()
	s.Accounts = nil
	saw := s.Reconcile(t)
	saw.ExpectCondition(v1alpha1.ConditionProtected, metav1.ConditionFalse, v1alpha1.ReasonPartiallyProtected, noAccounts)
	for _, name := range apptest.NewCluster().Accounts {
		if err := saw.Create(t.Context(), &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: name}}); err != nil {
			t.Fatal(err)
		}
	}
	saw.Reconcile()
	saw.ExpectCondition(v1alpha1.ConditionProtected, metav1.ConditionTrue, v1alpha1.ReasonPoliciesEffective)
}

func TestNotProtectedIfAccountsUnreadable(t *testing.T) {
	s := apptest.NewCluster()
	s.AccountsUnreadable = true
	saw := s.Reconcile(t)
	if saw.Err == nil || !strings.Contains(saw.Err.Error(), "get service account node-controller: no answer") {
		t.Errorf("error %v, want the failed read", saw.Err)
	}
	if meta.IsStatusConditionTrue(saw.App.Status.Conditions, v1alpha1.ConditionProtected) {
		t.Error("the app is Protected although the service accounts could not be read")
	}
}

// TestRefusedAppKeepsLabels checks that labels stay on an app that was accepted before: its pods may still write.
func TestRefusedAppKeepsLabels(t *testing.T) {
	s := apptest.NewCluster()
	saw := s.Reconcile(t)
	set := &appsv1.StatefulSet{}
	if err := saw.Get(t.Context(), client.ObjectKeyFromObject(s.Workload), set); err != nil {
		t.Fatal(err)
	}
	set.Spec.Template.Spec.TerminationGracePeriodSeconds = ptr.To[int64](0)
	if err := saw.Update(t.Context(), set); err != nil {
		t.Fatal(err)
	}
	saw.Reconcile()
	saw.ExpectCondition(v1alpha1.ConditionAccepted, metav1.ConditionFalse, v1alpha1.ReasonPreflightFailed)
	saw.ExpectCondition(v1alpha1.ConditionProtected, metav1.ConditionFalse, v1alpha1.ReasonPreflightFailed, "still held")
	if !slices.Contains(saw.App.Finalizers, v1alpha1.FinalizerApp) || appLabel(saw) != "app" {
		t.Errorf("the app has finalizers %v, its pod the app label %q", saw.App.Finalizers, appLabel(saw))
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
			s := apptest.NewCluster()
			s.App.Spec.Mode, s.App.Spec.OnKubeletFailure.Traffic = c.mode, c.traffic
			s.Pod.Labels = map[string]string{v1alpha1.LabelApp: "app", v1alpha1.LabelTraffic: before}
			if before == "" {
				delete(s.Pod.Labels, v1alpha1.LabelTraffic)
			}
			saw := s.Reconcile(t)
			if got := podLabels(saw)[v1alpha1.LabelTraffic]; got != c.want || saw.Err != nil {
				t.Errorf("%s, label %q before: %q, want %q (%v)", c.name, before, got, c.want, saw.Err)
			}
			if err := saw.Delete(t.Context(), &saw.App); err != nil {
				t.Fatal(err)
			}
			key := types.NamespacedName{Namespace: "shop", Name: "app"}
			if _, err := saw.Reconciler.Reconcile(t.Context(), ctrl.Request{NamespacedName: key}); err != nil {
				t.Fatal(err)
			}
			if got := podLabels(saw); got[v1alpha1.LabelTraffic] != "" || got[v1alpha1.LabelApp] != "" {
				t.Errorf("%s: labels %v after the app was deleted", c.name, got)
			}
		}
	}
}

// TestVerdictAppDownOnHealthyHost covers an application that fails on a host without an incident.
func TestVerdictAppDownOnHealthyHost(t *testing.T) {
	s := apptest.NewCluster()
	s.App.Spec.Health = v1alpha1.Health{Probes: []v1alpha1.Probe{apptest.TCPProbe}}
	s.StartPod()
	saw := s.Reconcile(t)
	if got := saw.App.Status; got.Verdict != verdict.Healthy.String() || got.Members[0].Verdict != verdict.Healthy.String() {
		t.Fatalf("before it is probed: %+v", got)
	}
	var stopped atomic.Bool
	saw.ProbeUntil(t, func(context.Context, string, string) (net.Conn, error) {
		if stopped.Load() {
			return nil, syscall.ECONNREFUSED
		}
		here, there := net.Pipe()
		return here, there.Close()
	}, func() bool {
		now := saw.App.Status.Members[0].Healthy
		stopped.CompareAndSwap(false, now == evidence.ServingYes.String())
		return now == evidence.ServingNo.String()
	})
	if got := saw.App.Status; got.Verdict != verdict.AppDown.String() || got.Host != "node-1" || got.Members[0].Verdict != verdict.AppDown.String() || got.Members[0].Answer != "Closed" || got.Incident != "" {
		t.Errorf("status is %+v", got)
	}

	saw.Reconciler.Prober = observation.NewProber(monotonic.NewClock(clock.RealClock{}), func(string) {})
	saw.Reconcile()
	if got := saw.App.Status; got.Verdict != verdict.AppDown.String() || got.Members[0].Healthy != evidence.ServingUnread.String() {
		t.Errorf("the next leader reports verdict %s, healthy %s before its first probe, want AppDown to stay", got.Verdict, got.Members[0].Healthy)
	}
	saw.ProbeUntil(t, func(context.Context, string, string) (net.Conn, error) {
		here, there := net.Pipe()
		t.Cleanup(func() { there.Close() })
		return here, nil
	}, func() bool { return saw.App.Status.Verdict == verdict.Healthy.String() })
}

// TestObservableCondition covers a probe that never passed, and a cluster with too few hosts.
func TestObservableCondition(t *testing.T) {
	s := apptest.NewCluster()
	s.App.Spec.Health.Probes = []v1alpha1.Probe{apptest.TCPProbe}
	s.StartPod()
	saw := s.Reconcile(t)
	saw.Reconciler.AssumeKubeletPorts(3)
	saw.Reconcile()
	saw.ExpectCondition(v1alpha1.ConditionObservable, metav1.ConditionUnknown, v1alpha1.ReasonPending, "the probes of db-0 have not passed yet")
	saw.ProbeUntil(t, func(context.Context, string, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }, func() bool {
		return meta.FindStatusCondition(saw.App.Status.Conditions, v1alpha1.ConditionObservable).Reason == v1alpha1.ReasonProbesUnheard
	})
	saw.ExpectCondition(v1alpha1.ConditionObservable, metav1.ConditionFalse, v1alpha1.ReasonProbesUnheard, "probe tcp of db-0, port 5432", "connection refused", "correct port or path")
	if got := saw.App.Status.Verdict; got != verdict.Unknown.String() {
		t.Errorf("the verdict on an app whose probe never passed is %s", got)
	}

	for _, agents := range []bool{false, true} {
		saw := apptest.NewCluster().Reconcile(t)
		var config v1alpha1.GuardConfig
		if err := saw.Get(t.Context(), types.NamespacedName{Name: v1alpha1.GuardConfigName}, &config); err != nil {
			t.Fatal(err)
		}
		config.Spec.Witness.Enabled = agents
		if err := saw.Update(t.Context(), &config); err != nil {
			t.Fatal(err)
		}
		saw.Reconcile()
		saw.ExpectCondition(v1alpha1.ConditionObservable, metav1.ConditionFalse, v1alpha1.ReasonTooFewHosts, "the cluster has two nodes", "add a node")
	}
}

func TestReadyNamesTheCause(t *testing.T) {
	s := apptest.NewCluster()
	s.App.Spec.WorkloadRef.Name = "typo"
	if got := apptest.MessageOf(&s.Reconcile(t).App.Status, v1alpha1.ConditionReady); !strings.HasPrefix(got, "Accepted is False: ") || !strings.Contains(got, "shop/typo") {
		t.Errorf("Ready says %q", got)
	}
}

func TestVerdictOfPodWithoutAddress(t *testing.T) {
	s := apptest.NewCluster()
	s.StartPod()
	s.Pod.Status.PodIP, s.Pod.Status.PodIPs = "", nil // its host has rebooted, and cannot mount the volume
	if got := s.Reconcile(t).App.Status.Verdict; got != "Unknown" {
		t.Errorf("verdict %s", got)
	}
}

var scratch = corev1.Volume{Name: "scratch", VolumeSource: corev1.VolumeSource{Ephemeral: &corev1.EphemeralVolumeSource{}}}

func TestEphemeralVolumeBesideClaim(t *testing.T) {
	s := apptest.NewCluster()
	s.Pod.Spec.Volumes = append(s.Pod.Spec.Volumes, scratch)
	s.Template().Spec.Volumes = s.Pod.Spec.Volumes
	out := s.Reconcile(t)
	out.ExpectCondition(v1alpha1.ConditionProtected, metav1.ConditionTrue, v1alpha1.ReasonPoliciesEffective)
	if claims := out.App.Status.Members[0].Claims; !slices.Equal(claims, []string{"data"}) {
		t.Errorf("the guarded claims are %v", claims)
	}
}

// TestAppWhoseWorkloadIsGonePromisesNothing follows a chart that turns its Deployment into a StatefulSet.
func TestAppWhoseWorkloadIsGonePromisesNothing(t *testing.T) {
	s := apptest.NewCluster()
	s.App.Spec.WorkloadRef.Kind, s.App.Finalizers = "Deployment", []string{v1alpha1.FinalizerApp}
	s.Reconcile(t).ExpectCondition(v1alpha1.ConditionProtected, metav1.ConditionFalse, v1alpha1.ReasonWorkloadMissing, "the workload is gone", "is not guarded")
}
