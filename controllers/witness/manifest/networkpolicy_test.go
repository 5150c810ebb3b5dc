// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"os"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	k8slabels "k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"
)

// TestSampleNetworkPolicy: the policy that users paste admits managers and agents, and nobody who only has their labels.
func TestSampleNetworkPolicy(t *testing.T) {
	var policy networkingv1.NetworkPolicy
	var managers appsv1.Deployment
	for file, into := range map[string]any{"samples/network-policy.yaml": &policy, "manager/deployment.yaml": &managers} {
		text, err := os.ReadFile("../../../config/" + file)
		if err != nil {
			t.Fatal(err)
		}
		if err := yaml.UnmarshalStrict(text, into); err != nil {
			t.Fatal(err)
		}
	}
	matches := func(s *metav1.LabelSelector, set k8slabels.Set) bool {
		selector, err := metav1.LabelSelectorAsSelector(s)
		if err != nil {
			t.Fatal(err)
		}
		return s == nil || selector.Matches(set)
	}
	admits := func(namespace string, pod map[string]string) bool {
		return slices.ContainsFunc(policy.Spec.Ingress[0].From, func(peer networkingv1.NetworkPolicyPeer) bool {
			return matches(peer.NamespaceSelector, k8slabels.Set{corev1.LabelMetadataName: namespace}) && matches(peer.PodSelector, pod)
		})
	}
	agents := Options{}.DaemonSet()
	for namespace, pod := range map[string]map[string]string{managers.Namespace: managers.Spec.Template.Labels, agents.Namespace: agents.Spec.Template.Labels} {
		if !admits(namespace, pod) {
			t.Errorf("Holdfast's pods in %s are not admitted", namespace)
		}
		if admits("other", pod) || admits(namespace, nil) {
			t.Errorf("other pods than Holdfast's in %s are admitted", namespace)
		}
	}
}
