// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp_test

import (
	"context"
	"maps"
	"net"
	"os"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// healthCases change a cluster with a running pod on a host that can be fenced. testdata/health.yaml has the results.
var healthCases = map[string]func(*apptest.Cluster){
	"can be fenced":                func(*apptest.Cluster) {},
	"cannot be fenced":             func(s *apptest.Cluster) { s.Profile = nil },
	"cannot be fenced, in Observe": func(s *apptest.Cluster) { s.Profile, s.App.Spec.Mode = nil, v1alpha1.ModeObserve },
	"cannot be fenced, in Shadow":  func(s *apptest.Cluster) { s.Profile, s.App.Spec.Mode = nil, v1alpha1.ModeShadow },
	"is not protected, in Shadow":  func(s *apptest.Cluster) { s.Effective, s.App.Spec.Mode = metav1.ConditionFalse, v1alpha1.ModeShadow },
	"has no pod yet":               func(s *apptest.Cluster) { s.Pod.Status.Phase = corev1.PodSucceeded },
	"is scaled to zero": func(s *apptest.Cluster) {
		s.Pod.Status.Phase, s.StatefulSet().Spec.Replicas = corev1.PodSucceeded, ptr.To[int32](0)
	},
	"has no workload yet": func(s *apptest.Cluster) { s.Workload = nil },
	"selects no pod yet": func(s *apptest.Cluster) {
		s.App.Spec.WorkloadRef, s.App.Spec.PodSelector = nil, &metav1.LabelSelector{MatchLabels: map[string]string{"runs": "else"}}
	},
	"has a volume that does not detach": volumeDoesNotDetach,
	"is refused":                        func(s *apptest.Cluster) { s.Template().Spec.TerminationGracePeriodSeconds = ptr.To[int64](0) },
}

func TestConditionsForFluxAndArgoCD(t *testing.T) {
	text, err := os.ReadFile("testdata/health.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var want map[string]struct{ Conditions []string }
	if err := yaml.Unmarshal(text, &want); err != nil {
		t.Fatal(err)
	}
	if listed, known := slices.Sorted(maps.Keys(want)), slices.Sorted(maps.Keys(healthCases)); !slices.Equal(listed, known) {
		t.Fatalf("testdata/health.yaml has %q, want %q", listed, known)
	}
	for name, change := range healthCases {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			s.AimFor(3600)
			s.App.Spec.Health.Probes = []v1alpha1.Probe{apptest.TCPProbe}
			change(s)
			saw := s.Reconcile(t)
			is := func(kind string) bool { return meta.IsStatusConditionTrue(saw.App.Status.Conditions, kind) }
			saw.ProbeUntil(t, func(context.Context, string, string) (net.Conn, error) {
				here, there := net.Pipe()
				t.Cleanup(func() { there.Close() })
				return here, nil
			}, func() bool {
				return !is(v1alpha1.ConditionAccepted) || saw.App.Status.Incident != "" || len(saw.App.Status.Members) == 0 || is(v1alpha1.ConditionApplicationHealthy)
			})
			all := []string{v1alpha1.ConditionStalled, v1alpha1.ConditionReconciling, v1alpha1.ConditionBlocked, v1alpha1.ConditionHeld, v1alpha1.ConditionReady}
			if got := slices.DeleteFunc(all, func(kind string) bool { return !is(kind) }); !slices.Equal(got, want[name].Conditions) || saw.Err != nil {
				t.Errorf("%q are True, want %q (%v): %s", got, want[name].Conditions, saw.Err, apptest.MessageOf(&saw.App.Status, v1alpha1.ConditionReady))
			}
		})
	}
}
