// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp_test

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

func ipmi(name, host string, timeout, settle int32) v1alpha1.FencingMethod {
	return v1alpha1.FencingMethod{Name: name, TimeoutSeconds: timeout, SettleSeconds: settle,
		IPMI: &v1alpha1.IPMIMethod{Hosts: []v1alpha1.HostDevice{{NodeName: host, Address: "192.0.2.9"}}}}
}

// aimFor sets an objective for an app that starts within 60 s, on one of three hosts whose device is ready and needs 5 and
// 20 s.
func (s *testCluster) aimFor(seconds int32, more ...v1alpha1.FencingMethod) {
	s.startPod()
	s.app.Spec.Objectives = &v1alpha1.Objectives{RecoverWithinSeconds: &seconds}
	s.app.Spec.OnHostLoss.ConfirmAfterSeconds, s.app.Spec.Health.StartupSeconds = 15, 60
	s.profile = &v1alpha1.FencingProfile{ObjectMeta: metav1.ObjectMeta{Name: "rack"}, Spec: v1alpha1.FencingProfileSpec{
		NodeSelector: metav1.LabelSelector{MatchLabels: map[string]string{"rack": "a"}}, Levels: []v1alpha1.FencingLevel{{Methods: append([]v1alpha1.FencingMethod{ipmi("bmc", "node-1", 5, 20)}, more...)}}}}
	s.profile.Status.Readiness = []v1alpha1.HostReadiness{{NodeName: "node-1", Method: "bmc", Ready: "True"}}
	s.budget = v1alpha1.FenceBudget{Count: 2, WindowSeconds: 3600}
	s.hosts = []*corev1.Node{host("node-1", "a"), host("node-2", "b"), host("node-3", "b")}
	for _, h := range s.hosts {
		h.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	}
}

// addNeighbour puts a pod of an accepted app on the first host.
func (s *testCluster) addNeighbour(namespace string, mode v1alpha1.Mode) {
	other := newApp("trial", 1, "Deployment")
	other.Namespace, other.Spec.Mode = namespace, mode
	other.Status = v1alpha1.GuardedStatefulAppStatus{Members: []v1alpha1.Member{{Pod: "trial-0", PodUID: "trial-0", Host: "node-1"}},
		Conditions: []metav1.Condition{{Type: v1alpha1.ConditionAccepted, Status: metav1.ConditionTrue}}}
	s.others = append(s.others, other)
}

func TestForecastInStatus(t *testing.T) {
	const moves, inPlace, held = v1alpha1.OutcomeMoves, v1alpha1.OutcomeRestartsInPlace, v1alpha1.OutcomeStaysHeld
	for name, test := range map[string]struct {
		change        func(*testCluster)
		outcome       v1alpha1.Outcome
		reason, words string
	}{
		"all is well":    {func(*testCluster) {}, moves, "Fenced", "within 1m59s"},
		"a local volume": {func(s *testCluster) { s.restrictVolume("rack", corev1.NodeSelectorOpIn, "a") }, inPlace, "NoOtherHost", "node-2 cannot use its volume"},
		"no profile":     {func(s *testCluster) { s.profile = nil }, held, "NoFencingMethod", "no FencingProfile"},
		"an unready device": {func(s *testCluster) {
			s.profile.Status.Readiness[0].Ready, s.profile.Status.Readiness[0].Reason = "False", "DeviceDenied"
		}, held, "NoFencingMethod", "bmc: DeviceDenied"},
		"no budget":         {func(s *testCluster) { s.budget.Count = 0 }, held, "BudgetSpent", "if it loses power, the pod serves on another host"},
		"two hosts":         {func(s *testCluster) { s.hosts = s.hosts[:2] }, held, "NoContrast", "no third host"},
		"maintenance":       {func(s *testCluster) { s.hosts[0].Annotations = map[string]string{v1alpha1.AnnotationMaintenance: "1h"} }, held, "Maintenance", ""},
		"its own mode":      {func(s *testCluster) { s.app.Spec.Mode = v1alpha1.ModeShadow }, held, "ModeShadow", ""},
		"a neighbour":       {func(s *testCluster) { s.addNeighbour("shop", v1alpha1.ModeShadow) }, held, v1alpha1.ReasonNeighbour, "(shop/trial) has mode Shadow; if it loses power, the pod serves on another host"},
		"another team":      {func(s *testCluster) { s.addNeighbour("team", v1alpha1.ModePaused) }, held, v1alpha1.ReasonNeighbour, "(an app of another namespace"},
		"one that observes": {func(s *testCluster) { s.addNeighbour("team", v1alpha1.ModeObserve) }, moves, "Fenced", ""},
		"one without a veto": {func(s *testCluster) {
			s.addNeighbour("team", v1alpha1.ModeShadow)
			s.profile.Spec.Apps.PreventFence = v1alpha1.RightDeny
		}, moves, "Fenced", ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTestCluster()
			s.aimFor(3600)
			test.change(s)
			saw := s.reconcile(t)
			f := saw.app.Status.IfHostDies
			if f == nil || f.Outcome != test.outcome || f.Reason != test.reason || !strings.Contains(f.Message, test.words) || strings.Contains(f.Message, "team/") {
				t.Fatalf("forecast %+v (%v)", f, saw.err)
			}
			if test.reason == v1alpha1.ReasonNeighbour {
				saw.expectCondition(v1alpha1.ConditionFencingReady, metav1.ConditionFalse, test.reason, test.words)
				saw.expectCondition(v1alpha1.ConditionReady, metav1.ConditionFalse, v1alpha1.ReasonNotAllWell)
			}
		})
	}
}

