// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package runbooks

import (
	"context"
	"strings"
	"testing"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardconfig"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// policiesEffective lets a new leader with the rights of config/rbac reconcile the GuardConfig, until the condition
// PoliciesEffective has the reason. It returns the message.
func policiesEffective(t *testing.T, pod, reason string) string {
	t.Helper()
	manager, config := as(t, admission.DefaultManager), &v1alpha1.GuardConfig{}
	var c *metav1.Condition
	if err := wait.PollUntilContextTimeout(t.Context(), 200*time.Millisecond, 2*time.Minute, true, func(ctx context.Context) (bool, error) {
		r := &guardconfig.Reconciler{Client: manager, Direct: manager, Clock: monotonic.NewClock(clock.RealClock{}), Self: string(uuid.NewUUID()), Pod: pod,
			Servers: []admission.Server{{Name: "the only one", Probe: as(t, "holdfast-canary")}}}
		if _, err := r.Reconcile(ctx, ctrl.Request{}); err != nil {
			return false, err
		}
		err := manager.Get(ctx, client.ObjectKey{Name: v1alpha1.GuardConfigName}, config)
		c = meta.FindStatusCondition(config.Status.Conditions, v1alpha1.ConditionPoliciesEffective)
		return c != nil && c.Reason == reason, err
	}); err != nil {
		t.Fatalf("PoliciesEffective is %v, want the reason %s: %v", c, reason, err)
	}
	return c.Message
}

// demand makes the API server refuse pods in Holdfast's namespace unless an expression is true for each container c.
// The violation is a pod for which it is false.
func demand(t *testing.T, violation *corev1.Pod, expression string) {
	t.Helper()
	named := metav1.ObjectMeta{Name: "company-rule"}
	// The API server learns of policies through a watch. Without the waits, the rule would reach into the next test.
	await := func(inForce bool) {
		must(t, wait.PollUntilContextTimeout(context.Background(), 100*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
			err := cluster.Client.Create(ctx, violation.DeepCopy(), client.DryRunAll)
			return inForce == (err != nil && strings.Contains(err.Error(), named.Name)), nil
		}))
	}
	t.Cleanup(func() { await(false) })
	for _, o := range []client.Object{
		&admissionv1.ValidatingAdmissionPolicy{ObjectMeta: named, Spec: admissionv1.ValidatingAdmissionPolicySpec{
			Validations: []admissionv1.Validation{{Expression: "object.spec.containers.all(c, " + expression + ")"}},
			MatchConstraints: &admissionv1.MatchResources{
				NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: admission.DefaultNamespace}},
				ResourceRules: []admissionv1.NamedRuleWithOperations{{RuleWithOperations: admissionv1.RuleWithOperations{
					Operations: []admissionv1.OperationType{admissionv1.Create}, Rule: admissionv1.Rule{APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: []string{"pods"}}}}}}}},
		&admissionv1.ValidatingAdmissionPolicyBinding{ObjectMeta: named, Spec: admissionv1.ValidatingAdmissionPolicyBindingSpec{
			PolicyName: named.Name, ValidationActions: []admissionv1.ValidationAction{admissionv1.Deny}}},
	} {
		must(t, cluster.Client.Create(t.Context(), o))
		t.Cleanup(func() { must(t, cluster.Client.Delete(context.Background(), o)) })
	}
	await(true)
}

func TestCanaryPassesRulesThatTheManagerPasses(t *testing.T) {
	installPolicies(t)
	var deployment appsv1.Deployment
	must(t, cluster.Client.Get(t.Context(), client.ObjectKey{Namespace: admission.DefaultNamespace, Name: "holdfast-manager"}, &deployment))
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: deployment.Namespace, GenerateName: "manager-"}, Spec: deployment.Spec.Template.Spec}
	violation := pod.DeepCopy()
	pod.Spec.Containers[0].Image = "registry.example.com/holdfast/manager:v1"
	must(t, cluster.Client.Create(t.Context(), pod))
	demand(t, violation, "c.image.startsWith('registry.example.com/') && has(c.readinessProbe) && has(c.livenessProbe) && has(c.resources.requests) && has(c.resources.limits)")

	if message := policiesEffective(t, "none", v1alpha1.ReasonCanaryRefused); !strings.Contains(message, "company-rule") || !strings.Contains(message, "exempt the pods holdfast-canary-*") {
		t.Errorf("the message names neither rule nor remedy: %s", message)
	}
	policiesEffective(t, pod.Name, v1alpha1.ReasonPoliciesEffective)
}

// TestUpgradeWhereOwnersAreEnforced: the policies of an earlier release have another version and fewer owners.
func TestUpgradeWhereOwnersAreEnforced(t *testing.T) {
	installPolicies(t)
	policy := &admissionv1.ValidatingAdmissionPolicy{}
	must(t, cluster.Client.Get(t.Context(), client.ObjectKey{Name: "holdfast-nodes"}, policy))
	all := policy.DeepCopy()
	policy.OwnerReferences, policy.Spec.Validations, policy.Annotations[admission.AnnotationVersion] = policy.OwnerReferences[:1], policy.Spec.Validations[:1], "1-earlier"
	must(t, cluster.Client.Update(t.Context(), policy))
	manager := as(t, admission.DefaultManager)
	all.ResourceVersion = policy.ResourceVersion
	if err := manager.Update(t.Context(), all, client.DryRunAll); err == nil || !strings.Contains(err.Error(), "ownerRef") {
		t.Fatalf("the API server lets the manager change owners, so this test shows nothing: %v", err)
	}
	for _, want := range []int{1, 0} {
		in, err := admission.Install(t.Context(), manager, admission.Identity{}, admission.Capabilities{MutatingPolicies: true})
		if err != nil || len(in.Written) != want {
			t.Fatalf("the manager wrote %v (%v), want %d policies", in.Written, err, want)
		}
	}
	must(t, cluster.Client.Get(t.Context(), client.ObjectKeyFromObject(policy), policy))
	if len(policy.Spec.Validations) != len(all.Spec.Validations) || len(policy.OwnerReferences) != 1 {
		t.Errorf("the policy has %d rules and the owners %v, want all rules and its earlier owner", len(policy.Spec.Validations), policy.OwnerReferences)
	}
}
