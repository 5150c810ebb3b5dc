// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"fmt"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// policy is one ValidatingAdmissionPolicy: the requests that it matches, and its rules.
type policy struct {
	name  string
	match match
	// alsoGroup is a second API group with the same resources, and namespace the only one that is matched. Both may be empty.
	alsoGroup, namespace string
	// alsoCanary names a canary pod whose creation is matched too. It may be empty.
	alsoCanary string
	// matchCondition is an expression that selects among the matching requests. It cannot use variables. Empty selects
	// all.
	matchCondition string
	variables      []variable
	rules          []rule
	// audited adds the reason of an override on the object to the audit log. The expression cannot ask the authorizer,
	// so the response code shows whether the override was accepted.
	audited bool
	// needsMutatingPolicies is true if the rules can only be obeyed on API servers with the MutatingAdmissionPolicy.
	needsMutatingPolicies bool
	// replacesMutatingPolicies is true if the policy is only needed on API servers without it.
	replacesMutatingPolicies bool
	// paramKind and params select the objects that the rules see as params, one at a time. Such a policy fails open,
	// because an API server that has not read these objects yet would refuse every matching request. It must therefore
	// not protect pods that write to volumes. failsClosed reverses this, for requests that may be refused for a while.
	paramKind   *admissionv1.ParamKind
	params      *admissionv1.ParamRef
	failsClosed bool
	// failsOpen allows requests that the policy cannot evaluate. Such a policy must not protect pods that write to
	// volumes.
	failsOpen bool
}

// match selects requests. If label is set, the object must have it before or after the request.
type match struct {
	group, version string
	resources      []string
	operations     []operation
	label          string
}

// variable is a named expression. It can use the variables before it.
type variable struct{ name, expression string }

// rule refuses requests with one of the operations unless the expression allow is true. message is an expression that
// tells what is refused, why, and what to do instead.
type rule struct {
	name       string
	operations []operation
	allow      string
	message    string
}

var (
	create = admissionv1.Create
	update = admissionv1.Update
	remove = admissionv1.Delete
)

type operation = admissionv1.OperationType

func on(operations ...operation) []operation { return operations }

// readingIncidents returns the policy with the incidents as its params. The API server evaluates it once for each, so it leaves out
// those that are over. It selects by the absence of a label, so that it misses no incident that a manager has not labelled yet.
func (p policy) readingIncidents() policy {
	notOver := metav1.LabelSelectorRequirement{Key: v1alpha1.LabelOver, Operator: metav1.LabelSelectorOpDoesNotExist}
	p.paramKind = &admissionv1.ParamKind{APIVersion: v1alpha1.GroupVersion.String(), Kind: "HostIncident"}
	p.params = &admissionv1.ParamRef{
		Selector:                &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{notOver}},
		ParameterNotFoundAction: new(admissionv1.AllowAction),
	}
	return p
}

// object returns the policy as an API object. It sets all fields that the API server would fill with defaults, so that
// stored and expected objects can be compared.
func (p policy) object() *admissionv1.ValidatingAdmissionPolicy {
	onError := admissionv1.Fail
	if p.failsOpen || p.paramKind != nil && !p.failsClosed {
		onError = admissionv1.Ignore
	}
	spec := admissionv1.ValidatingAdmissionPolicySpec{
		ParamKind:        p.paramKind,
		FailurePolicy:    &onError,
		MatchConstraints: p.match.object(),
	}
	if rule := &spec.MatchConstraints.ResourceRules[0]; p.alsoGroup != "" {
		rule.APIGroups = append(rule.APIGroups, p.alsoGroup)
	}
	if p.alsoCanary != "" {
		canary := match{"", "v1", []string{"pods"}, on(create), ""}.object().ResourceRules[0]
		canary.ResourceNames = []string{p.alsoCanary}
		spec.MatchConstraints.ResourceRules = append(spec.MatchConstraints.ResourceRules, canary)
	}
	if p.namespace != "" {
		spec.MatchConstraints.NamespaceSelector.MatchLabels = map[string]string{corev1.LabelMetadataName: p.namespace}
	}
	if p.matchCondition != "" {
		spec.MatchConditions = []admissionv1.MatchCondition{{Name: "only", Expression: p.matchCondition}}
	}
	for _, v := range p.variables {
		spec.Variables = append(spec.Variables, admissionv1.Variable{Name: v.name, Expression: v.expression})
	}
	for _, r := range p.rules {
		spec.Validations = append(spec.Validations, r.object())
	}
	if p.audited {
		spec.AuditAnnotations = []admissionv1.AuditAnnotation{{
			Key:             "override",
			ValueExpression: "variables.reason",
		}}
	}
	return &admissionv1.ValidatingAdmissionPolicy{
		TypeMeta:   metav1.TypeMeta{APIVersion: admissionv1.SchemeGroupVersion.String(), Kind: "ValidatingAdmissionPolicy"},
		ObjectMeta: metav1.ObjectMeta{Name: p.name},
		Spec:       spec,
	}
}

