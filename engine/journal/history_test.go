// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal_test

import (
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/journal"
)

func TestSettledIncidentsCountLessOnlyOnRecentServers(t *testing.T) {
	closed := v1alpha1.HostIncident{Status: v1alpha1.HostIncidentStatus{Step: v1alpha1.StepClosed}}
	settled := closed
	settled.ObjectMeta = metav1.ObjectMeta{Labels: map[string]string{v1alpha1.LabelSettled: "true"}}
	all := journal.IncidentsIn(append(slices.Repeat([]v1alpha1.HostIncident{settled}, 10), closed, v1alpha1.HostIncident{}))
	if recent, old := journal.HistorySize(all, true), journal.HistorySize(all, false); recent != 3 || old != 11 {
		t.Errorf("the history counts as %d on recent servers and as %d on old ones, want 3 and 11", recent, old)
	}
}
