// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp_test

import (
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// The pod db-0 was lost on node-2, and its successor runs on node-1. The incident has not noted yet that it serves.
func TestAppThatServesAgainDoesNotShowTheLostNode(t *testing.T) {
	type incident = v1alpha1.HostIncidentStatus
	for name, c := range map[string]struct {
		change func(*apptest.Cluster, *incident)
		// shown is true if the app still shows the incident when db-0 serves.
		shown bool
	}{
		"the only pod serves": {func(*apptest.Cluster, *incident) {}, false},
		"a pod is missing that was not on the node": {func(s *apptest.Cluster, _ *incident) {
			s.StatefulSet().Spec.Replicas, s.App.Status.UsuallyServing = new(int32(2)), 1
		}, false},
		"a second lost pod has no successor": {func(s *apptest.Cluster, h *incident) {
			s.StatefulSet().Spec.Replicas = new(int32(2))
			h.Pods = append(h.Pods, v1alpha1.IncidentPod{Namespace: "shop", App: "app", Name: "db-1", UID: "old-1"})
		}, true},
		"another app's pod has no successor": {func(s *apptest.Cluster, h *incident) {
			s.StatefulSet().Spec.Replicas, s.App.Status.UsuallyServing = new(int32(2)), 1
			h.Pods = append(h.Pods, v1alpha1.IncidentPod{Namespace: "bank", App: "app", Name: "db-1", UID: "other"})
		}, false},
		"a pod is still on the node": {func(s *apptest.Cluster, _ *incident) {
			s.RunReplicas("node-1", "node-2")
			s.MorePods[0].Status.PodIP, s.MorePods[0].Status.PodIPs = "", nil
		}, true},
		"nothing proves that the old pod has stopped": {func(_ *apptest.Cluster, h *incident) { h.Proof = nil }, true},
		"the proof is refuted": {func(_ *apptest.Cluster, h *incident) {
			h.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionProofRefuted, Status: metav1.ConditionTrue}}
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := apptest.NewCluster()
				s.App.Spec.Health.Probes = []v1alpha1.Probe{apptest.TCPProbe}
				s.StartPod()
				s.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
				h := &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "lost"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "node-2"},
					Status: incident{Step: v1alpha1.StepRecovering, Verdict: "Lost", Proof: &v1alpha1.Proof{}, ProofSummary: "PowerOff by bmc",
						Pods: []v1alpha1.IncidentPod{{Namespace: "shop", App: "app", Name: "db-0", UID: "old-0"}}}}
				c.change(s, &h.Status)
				s.More = append(s.More, h)
				saw := s.Reconcile(t)
				expect := func(want string) {
					t.Helper()
					apptest.Must(t, saw.Err)
					st := &saw.App.Status
					if got := strings.TrimSpace(strings.Join([]string{st.Verdict, st.Host, st.Incident, st.Proof}, " ")); got != want {
						t.Errorf("with %s healthy pods, the app shows %q, want %q", st.Healthy, got, want)
					}
					if ready := apptest.MessageOf(st, v1alpha1.ConditionReady); st.Incident == "" && strings.Contains(ready, "node-2") {
						t.Errorf("the app shows no incident, but Ready says: %s", ready)
					}
				}
				const lost = "Lost node-2 lost PowerOff by bmc"
				expect(lost)

				answer := func(context.Context, string, string) (net.Conn, error) {
					ours, theirs := net.Pipe()
					return ours, theirs.Close()
				}
				saw.ProbeUntil(t, answer, func() bool { return strings.HasPrefix(saw.App.Status.Healthy, "1/") })
				if c.shown {
					expect(lost)
				} else {
					expect("Healthy node-1")
				}
			})
		})
	}
}

// A member that has not started for long is none that a failover would have to bring back.
func TestUsuallyServingLeavesOutAMemberThatNeverStarts(t *testing.T) {
	for waited, want := range map[time.Duration]int32{time.Minute: 2, time.Hour: 1} {
		synctest.Test(t, func(t *testing.T) {
			s := apptest.NewCluster()
			s.StartPod()
			s.RunReplicas("node-1", "node-2")
			s.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
			s.MorePods[0].Status, s.MorePods[0].CreationTimestamp = corev1.PodStatus{Phase: corev1.PodPending}, metav1.NewTime(apptest.Now.Add(-waited))
			s.App.Status.UsuallyServing = 2
			s.App.Status.DownSince = new(metav1.NewMicroTime(apptest.Now.Add(-waited)))
			if got := s.Reconcile(t).App.Status.UsuallyServing; got != want {
				t.Errorf("after %s, %d members usually serve, want %d", waited, got, want)
			}
		})
	}
}
