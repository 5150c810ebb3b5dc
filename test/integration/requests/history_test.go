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
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/test/measure/scale/cluster"
)

// startWithIncident guards all apps and fails one over. It returns that incident, as it would be stored two hours and a day later.
func startWithIncident(t *testing.T, size cluster.Size) (s *site, recent, settled *v1alpha1.HostIncident) {
	t.Helper()
	s = start(t, size)
	must(t, s.Configure(t.Context(), `{"spec":{"fenceBudget":{"count":10}}}`))
	must(t, s.AddBMCs(t.Context(), s.Hosts...))
	must(t, s.GuardAll(t.Context()))
	awaitApps(t, s.Cluster, v1alpha1.ConditionReady)
	s.failOver(t, 13)
	waitUntil(t, "the incident to record the end of the outage", func() (bool, error) { // or the manager would update every copy
		recent = &s.listIncidents(t)[0]
		return !slices.ContainsFunc(recent.Status.Outages, report.Lasts), nil
	})
	recent.Status.Step = v1alpha1.StepRetired
	for i := range recent.Status.Attempts {
		recent.Status.Attempts[i].IntendedAt = metav1.NewTime(time.Now().Add(-2 * time.Hour))
	}
	settled = recent.DeepCopy()
	settled.Status.LastObserved = new(metav1.NewTime(time.Now().Add(-24 * time.Hour)))
	return s, recent, settled
}

// TestLongHistory fills the history with copies of a real failover's incident. Each failover is the first of a new leader.
func TestLongHistory(t *testing.T) {
	s, recent, settled := startWithIncident(t, cluster.Size{Hosts: 20, Apps: 20})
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
	s, _, settled := startWithIncident(t, cluster.Size{Hosts: 300, Apps: 300, Tenants: 30, Load: "outage"})
	s.leader.Stop()
	metav1.SetMetaDataLabel(&settled.ObjectMeta, v1alpha1.LabelSettled, "true")
	must(t, s.AddHistory(t.Context(), settled, 0, journal.SafeHistory*journal.SettledPerUnit))
	s.replaceLeader(t)
	s.awaitRenewals(t, 0)

	lost, began := s.Hosts[200:], time.Now()
	must(t, s.Lose(lost...))
	waitUntil(t, "the pods to be held", func() (bool, error) {
		var held corev1.PodList
		err := s.Admin.List(t.Context(), &held, client.HasLabels{v1alpha1.LabelHold})
		ofCanary := func(p corev1.Pod) bool { return p.Namespace == admission.DefaultNamespace }
		return len(slices.DeleteFunc(held.Items, ofCanary)) == len(lost), err
	})
	t.Logf("the holds took %s", time.Since(began).Round(time.Second))
	for range 2 { // the incidents are confirmed meanwhile
		s.awaitRenewals(t, 0)
	}
	memory, err := s.leader.Memory()
	must(t, err)
	t.Logf("the leader's memory peaked at %.0f MiB", memory.Peak)
	if memory.Peak > s.leader.MemoryLimit {
		t.Errorf("that is above its limit of %.0f MiB", s.leader.MemoryLimit)
	}
}

// awaitLabels waits until only the incidents of the test's own failovers lack the label.
func (s *site) awaitLabels(t *testing.T) {
	t.Helper()
	unlabelled, err := labels.Parse("!" + v1alpha1.LabelSettled)
	must(t, err)
	began := time.Now()
	waitUntil(t, "the settled incidents to have their label", func() (bool, error) {
		var list v1alpha1.HostIncidentList
		err := s.Admin.List(t.Context(), &list, client.MatchingLabelsSelector{Selector: unlabelled}, client.Limit(10))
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
