// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// TestRemediesLoseNothingAndAreNotRefused has the cases in which the usual remedy would.
func TestRemediesLoseNothingAndAreNotRefused(t *testing.T) {
	type changes = []func(*apptest.Cluster)
	together := func(s *apptest.Cluster) { s.RunReplicas("node-1", "node-1") }
	withRule := func(s *apptest.Cluster) {
		s.Template().Spec.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{TopologyKey: corev1.LabelHostname}}
	}
	noProbe := func(s *apptest.Cluster) { s.Template().Spec.Containers[0].ReadinessProbe = nil }
	served := func(s *apptest.Cluster) {
		s.Services = []*corev1.Service{{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db"}, Spec: corev1.ServiceSpec{Selector: s.Pod.Labels}}}
	}
	otherWriter := func(s *apptest.Cluster) {
		s.MorePods = append(s.MorePods, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "upload", UID: "upload"}, Spec: apptest.PodSpec()})
	}
	for name, test := range map[string]struct {
		changes changes
		// The finding must have no fix if fix is empty.
		reason, words, fix string
	}{
		"a new template would restart a pod away from its directory": {changes{onHostPath, noProbe}, v1alpha1.ReasonReadinessProbeMissing, "first move the data of claim data", ""},
		"so would a restart of the rollout":                          {changes{together, withRule, onHostPath}, v1alpha1.ReasonReplicasOnOneHost, "copy its data", ""},
		"a sleep would outlast the grace period": {changes{together, served, func(s *apptest.Cluster) { s.Template().Spec.TerminationGracePeriodSeconds = new(int64(3)) }},
			v1alpha1.ReasonPreStopMissing, "preStop", `"terminationGracePeriodSeconds":8`},
		"the app would have no claim left": {changes{forManyHosts, otherWriter}, v1alpha1.ReasonClaimShared, "delete this GuardedStatefulApp", ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := adviceFor(t, test.reason, test.changes...)
			if !strings.Contains(f.Message, test.words) || !strings.Contains(f.Fix, test.fix) || (test.fix == "" && f.Fix != "") {
				t.Errorf("the finding is %+v, want %q and the fix %q", f, test.words, test.fix)
			}
		})
	}
}
