// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && integration

package requests

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/test/measure/scale/cluster"
)

// TestLongHistory fills the history with copies of a real failover's incident.
func TestLongHistory(t *testing.T) {
	s := start(t, cluster.Size{Hosts: 20, Apps: 20})
	s.patchConfig(t, `{"spec":{"fenceBudget":{"count":5}}}`)
	must(t, s.AddBMCs(t.Context(), s.Hosts...))
	must(t, s.GuardAll(t.Context()))
	awaitApps(t, s.Cluster, v1alpha1.ConditionReady)
	s.failOver(t, 12)

	past, yesterday := &s.listIncidents(t)[0], metav1.NewTime(time.Now().Add(-24*time.Hour))
	past.Status.Step, past.Status.LastObserved = v1alpha1.StepRetired, &yesterday
	for i := range past.Status.Attempts {
		past.Status.Attempts[i].IntendedAt = yesterday
	}
	stored := 0
	growTo := func(sizes ...int) {
		s.leader.Stop()
		for _, size := range sizes {
			must(t, s.AddHistory(t.Context(), past, stored, size-stored))
			stored = size
			s.listIncidents(t)
		}
		s.startLeader(t)
	}

	growTo(journal.SafeHistory)
	s.awaitConfig(t, v1alpha1.ConditionHistoryFits, metav1.ConditionFalse)
	s.failOver(t, 11)

	growTo(2000, 3000, 5000)
	waitUntil(t, "the warning to count them", func() (bool, error) {
		return strings.Contains(s.awaitConfig(t, v1alpha1.ConditionHistoryFits, metav1.ConditionFalse), "5000"), nil
	})
	began := time.Now()
	s.patchConfig(t, `{"spec":{"incidentRetention":{"perNode":1}}}`)
	s.awaitConfig(t, v1alpha1.ConditionHistoryFits, metav1.ConditionTrue)
	t.Logf("the remedy took %s", time.Since(began).Round(time.Second))
	s.failOver(t, 10)
}

func (s *site) patchConfig(t *testing.T, patch string) {
	t.Helper()
	config := &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}}
	must(t, s.Admin.Patch(t.Context(), config, client.RawPatch(types.MergePatchType, []byte(patch))))
}

func (s *site) listIncidents(t *testing.T) []v1alpha1.HostIncident {
	t.Helper()
	var list v1alpha1.HostIncidentList
	began := time.Now()
	must(t, s.Admin.List(t.Context(), &list))
	took := time.Since(began)
	text, err := json.Marshal(list)
	must(t, err)
	t.Logf("a list of %d incidents has %d kB, and takes %s", len(list.Items), len(text)/1000, took.Round(time.Millisecond))
	return list.Items
}
