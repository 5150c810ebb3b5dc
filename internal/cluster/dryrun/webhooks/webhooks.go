// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package webhooks reads the cluster's admission configuration, and tells what a dry run cannot: which webhooks a request passes,
// and which of them would die with a host.
package webhooks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
)

// Webhook is a validating or mutating webhook.
type Webhook struct {
	filter
	// Name is for messages, as in `webhook "policy.example.org"`.
	Name string
	// Moves is true if a taint on its only host would bring a server up elsewhere.
	Moves bool

	address       admissionv1.WebhookClientConfig
	failurePolicy *admissionv1.FailurePolicyType
}

// mutator is a mutating webhook, or a MutatingAdmissionPolicy with one of its bindings.
type mutator struct {
	name            string
	filter, binding filter
}

// Config is the admission configuration at one moment. It must not be changed. The zero value has no webhooks.
type Config struct {
	// Version changes whenever a webhook, a policy or a binding does.
	Version string
	// OnlyOn has the webhooks that fail closed and have all their servers on one host, by that host.
	OnlyOn   map[string][]Webhook
	mutators []mutator
}

// Mutators names those that may change a request. The API server does not tell which one has.
func (c Config) Mutators(r Request) (names []string) {
	for _, m := range c.mutators {
		if may, _ := m.filter.Matches(r); may && m.binding.selects(r) {
			names = append(names, m.name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Reader reads the configuration. It keeps no watch, because a cluster may have very many EndpointSlices.
type Reader struct {
	// Cache reads from the cache, and Live from the API server.
	Cache, Live client.Reader
	// Verbs are those for whose webhooks the servers are looked up.
	Verbs []Verb
}

// Named returns how messages call a webhook.
func Named(name string) string { return fmt.Sprintf("webhook %q", name) }

// Read returns the present configuration.
func (r Reader) Read(ctx context.Context) (c Config, err error) {
	var (
		validating admissionv1.ValidatingWebhookConfigurationList
		mutating   admissionv1.MutatingWebhookConfigurationList
		policies   admissionv1.MutatingAdmissionPolicyList
		bindings   admissionv1.MutatingAdmissionPolicyBindingList
	)
	lists := []client.ObjectList{&validating, &mutating, namesOf("ValidatingAdmissionPolicy"), namesOf("ValidatingAdmissionPolicyBinding")}
	if c.Version, err = r.listAll(ctx, lists); err != nil {
		return Config{}, err
	}
	// An API server without these kinds runs no such policy, and the manager's next connection may be to one.
	mutations, err := r.listAll(ctx, []client.ObjectList{&policies, &bindings})
	if client.IgnoreNotFound(err) != nil && !meta.IsNoMatchError(err) {
		return Config{}, err
	}
	c.Version += ";" + mutations
	var all []Webhook
	for _, configuration := range validating.Items {
		for _, w := range configuration.Webhooks {
			selects := filter{w.Rules, w.NamespaceSelector, w.ObjectSelector, w.MatchConditions}
			all = append(all, Webhook{filter: selects, Name: Named(w.Name), address: w.ClientConfig, failurePolicy: w.FailurePolicy})
		}
	}
	c.mutators = boundPolicies(policies.Items, bindings.Items)
	for _, configuration := range mutating.Items {
		for _, w := range configuration.Webhooks {
			selects := filter{w.Rules, w.NamespaceSelector, w.ObjectSelector, w.MatchConditions}
			all = append(all, Webhook{filter: selects, Name: Named(w.Name), address: w.ClientConfig, failurePolicy: w.FailurePolicy})
			c.mutators = append(c.mutators, mutator{name: Named(w.Name), filter: selects})
		}
	}
	c.OnlyOn, err = r.byOnlyHost(ctx, slices.DeleteFunc(all, func(w Webhook) bool {
		concerned := slices.ContainsFunc(r.Verbs, func(v Verb) bool { return slices.ContainsFunc(w.rules, v.isNamedBy) })
		return !concerned || ptr.Deref(w.failurePolicy, admissionv1.Fail) != admissionv1.Fail
	}))
	return c, err
}

func namesOf(kind string) client.ObjectList {
	list := &metav1.PartialObjectMetadataList{}
	list.SetGroupVersionKind(admissionv1.SchemeGroupVersion.WithKind(kind + "List"))
	return list
}

// listAll fills the lists, and returns a text that changes with the spec of any of their objects.
func (r Reader) listAll(ctx context.Context, lists []client.ObjectList) (string, error) {
	var versions []string
	note := func(item runtime.Object) error {
		o := item.(client.Object)
		versions = append(versions, fmt.Sprint(o.GetUID(), "/", o.GetGeneration()))
		return nil
	}
	for _, list := range lists {
		if err := errors.Join(r.Live.List(ctx, list), meta.EachListItem(list, note)); err != nil {
			return "", err
		}
	}
	return strings.Join(versions, ","), nil
}

// boundPolicies returns the mutating policies that are in force, without Holdfast's own.
func boundPolicies(policies []admissionv1.MutatingAdmissionPolicy, bindings []admissionv1.MutatingAdmissionPolicyBinding) (out []mutator) {
	for _, policy := range policies {
		for _, binding := range bindings {
			if binding.Spec.PolicyName == policy.Name && !admission.IsOwnPolicy(policy.Name) {
				out = append(out, mutator{name: fmt.Sprintf("MutatingAdmissionPolicy %q", policy.Name),
					filter: filterOf(policy.Spec.MatchConstraints, policy.Spec.MatchConditions), binding: filterOf(binding.Spec.MatchResources, nil)})
			}
		}
	}
	return out
}

func filterOf(resources *admissionv1.MatchResources, conditions []admissionv1.MatchCondition) filter {
	match := ptr.Deref(resources, admissionv1.MatchResources{})
	f := filter{namespaces: match.NamespaceSelector, objects: match.ObjectSelector, conditions: conditions}
	for _, rule := range match.ResourceRules {
		f.rules = append(f.rules, rule.RuleWithOperations)
	}
	return f
}