func (p policy) binding() *admissionv1.ValidatingAdmissionPolicyBinding {
	return &admissionv1.ValidatingAdmissionPolicyBinding{
		TypeMeta:   metav1.TypeMeta{APIVersion: admissionv1.SchemeGroupVersion.String(), Kind: "ValidatingAdmissionPolicyBinding"},
		ObjectMeta: metav1.ObjectMeta{Name: p.name},
		Spec: admissionv1.ValidatingAdmissionPolicyBindingSpec{
			PolicyName:        p.name,
			ParamRef:          p.params,
			ValidationActions: []admissionv1.ValidationAction{admissionv1.Deny},
		},
	}
}

func (r rule) object() admissionv1.Validation {
	forbidden := metav1.StatusReasonForbidden
	operations := make([]string, 0, len(r.operations))
	for _, o := range r.operations {
		operations = append(operations, quote(string(o)))
	}
	return admissionv1.Validation{
		Expression:        fmt.Sprintf("!(request.operation in [%s]) || (%s)", strings.Join(operations, ", "), r.allow),
		MessageExpression: fmt.Sprintf("%s + %s + variables.stamp", quote(r.messagePrefix()), r.message),
		Message:           r.messagePrefix() + "refused by Holdfast; the message could not be made, see docs/reference/names.md#admission-rules",
		Reason:            &forbidden,
	}
}

// messagePrefix returns the start of every message of the rule.
func (r rule) messagePrefix() string { return "[" + r.name + "] " }

func (m match) object() *admissionv1.MatchResources {
	equivalent := admissionv1.Equivalent
	everywhere := admissionv1.AllScopes
	selector := &metav1.LabelSelector{}
	if m.label != "" {
		selector.MatchExpressions = []metav1.LabelSelectorRequirement{{Key: m.label, Operator: metav1.LabelSelectorOpExists}}
	}
	return &admissionv1.MatchResources{
		NamespaceSelector: &metav1.LabelSelector{},
		ObjectSelector:    selector,
		MatchPolicy:       &equivalent,
		ResourceRules: []admissionv1.NamedRuleWithOperations{{
			RuleWithOperations: admissionv1.RuleWithOperations{
				Operations: m.operations,
				Rule: admissionv1.Rule{
					APIGroups:   []string{m.group},
					APIVersions: []string{m.version},
					Resources:   m.resources,
					Scope:       &everywhere,
				},
			},
		}},
	}
}

// mutating returns a MutatingAdmissionPolicy that fails closed, and runs again if a webhook changes the object.
func mutating(name string, spec admissionv1.MutatingAdmissionPolicySpec) *admissionv1.MutatingAdmissionPolicy {
	spec.FailurePolicy, spec.ReinvocationPolicy = new(admissionv1.Fail), admissionv1.IfNeededReinvocationPolicy
	return &admissionv1.MutatingAdmissionPolicy{
		TypeMeta:   metav1.TypeMeta{APIVersion: admissionv1.SchemeGroupVersion.String(), Kind: "MutatingAdmissionPolicy"},
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec:       spec,
	}
}

func mutatingBinding(name string) *admissionv1.MutatingAdmissionPolicyBinding {
	return &admissionv1.MutatingAdmissionPolicyBinding{
		TypeMeta:   metav1.TypeMeta{APIVersion: admissionv1.SchemeGroupVersion.String(), Kind: "MutatingAdmissionPolicyBinding"},
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec:       admissionv1.MutatingAdmissionPolicyBindingSpec{PolicyName: name},
	}
}

// jsonPatch returns a mutation that applies these lists of patches in order.
func jsonPatch(lists ...string) admissionv1.Mutation {
	return admissionv1.Mutation{PatchType: admissionv1.PatchTypeJSONPatch, JSONPatch: &admissionv1.JSONPatch{Expression: strings.Join(lists, " + ")}}
}

// add returns a list with the patch that sets a path to the value of an expression.
func add(path, value string) string {
	return fmt.Sprintf("[JSONPatch{op: 'add', path: %s, value: %s}]", quote(path), value)
}

// addIf is [add] with a list that is empty unless the condition is true.
func addIf(condition, path, value string) string {
	return add(path, value) + ".filter(p, " + condition + ")"
}
