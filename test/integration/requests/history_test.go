// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && integration

package requests

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/test/measure/scale/cluster"
)

// startWithIncident guards all apps and fails one over. It returns that incident, as it would be stored two hours and a day later.
func startWithIncident(t *testing.T, size cluster.Size, app int) (s *site, recent, settled *v1alpha1.HostIncident) {
	t.Helper()
	s = start(t, size)
	must(t, s.Configure(t.Context(), `{"spec":{"fenceBudget":{"count":10}}}`))
	must(t, s.AddBMCs(t.Context(), s.Hosts...))
	must(t, s.GuardAll(t.Context()))
	awaitApps(t, s.Cluster, v1alpha1.ConditionReady)
	s.failOver(t, app)
	waitUntil(t, "the incident to record the end of the outage", func() (bool, error) { // or the manager would update every copy
		recent = &s.listIncidents(t)[0]
		return !slices.ContainsFunc(recent.Status.Outages, report.Lasts), nil
	})
	recent.Status.Step = v1alpha1.StepRetired
	metav1.SetMetaDataLabel(&recent.ObjectMeta, v1alpha1.LabelOver, "true")
	for i := range recent.Status.Attempts {
		recent.Status.Attempts[i].IntendedAt = metav1.NewTime(time.Now().Add(-2 * time.Hour))
	}
	settled = recent.DeepCopy()
	settled.Status.LastObserved = new(metav1.NewTime(time.Now().Add(-24 * time.Hour)))
	return s, recent, settled
}

// TestLongHistory fills the history with copies of a real failover's incident. Each failover is the first of a new leader.
func TestLongHistory(t *testing.T) {
	s, recent, settled := startWithIncident(t, cluster.Size{Hosts: 20, Apps: 20}, 13)
	failOverBeside := func(like *v1alpha1.HostIncident, n, app int) {
		s.leader.Stop()
		must(t, s.AddHistory(t.Context(), like, 0, n))
		if like == settled {
			s.startLeader(t)
			s.awaitLabels(t)
		}
		s.listIncidents(t)
		s.replaceLeader(t)
		s.awaitRenewals(t, app)
		s.failOver(t, app)
	}
	failOverBeside(settled, 0, 12)
	failOverBeside(settled, journal.SafeHistory*journal.SettledPerUnit, 11)

	s.awaitConfig(t, v1alpha1.ConditionHistoryFits, metav1.ConditionFalse)
	began := time.Now()
	must(t, s.Configure(t.Context(), `{"spec":{"incidentRetention":{"maxAgeSeconds":86400}}}`))
	waitUntil(t, "the settled incidents to be deleted", func() (bool, error) {
		var list v1alpha1.HostIncidentList
		err := s.Admin.List(t.Context(), &list, client.HasLabels{v1alpha1.LabelSettled}, client.Limit(1))
		return len(list.Items) == 0 && list.Continue == "", err
	})
	s.awaitConfig(t, v1alpha1.ConditionHistoryFits, metav1.ConditionTrue)
	t.Logf("the remedy took %s", time.Since(began).Round(time.Second))

	failOverBeside(recent, journal.SafeHistory, 10)
}

// TestOutageBesideLongHistory starts a leader for many hosts beside the longest history, and loses a third of them. The manager
// reconciles hundreds of hosts at once, so it exceeds its limit if each has a copy of the history.
func TestOutageBesideLongHistory(t *testing.T) {
	s, _, settled := startWithIncident(t, cluster.Size{Hosts: 300, Apps: 300, Tenants: 30, Load: "outage"}, 13)
	s.leader.Stop()
	metav1.SetMetaDataLabel(&settled.ObjectMeta, v1alpha1.LabelSettled, "true")
	must(t, s.AddHistory(t.Context(), settled, 0, journal.SafeHistory*journal.SettledPerUnit))
	s.replaceLeader(t)
	s.awaitRenewals(t, 0)

	s.loseWithinMemoryLimit(t, s.Hosts[200:], 100)
}

// TestFullNodesBesideEverything loses ten nodes with 60 apps and 300 of Longhorn's replicas each. The ten others are full, six pods
// wait, and the history is as long as it may be.
func TestFullNodesBesideEverything(t *testing.T) {
	const nodes, perNode = 10, 60
	s, recent, _ := startWithIncident(t, cluster.Size{Hosts: 2*nodes + 1, Pods: 1000, Apps: nodes*perNode + 1, PerHost: perNode}, nodes*perNode)
	s.leader.Stop()
	must(t, s.AddReplicas(t.Context(), 300))
	must(t, s.AddHistory(t.Context(), recent, 0, journal.SafeHistory))
	s.replaceLeader(t)
	for app := range 6 {
		_, _, err := s.Replace(t.Context(), app)
		must(t, err)
	}
	s.awaitRenewals(t, 0)
	s.loseWithinMemoryLimit(t, s.Hosts[nodes+1:], nodes*perNode)
}

