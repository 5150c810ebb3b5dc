// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package webhooks

import (
	"slices"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apiserver/pkg/authentication/serviceaccount"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Verb is an operation on a resource.
type Verb struct {
	Operation admissionv1.OperationType
	schema.GroupVersionResource
	Kind, Subresource string
}

// Request is a write as admission sees it.
type Request struct {
	Verb
	// Old is nil in a creation, and New in a deletion.
	Old, New client.Object
	// NamespaceLabels are those of the object's namespace, or of the Namespace itself. They are nil for other objects.
	NamespaceLabels labels.Set
	// Account is the ServiceAccount that asks.
	Account types.NamespacedName
}

// Object returns what is written or deleted.
func (r Request) Object() client.Object {
	if r.New != nil {
		return r.New
	}
	return r.Old
}

// filter selects requests, as k8s.io/apiserver/pkg/admission/plugin/webhook/predicates does. Each resource that Holdfast writes
// has one version, so matchPolicy makes no difference.
type filter struct {
	rules               []admissionv1.RuleWithOperations
	namespaces, objects *metav1.LabelSelector
	conditions          []admissionv1.MatchCondition
}

// Matches reports whether the request may be selected. certain is false if that depends on a condition that is not understood.
func (f filter) Matches(r Request) (may, certain bool) {
	if !slices.ContainsFunc(f.rules, r.isCoveredBy) || !f.selects(r) {
		return false, true
	}
	certain = true
	for _, condition := range f.conditions {
		result, known := evaluate(condition.Expression, r.variables())
		if known && !result {
			return false, true
		}
		certain = certain && known
	}
	return true, certain
}

func (f filter) selects(r Request) bool {
	selected := func(o client.Object) bool { return o != nil && selects(f.objects, o.GetLabels()) }
	return (r.NamespaceLabels == nil || selects(f.namespaces, r.NamespaceLabels)) && (selected(r.Old) || selected(r.New))
}

func selects(selector *metav1.LabelSelector, set labels.Set) bool {
	parsed, err := metav1.LabelSelectorAsSelector(selector)
	return selector == nil || err != nil || parsed.Matches(set)
}

func (r Request) isCoveredBy(rule admissionv1.RuleWithOperations) bool {
	scope, namespaced := ptr.Deref(rule.Scope, admissionv1.AllScopes), r.Object().GetNamespace() != ""
	return r.isNamedBy(rule) && (scope == admissionv1.AllScopes || namespaced == (scope == admissionv1.NamespacedScope))
}

func (v Verb) isNamedBy(rule admissionv1.RuleWithOperations) bool {
	return isAmong(v.Operation, rule.Operations...) && isAmong(v.Group, rule.APIGroups...) && isAmong(v.Version, rule.APIVersions...) &&
		slices.ContainsFunc(rule.Resources, func(entry string) bool {
			resource, subresource, _ := strings.Cut(entry, "/")
			return isAmong(v.Resource, resource) && isAmong(v.Subresource, subresource)
		})
}

func isAmong[T ~string](name T, entries ...T) bool {
	return slices.Contains(entries, name) || slices.Contains(entries, "*")
}

// variables returns what a match condition sees of the real request, which is no dry run.
func (r Request) variables() map[string]any {
	namespace := r.Object().GetNamespace()
	if r.Kind == "Namespace" {
		namespace = r.Object().GetName()
	}
	return map[string]any{"object": r.fieldsOf(r.New), "oldObject": r.fieldsOf(r.Old), "request": partly(fields{
		"operation": string(r.Operation), "dryRun": false,
		"name": r.Object().GetName(), "namespace": omitEmpty(namespace), "subResource": omitEmpty(r.Subresource),
		"kind":     map[string]string{"group": r.Group, "version": r.Version, "kind": r.Kind},
		"resource": map[string]string{"group": r.Group, "version": r.Version, "resource": r.Resource},
		"userInfo": partly(fields{
			"username": serviceaccount.MakeUsername(r.Account.Namespace, r.Account.Name),
			"groups":   append(serviceaccount.MakeGroupNames(r.Account.Namespace), user.AllAuthenticated),
		}),
	})}
}

// fieldsOf returns only the type and metadata, because the cache trims the rest of an object.
func (v Verb) fieldsOf(o client.Object) any {
	if o == nil {
		return nil
	}
	return partly(fields{"apiVersion": v.GroupVersion().String(), "kind": v.Kind, "metadata": partly(fields{"name": o.GetName(),
		"namespace": omitEmpty(o.GetNamespace()), "labels": omitEmpty(o.GetLabels()), "annotations": omitEmpty(o.GetAnnotations())})})
}

func omitEmpty[T string | map[string]string](field T) any {
	if len(field) == 0 {
		return nil
	}
	return field
}
