// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

func TestNewLeaderLooksOnlyAtIncidentsThatNeedIt(t *testing.T) {
	unrecovered := []metav1.Condition{{Type: v1alpha1.ConditionRecovered, Reason: v1alpha1.ReasonNoSuccessor}}
	for _, c := range []struct {
		status v1alpha1.HostIncidentStatus
		want   bool
	}{
		{v1alpha1.HostIncidentStatus{}, true},
		{v1alpha1.HostIncidentStatus{Step: v1alpha1.StepResolved}, true},
		{v1alpha1.HostIncidentStatus{Step: v1alpha1.StepClosed, Conditions: unrecovered}, true},
		{v1alpha1.HostIncidentStatus{Step: v1alpha1.StepClosed}, false},
		{v1alpha1.HostIncidentStatus{Step: v1alpha1.StepRetired}, false},
	} {
		if got := incidentComesOrVanishes.Create(event.CreateEvent{Object: &v1alpha1.HostIncident{Status: c.status}}); got != c.want {
			t.Errorf("step %q with the conditions %v wakes its node: %t", c.status.Step, c.status.Conditions, got)
		}
	}
}
