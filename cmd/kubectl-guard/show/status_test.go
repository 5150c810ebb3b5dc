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
