// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardconfig_test

import (
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

func TestOnlySettledIncidentsHaveTheLabel(t *testing.T) {
	const day = 24 * time.Hour
	config := &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}, Spec: v1alpha1.GuardConfigSpec{
		FenceBudget: v1alpha1.FenceBudget{Count: 2, WindowSeconds: 3600}, IncidentRetention: v1alpha1.IncidentRetention{PerNode: 10, MaxAgeSeconds: 30 * 86400}}}
	s := newTestCluster(t, config)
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
	expect := func(want ...string) {
		t.Helper()
		s.reconcile()
		var list v1alpha1.HostIncidentList
		s.must(s.List(t.Context(), &list, client.HasLabels{v1alpha1.LabelSettled}))
		var got []string
		for _, h := range list.Items {
			got = append(got, h.Spec.NodeName)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q have the label, want %q", got, want)
		}
	}
	expect("fenced", "quiet")

	config = s.config()
	config.Spec.FenceBudget.WindowSeconds = 2 * 86400
	s.must(s.Update(t.Context(), config))
	expect("quiet")
}