const cephWaits = "+ the timeout of the old client in driver cephfs.csi.ceph.com 70 +"

// onCephFS gives the first host, in its boot 2, a record of its storage clients.
func onCephFS(record string) func(*testCluster) {
	return func(s *testCluster) {
		s.aimFor(119)
		s.useDriver("cephfs.csi.ceph.com")
		s.hosts[0].Status.NodeInfo.BootID, s.hosts[0].Annotations = "2", map[string]string{v1alpha1.AnnotationStorageClients: record}
		s.hosts[1].Status.Addresses = []corev1.NodeAddress{{Address: "192.0.2.2"}}
	}
}

// recoveryCases have a part of the finding's message, or none.
var recoveryCases = map[string]struct {
	change func(*testCluster)
	words  string
}{
	"settings that meet the objective": {func(s *testCluster) { s.aimFor(119) }, ""},
	"a second too slow": {func(s *testCluster) { s.aimFor(118) },
		"119 s (the wait for the hosts' leases 24 + the calls to method bmc and its settleSeconds 35 + health.startupSeconds 60)"},
	"no objective": {func(s *testCluster) {
		s.aimFor(99)
		s.app.Spec.Objectives.RecoverWithinSeconds = nil
	}, ""},
	"a second method":               {func(s *testCluster) { s.aimFor(119, ipmi("pdu", "node-1", 60, 60)) }, "359 s ("},
	"a method for another host":     {func(s *testCluster) { s.aimFor(119, ipmi("other", "node-2", 60, 60)) }, ""},
	"a profile that waits longer":   {func(s *testCluster) { s.aimFor(119); s.profile.Spec.Floors.ConfirmAfterSeconds = 25 }, "120 s (the host's confirmAfterSeconds 25 +"},
	"a profile for other hosts":     {func(s *testCluster) { s.aimFor(99); s.profile.Spec.NodeSelector.MatchLabels["rack"] = "b" }, ""},
	"storage that waits":            {func(s *testCluster) { s.aimFor(119); s.useDriver("ebs.csi.aws.com") }, "+ the detach in driver ebs.csi.aws.com 60 +"},
	"Ceph":                          {onCephFS(""), cephWaits},
	"Ceph with a blocklist":         {onCephFS(`{"bootID":"2","clients":[{"class":"c","address":"192.0.2.1"}]}`), "+ the blocklist in driver cephfs.csi.ceph.com 5 +"},
	"an address of another boot":    {onCephFS(`{"bootID":"1","clients":[{"class":"c","address":"192.0.2.1"}]}`), cephWaits},
	"an inherited address":          {onCephFS(`{"bootID":"2","clients":[{"class":"c","address":"192.0.2.1","inherited":true}]}`), cephWaits},
	"an address of another host":    {onCephFS(`{"bootID":"2","clients":[{"class":"c","address":"192.0.2.2"}]}`), cephWaits},
	"a lease that is late too late": {func(s *testCluster) { s.aimFor(119); s.leaseStaleSeconds = 160 }, "157 s (the wait for the hosts' leases 62 +"},
}

func TestRecoveryTime(t *testing.T) {
	for name, test := range recoveryCases {
		t.Run(name, func(t *testing.T) {
			s := newTestCluster()
			test.change(s)
			saw := s.reconcile(t)
			at := slices.Index(reasons(saw.app), v1alpha1.ReasonRecoveryTooSlow)
			if at < 0 != (test.words == "") || saw.err != nil {
				t.Fatalf("findings %+v, want %q (%v)", saw.app.Status.Findings, test.words, saw.err)
			}
			if at >= 0 && !strings.Contains(saw.app.Status.Findings[at].Message, test.words) {
				t.Errorf("message %s\nlacks %s", saw.app.Status.Findings[at].Message, test.words)
			}
		})
	}
}

func TestNoFixBeyondTheLongestObjective(t *testing.T) {
	s := newTestCluster()
	s.aimFor(86400)
	s.app.Spec.Health.StartupSeconds = 86400
	if found := s.reconcile(t).app.Status.Findings; len(found) != 1 || found[0].Fix != "" {
		t.Errorf("findings %+v, want one without fix", found)
	}
}
