// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/admission"
)

// engines are the policy engines that write their webhook configurations themselves, by the start of those names.
var engines = []struct {
	prefix, name, chart string
	values              []string
}{
	{"kyverno-", "Kyverno", "kyverno/kyverno", []string{"config.matchConditions"}},
	{"gatekeeper-", "Gatekeeper", "gatekeeper/gatekeeper", []string{"validatingWebhookMatchConditions", "mutatingWebhookMatchConditions"}},
}

// planWebhooks exempts the manager from the webhooks that could hold up a failover. Others manage those, so these are steps.
func (p *planner) planWebhooks() {
	user := admission.Identity{Namespace: p.Namespace}.Username()
	exempt := admissionv1.MatchCondition{Name: "exempt-holdfast", Expression: fmt.Sprintf("request.userInfo.username != %q", user)}
	asked := map[string]bool{}
	for _, kind := range []string{"ValidatingWebhookConfiguration", "MutatingWebhookConfiguration"} {
		configurations, _ := p.list(admissionv1.SchemeGroupVersion.String(), kind)
		for i := range configurations {
			c := &configurations[i]
			inTheWay := webhooksInTheWay(c, user)
			if len(inTheWay) > 0 && !p.askEngine(c.GetName(), inTheWay[0], exempt, asked) {
				p.askToPatch(c, inTheWay, exempt)
			}
		}
	}
}

// webhooksInTheWay returns the webhooks of a configuration that see the manager's writes. Both kinds have these fields.
func webhooksInTheWay(c *unstructured.Unstructured, user string) []admissionv1.ValidatingWebhook {
	var typed admissionv1.ValidatingWebhookConfiguration
	if runtime.DefaultUnstructuredConverter.FromUnstructured(c.Object, &typed) != nil {
		return nil
	}
	return slices.DeleteFunc(typed.Webhooks, func(w admissionv1.ValidatingWebhook) bool {
		exempts := func(m admissionv1.MatchCondition) bool { return strings.Contains(m.Expression, user) }
		return !slices.ContainsFunc(w.Rules, seesFailover) || slices.ContainsFunc(w.MatchConditions, exempts)
	})
}

func seesFailover(r admissionv1.RuleWithOperations) bool {
	return hasAny(r.APIGroups, "", "*") && hasAny(r.Resources, "*", "*/*", "pods", "pods/*", "pods/status", "nodes", "nodes/*") &&
		hasAny(r.Operations, admissionv1.OperationAll, admissionv1.Update, admissionv1.Delete)
}

func hasAny[T comparable](list []T, wanted ...T) bool {
	return slices.ContainsFunc(list, func(one T) bool { return slices.Contains(wanted, one) })
}

// askEngine lists the step for a policy engine once. It returns false for another webhook.
func (p *planner) askEngine(configuration string, w admissionv1.ValidatingWebhook, exempt admissionv1.MatchCondition, asked map[string]bool) bool {
	for _, e := range engines {
		if !strings.HasPrefix(configuration, e.prefix) {
			continue
		}
		if !asked[e.name] {
			namespace := cmp.Or(ptr.Deref(w.ClientConfig.Service, admissionv1.ServiceReference{}).Namespace, "NAMESPACE")
			command := "helm upgrade RELEASE " + e.chart + " --version VERSION -n " + Quote(namespace) + " --reuse-values"
			for _, value := range e.values {
				command += " --set-json " + Quote(value+"="+asJSON(append(w.MatchConditions, exempt)))
			}
			p.found("%s is installed.", e.name)
			p.step("Exempt Holdfast from "+e.name+", which could refuse a failover or die with the node. helm list shows RELEASE and VERSION. See "+
				manual("guides/policy-engines.md")+".", command)
		}
		asked[e.name] = true
		return true
	}
	return false
}

func (p *planner) askToPatch(c *unstructured.Unstructured, webhooks []admissionv1.ValidatingWebhook, exempt admissionv1.MatchCondition) {
	var patches []fields
	for _, w := range webhooks {
		if ptr.Deref(w.FailurePolicy, admissionv1.Fail) == admissionv1.Fail {
			patches = append(patches, fields{"name": w.Name, "matchConditions": []admissionv1.MatchCondition{exempt}})
		}
	}
	if len(patches) > 0 {
		p.step("Exempt Holdfast from the webhooks of "+c.GetName()+", which refuse a failover while they are down. If a chart or an operator manages them, make the change there.",
			fmt.Sprintf("kubectl patch %s -p %s", Quote(strings.ToLower(c.GetKind())+"/"+c.GetName()), Quote(asJSON(fields{"webhooks": patches}))))
	}
}
