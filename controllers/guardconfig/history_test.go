// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardconfig_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/history"
)

func TestOnlySettledIncidentsHaveTheLabel(t *testing.T) {
	const day = 24 * time.Hour
	s := newDefaultCluster(t)
	fenced := func(h *v1alpha1.HostIncident) { h.Status.Attempts = []v1alpha1.Attempt{{ID: "off-1"}} }
	s.createIncident("quiet", 1, 11*time.Minute)
	s.createIncident("fenced", 1, 25*time.Hour, fenced)
	s.createIncident("just-closed", 1, 9*time.Minute)
	s.createIncident("fenced-today", 1, 23*time.Hour, fenced)
	s.createIncident("rebooted-today", 1, 23*time.Hour, func(h *v1alpha1.HostIncident) { h.Status.Reboot = &v1alpha1.Reboot{} })
	s.createIncident("repaired-today", 1, 23*time.Hour, func(h *v1alpha1.HostIncident) { h.Status.Repairs = []v1alpha1.Repair{{ID: "r-1"}} })
	s.createIncident("newer", 1, 2*day, func(h *v1alpha1.HostIncident) { h.Status.JournalVersion = v1alpha1.JournalVersionNewest + 1 })
	s.createIncident("unrecovered", 1, 2*day, func(h *v1alpha1.HostIncident) {
		h.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionRecovered, Reason: v1alpha1.ReasonNoSuccessor}}
	})
	s.createIncident("open", 1, 2*day, func(h *v1alpha1.HostIncident) {
		h.Status.Step, h.Labels = v1alpha1.StepResolved, map[string]string{v1alpha1.LabelSettled: ""}
	})
	s.expectLabelled(v1alpha1.LabelSettled, "fenced", "quiet")

	config := s.config()
	config.Spec.FenceBudget.WindowSeconds = 2 * 86400
	s.must(s.Update(t.Context(), config))
	s.expectLabelled(v1alpha1.LabelSettled, "quiet")
}

func newDefaultCluster(t *testing.T) *testCluster {
	t.Helper()
	return newTestCluster(t, &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}, Spec: v1alpha1.GuardConfigSpec{
		FenceBudget: v1alpha1.FenceBudget{Count: 2, WindowSeconds: 3600}, IncidentRetention: v1alpha1.IncidentRetention{PerNode: 10, MaxAgeSeconds: 30 * 86400}}})
}

func TestPoliciesSkipOnlyIncidentsThatAreOver(t *testing.T) {
	s := newDefaultCluster(t)
	banned := func(state v1alpha1.BanState) func(*v1alpha1.HostIncident) {
		return func(h *v1alpha1.HostIncident) {
			h.Status.AfterProof = &v1alpha1.AfterProof{Bans: []v1alpha1.Ban{{State: state, AsFence: &v1alpha1.BanAsFence{}}}}
		}
	}
	s.createIncident("just-closed", 1, 0)
	s.createIncident("lifted", 1, 0, banned(v1alpha1.BanLifted))
	s.createIncident("still-banned", 1, 0, banned(v1alpha1.BanInForce))
	s.createIncident("open", 1, 0, func(h *v1alpha1.HostIncident) {
		h.Status.Step, h.Labels = v1alpha1.StepResolved, map[string]string{v1alpha1.LabelOver: "true"}
	})
	s.expectLabelled(v1alpha1.LabelOver, "just-closed", "lifted")
}

// expectLabelled reconciles, and checks the incidents of which nodes have a label.
func (s *testCluster) expectLabelled(label string, want ...string) {
	s.t.Helper()
	s.reconcile()
	var list v1alpha1.HostIncidentList
	s.must(s.List(s.t.Context(), &list, client.HasLabels{label}))
	var got []string
	for _, h := range list.Items {
		got = append(got, h.Spec.NodeName)
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("%q have the label, want %q", got, want)
	}
}

// TestFlappingNodesKeepWhatRetentionAllows has an incident for each of 20 nodes every 20 s. The first node gets an Off command in
// its first, and stays in its boot.
func TestFlappingNodesKeepWhatRetentionAllows(t *testing.T) {
	const perNode = 10
	nodes := 20
	if testing.Short() {
		nodes = 3
	}
	s := newDefaultCluster(t)
	for passed := time.Duration(0); passed < 62*time.Minute; passed += 20 * time.Second {
		all, err := history.List(t.Context(), s)
		s.must(err)
		now := metav1.NewTime(s.clock.Now())
		for i := range nodes {
			h := all.Next(&evidence.Snapshot{Host: evidence.Host{Node: fmt.Sprint("n", i), BootID: "x"}}, "", false, now.Time)
			h.CreationTimestamp, h.Status = now, v1alpha1.HostIncidentStatus{Step: v1alpha1.StepClosed, LastObserved: &now}
			if i == 0 && passed == 0 {
				h.Status.Attempts = []v1alpha1.Attempt{{ID: "off-1", State: v1alpha1.AttemptUnclear, IntendedAt: now}}
			}
			s.must(s.Create(t.Context(), h))
		}
		s.reconcile()
		want := "1/2"
		if passed >= time.Hour {
			want = "0/2"
		}
		if kept, used := len(s.incidentNames()), s.config().Status.BudgetUsed; kept > nodes*perNode || used != want {
			t.Fatalf("after %s, %d incidents are kept and the budget is at %s; want at most %d and %s", passed, kept, used, nodes*perNode, want)
		}
		s.clock.Step(20 * time.Second)
	}
	all, err := history.List(t.Context(), s)
	s.must(err)
	if !slices.ContainsFunc(all, func(h *v1alpha1.HostIncident) bool { return len(h.Status.Attempts) > 0 }) {
		t.Error("the flapping has displaced the incident with the command")
	}
}
