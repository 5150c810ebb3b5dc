// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// refuse installs an admission policy that refuses an operation on the pod of an app, and waits until it is in force.
func (w *testCluster) refuse(op admissionv1.OperationType, a guardedApp) (policy string) {
	w.t.Helper()
	named := metav1.ObjectMeta{Name: "frozen-" + a.namespace}
	pods := admissionv1.RuleWithOperations{Operations: []admissionv1.OperationType{op},
		Rule: admissionv1.Rule{APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: []string{"pods"}}}
	w.create(&admissionv1.ValidatingAdmissionPolicy{ObjectMeta: named, Spec: admissionv1.ValidatingAdmissionPolicySpec{
		MatchConstraints: &admissionv1.MatchResources{ResourceRules: []admissionv1.NamedRuleWithOperations{{RuleWithOperations: pods}},
			NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: a.namespace}}},
		Validations: []admissionv1.Validation{{Expression: "false", Message: "this tenant is frozen"}},
	}}, &admissionv1.ValidatingAdmissionPolicyBinding{ObjectMeta: named, Spec: admissionv1.ValidatingAdmissionPolicyBindingSpec{
		PolicyName: named.Name, ValidationActions: []admissionv1.ValidationAction{admissionv1.Deny},
	}})
	w.must(wait.PollUntilContextTimeout(w.ctx(), 100*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		p := w.originalPodOf(a)
		err := errors.Join(w.admin.Update(ctx, p, client.DryRunAll), w.admin.Delete(ctx, p, client.DryRunAll))
		return strings.Contains(fmt.Sprint(err), named.Name), nil
	}))
	return named.Name
}

// A policy refuses updates or the deletion of one tenant's pod, and the host hangs.
func TestRefusedPodCostsItsNeighbourNothing(t *testing.T) {
	t.Parallel()
	for op, action := range map[admissionv1.OperationType]string{admissionv1.Update: "ArmHold", admissionv1.Delete: "DeletePod"} {
		t.Run(action, func(t *testing.T) {
			t.Parallel()
			w := newTestCluster(t)
			frozen := w.addApp("frozen")
			l := w.startManager()
			l.observeHealthy()
			policy := w.refuse(op, frozen)
			w.hangHost()
			l.waitFor("the incident has the API server's message", func() bool {
				failed := w.incident().Status.FailedActions
				return len(failed) == 1 && failed[0].Action == action && strings.Contains(failed[0].Message, policy)
			})
			l.waitFor("the neighbour is released", func() bool { return w.originalPod() == nil })
			if op == admissionv1.Delete {
				l.waitFor("the incident is blocked, and names the policy", func() bool {
					c := meta.FindStatusCondition(w.incident().Status.Conditions, v1alpha1.ConditionBlocked)
					return c.Reason == v1alpha1.ReasonWriteRefused && strings.Contains(c.Message, policy)
				})
				if next := w.incident().Status.Next; !strings.Contains(next, policy) {
					t.Errorf("while a pod is still there, status.next says: %s", next)
				}
				w.must(w.admin.Delete(w.ctx(), &admissionv1.ValidatingAdmissionPolicyBinding{ObjectMeta: metav1.ObjectMeta{Name: policy}}))
			}
			l.waitFor("the other pod is released too, and nothing fails", func() bool {
				return w.originalPodOf(frozen) == nil && len(w.incident().Status.FailedActions) == 0
			})
		})
	}
}
