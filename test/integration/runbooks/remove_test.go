// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package runbooks

import (
	"context"
	"slices"
	"testing"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// The tests in this file follow the section "The manager went first" of remove.md.

func TestRemediationsAreDeletedWithoutManager(t *testing.T) {
	holdfast := installPolicies(t)
	for _, namespace := range []string{"default", "kube-system"} {
		must(t, holdfast.Create(t.Context(), &v1alpha1.HostRemediation{
			ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "node-1", Finalizers: []string{v1alpha1.FinalizerRemediation}}}))
	}
	paste := cluster.Shell(t)
	for range 2 { // the second time there are none
		if out, err := paste(block(t, "remove.md", "kubectl patch hostremediation")); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		var left v1alpha1.HostRemediationList
		if must(t, cluster.Client.List(t.Context(), &left)); len(left.Items) > 0 {
			t.Errorf("%d HostRemediations are left", len(left.Items))
		}
	}
}

func TestOnlyHoldfastsExclusionsAreRemoved(t *testing.T) {
	const exclude = "remediation.medik8s.io/exclude-from-remediation"
	holdfast, ours := installPolicies(t), map[string]string{v1alpha1.AnnotationExcluded: "true"}
	for _, node := range []metav1.ObjectMeta{
		{Name: "by-holdfast", Labels: map[string]string{exclude: "true"}, Annotations: ours},
		{Name: "with-guarded-pods", Labels: map[string]string{exclude: "true", v1alpha1.LabelCarries: "true"}, Annotations: ours},
		{Name: "by-a-person", Labels: map[string]string{exclude: "true"}, Annotations: map[string]string{"example.com/why": "a test rig"}},
		{Name: "not-excluded"},
	} {
		must(t, holdfast.Create(t.Context(), &corev1.Node{ObjectMeta: node}))
	}
	must(t, cluster.Client.DeleteAllOf(t.Context(), &admissionv1.ValidatingAdmissionPolicyBinding{})) // step 5
	must(t, cluster.Client.DeleteAllOf(t.Context(), &admissionv1.MutatingAdmissionPolicyBinding{}))
	must(t, wait.PollUntilContextTimeout(t.Context(), 50*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "with-guarded-pods"}}
		accepted := cluster.Client.Update(ctx, node, client.DryRunAll) == nil
		return accepted && len(node.Labels) == 0, nil
	}))

	if out, err := cluster.Shell(t)(block(t, "remove.md", exclude)); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	var nodes corev1.NodeList
	must(t, cluster.Client.List(t.Context(), &nodes))
	for _, n := range nodes.Items {
		if keys := keysOf(&n); slices.Contains(keys, exclude) != (n.Name == "by-a-person") || slices.Contains(keys, v1alpha1.AnnotationExcluded) {
			t.Errorf("Node %s has the keys %v", n.Name, keys)
		}
	}
}
