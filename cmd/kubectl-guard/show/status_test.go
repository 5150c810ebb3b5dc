// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
)

func TestStatusQuotesPodThatDoesNotStart(t *testing.T) {
	app := v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db"}}
	app.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionApplicationHealthy, Reason: v1alpha1.ReasonPodNotStarted, Message: "FailedCreate"}}
	if got := NewStatus(&cluster.State{Apps: []v1alpha1.GuardedStatefulApp{app}}).Apps[0].NotStarted; got != "FailedCreate" {
		t.Errorf("without an incident, the status says %q", got)
	}
}

func TestStatusShowsDefencesThatHaveDecayed(t *testing.T) {
	for reasons, want := range map[[2]string]int{
		{v1alpha1.ReasonWitnessesSilent, v1alpha1.ReasonDeviceDenied}:   2,
		{v1alpha1.ReasonWitnessesDisabled, v1alpha1.ReasonHostUnlisted}: 0,
	} {
		s := &cluster.State{Config: &v1alpha1.GuardConfig{}, Profiles: make([]v1alpha1.FencingProfile, 1)}
		s.Config.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionWitnessesReady, Status: metav1.ConditionFalse, Reason: reasons[0]}}
		s.Profiles[0].Status.Readiness = []v1alpha1.HostReadiness{{NodeName: "a", Ready: "True"}}
		s.Profiles[0].Status.OtherMethods = []v1alpha1.HostReadiness{{NodeName: "a", Ready: "False", Reason: reasons[1]}}
		if got := problems(s); len(got) != want {
			t.Errorf("with %v, the problems are %v", reasons, got)
		}
	}
}
