// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// naming gives a pod a required node affinity with one term for each Node.
func naming(p *corev1.Pod, nodes ...string) *corev1.Pod {
	required := &corev1.NodeSelector{}
	for _, node := range nodes {
		required.NodeSelectorTerms = append(required.NodeSelectorTerms, corev1.NodeSelectorTerm{
			MatchFields: []corev1.NodeSelectorRequirement{{Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpIn, Values: []string{node}}}})
	}
	p.Spec.Affinity = &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: required}}
	return p
}

func TestPodWaitsWhileItsRulesExcludeTheVolumesNode(t *testing.T) {
	selective := podOnClaim("backup", "data", nil)
	selective.Spec.NodeSelector = map[string]string{"disk": "fast"}
	for name, test := range map[string]struct {
		pod   *corev1.Pod
		words string
	}{
		"it names another node":    {naming(podOnClaim("backup", "data", nil), "node-2"), "it has to run on node node-2"},
		"it names two others":      {naming(podOnClaim("backup", "data", nil), "node-2", "node-3"), "its nodeSelector or nodeAffinity excludes"},
		"it selects another label": {selective, "its nodeSelector or nodeAffinity excludes"},
	} {
		t.Run(name, func(t *testing.T) {
			s := withWaiting(t, test.pod)
			s.expectWaiting("backup", "for node node-1: its volumes are in use there, but "+test.words)
			s.remove("db-5c-a")
			s.decide()
			s.expectAdmitted("backup", "")
		})
	}
}

func TestPodThatNamesTheVolumesNodeNeedsNoSelector(t *testing.T) {
	s := withWaiting(t, naming(podOnClaim("one", "data", nil), "node-1"), naming(podOnClaim("either", "data", nil), "node-1", "node-2"))
	s.expectAdmitted("one", "")
	s.expectAdmitted("either", "node-1")
}

func TestAdmittedPodIsBoundToTheNodeThatItNames(t *testing.T) {
	s := newDeploymentNamespace(t, naming(podOnClaim("backup", "data", nil), "node-2"), withGate(database("db-5c-a", ofReplicaSet)))
	s.decide()
	s.expectAdmitted("db-5c-a", "node-2")

	s = newDeploymentNamespace(t, naming(podOnClaim("backup", "data", nil), "node-2", "node-1"), withGate(database("db-5c-a", ofReplicaSet)))
	s.decide()
	s.expectWaiting("db-5c-a", "may start on any")
}