// loseWithinMemoryLimit waits until that many pods are held or have been, and a minute longer.
func (s *site) loseWithinMemoryLimit(t *testing.T, lost []*cluster.Host, pods int) {
	t.Helper()
	began := time.Now()
	must(t, s.Lose(lost...))
	held := map[types.UID]bool{}
	waitUntil(t, "the pods to be held", func() (bool, error) {
		var now metav1.PartialObjectMetadataList
		now.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("PodList"))
		err := s.Admin.List(t.Context(), &now, client.HasLabels{v1alpha1.LabelHold})
		for _, p := range now.Items {
			if p.Namespace != admission.DefaultNamespace { // the canaries are there
				held[p.UID] = true
			}
		}
		return len(held) >= pods, err
	})
	t.Logf("the holds took %s", time.Since(began).Round(time.Second))
	for range 3 { // the incidents are confirmed meanwhile
		renewed := s.Hosts[0].Renewed()
		waitUntil(t, "two renewals", func() (bool, error) { return s.Hosts[0].Renewed().Sub(renewed) > 15*time.Second, nil })
	}
	memory, err := s.leader.Memory()
	must(t, err)
	t.Logf("the leader's memory peaked at %.0f MiB", memory.Peak)
	if memory.Peak > s.leader.MemoryLimit {
		t.Errorf("that is above its limit of %.0f MiB", s.leader.MemoryLimit)
	}
}

// TestAttachmentBesideLongHistory only logs its figures. TestNoPolicyReadsTheHistory guards them.
func TestAttachmentBesideLongHistory(t *testing.T) {
	s, recent, _ := startWithIncident(t, cluster.Size{Hosts: 20, Apps: 20}, 13)
	s.leader.Stop()
	stored := 0
	for _, n := range []int{0, 500, 5000} {
		must(t, s.AddHistory(t.Context(), recent, stored, n-stored))
		stored = n
		var costs []time.Duration
		for range 3 {
			cost, err := s.CostOfAttachment(t.Context())
			must(t, err)
			costs = append(costs, cost)
		}
		t.Logf("beside %d closed incidents, a new attachment costs the API server %v", n, costs)
	}
}

func notLabelled(t *testing.T, label string) client.ListOption {
	t.Helper()
	selector, err := labels.Parse("!" + label)
	must(t, err)
	return client.MatchingLabelsSelector{Selector: selector}
}

// awaitLabels waits until only the incidents of the test's own failovers lack the label.
func (s *site) awaitLabels(t *testing.T) {
	t.Helper()
	began := time.Now()
	waitUntil(t, "the settled incidents to have their label", func() (bool, error) {
		var list v1alpha1.HostIncidentList
		err := s.Admin.List(t.Context(), &list, notLabelled(t, v1alpha1.LabelSettled), client.Limit(10))
		return len(list.Items) < 10, err
	})
	t.Logf("the labels took %s", time.Since(began).Round(time.Second))
}

// replaceLeader returns once the new leader has filled its cache, as a standby has.
func (s *site) replaceLeader(t *testing.T) {
	t.Helper()
	leader := func() string {
		var config v1alpha1.GuardConfig
		must(t, s.Admin.Get(t.Context(), client.ObjectKey{Name: v1alpha1.GuardConfigName}, &config))
		return config.Status.Leader
	}
	s.leader.Stop()
	old, began := leader(), time.Now()
	s.startLeader(t)
	waitUntil(t, "the new leader", func() (bool, error) { return leader() != old, nil })
	t.Logf("the manager's start took %s", time.Since(began).Round(time.Second))
}

// awaitRenewals returns just after the app's node has renewed its Lease for the second time. A failover's time depends on the age of
// that Lease, by up to 10 s.
func (s *site) awaitRenewals(t *testing.T, app int) {
	t.Helper()
	_, _, host := s.App(app)
	for range 2 {
		last := host.Renewed()
		waitUntil(t, "a renewal", func() (bool, error) { return host.Renewed().After(last), nil })
	}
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
