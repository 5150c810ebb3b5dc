// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// useZones puts the hosts into zones. There are three hosts then.
func useZones(s *apptest.Cluster, zones ...string) {
	s.Hosts = append(s.Hosts, apptest.NewHost("node-3", "c"))
	for i, h := range s.Hosts {
		h.Labels[corev1.LabelTopologyZone] = zones[i]
	}
}

func addSpreadRule(s *apptest.Cluster, topologyKey string) {
	s.Template().Spec.Affinity = &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{
		PreferredDuringSchedulingIgnoredDuringExecution: []corev1.WeightedPodAffinityTerm{
			{Weight: 1, PodAffinityTerm: corev1.PodAffinityTerm{TopologyKey: topologyKey}}}}}
}

const restart = "kubectl -n shop rollout restart statefulset db"

// placements are clusters with several replicas. fix is a part of the remedy.
var placements = map[string]struct {
	change      func(*apptest.Cluster)
	reason, fix string
}{
	"one host": {func(s *apptest.Cluster) {
		s.RunReplicas("node-1", "node-1")
	}, v1alpha1.ReasonReplicasOnOneHost, `"topologyKey":"kubernetes.io/hostname"`},
	"a host each": {func(s *apptest.Cluster) { s.RunReplicas("node-1", "node-2") }, "", ""},
	"one replica": {func(s *apptest.Cluster) { s.RunReplicas("node-1") }, "", ""},
	"one host despite rule": {func(s *apptest.Cluster) {
		s.RunReplicas("node-1", "node-1")
		addSpreadRule(s, corev1.LabelHostname)
	}, v1alpha1.ReasonReplicasOnOneHost, restart},
	"the only host": {func(s *apptest.Cluster) { s.Hosts = s.Hosts[:1]; s.RunReplicas("node-1", "node-1") }, "", ""},
	"the only host that is not cordoned": {func(s *apptest.Cluster) {
		s.RunReplicas("node-1", "node-1")
		s.Hosts[1].Spec.Unschedulable = true
	}, "", ""},
	"one host, and a replica is missing": {func(s *apptest.Cluster) {
		s.RunReplicas("node-1", "node-1")
		s.StatefulSet().Spec.Replicas = ptr.To[int32](3)
	}, "", ""},
	"one host, and a replica ends": {func(s *apptest.Cluster) {
		s.RunReplicas("node-1", "node-1", "node-1")
		s.MorePods[0].DeletionTimestamp, s.MorePods[0].Finalizers = &metav1.Time{Time: time.Unix(1, 0)}, []string{"example.com/wait"}
	}, "", ""},
	"the only host that can use the volume": {func(s *apptest.Cluster) {
		s.RunReplicas("node-1", "node-1")
		s.RestrictVolume("rack", corev1.NodeSelectorOpIn, "a")
	}, v1alpha1.ReasonReplicasOnOneHost, ""},
	"one of two zones": {func(s *apptest.Cluster) {
		useZones(s, "a", "a", "b")
		s.RunReplicas("node-1", "node-2")
	}, v1alpha1.ReasonReplicasInOneZone, `"topologyKey":"topology.kubernetes.io/zone"`},
	"both zones": {func(s *apptest.Cluster) {
		useZones(s, "a", "a", "b")
		s.RunReplicas("node-1", "node-3")
	}, "", ""},
	"the only zone": {func(s *apptest.Cluster) {
		useZones(s, "a", "a", "a")
		s.RunReplicas("node-1", "node-2")
	}, "", ""},
}

func TestReplicasInOnePlace(t *testing.T) {
	for name, test := range placements {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			test.change(s)
			saw := s.Reconcile(t)
			if saw.Err != nil {
				t.Fatal(saw.Err)
			}
			at := slices.IndexFunc(saw.App.Status.Findings, func(f v1alpha1.Finding) bool {
				return f.Reason == v1alpha1.ReasonReplicasOnOneHost || f.Reason == v1alpha1.ReasonReplicasInOneZone
			})
			if at < 0 {
				if test.reason != "" {
					t.Errorf("findings %+v, want %s", saw.App.Status.Findings, test.reason)
				}
				return
			}
			got := saw.App.Status.Findings[at]
			if got.Reason != test.reason || !strings.Contains(got.Fix, test.fix) || (test.fix == "") != (got.Fix == "") {
				t.Fatalf("finding %+v, want %q with fix %q", got, test.reason, test.fix)
			}
			if got.Fix == "" || got.Fix == restart {
				return
			}
			apply(saw, got.Fix)
			saw.Reconcile()
			if next := saw.App.Status.Findings[slices.Index(apptest.Reasons(saw.App), got.Reason)]; next.Fix != restart {
				t.Errorf("the template has a rule now, and the pods have not moved: the fix is %s, want %s", next.Fix, restart)
			}
		})
	}
}
