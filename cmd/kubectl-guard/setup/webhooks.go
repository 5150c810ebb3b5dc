// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/admission"
)

// webhook has the fields that validating and mutating webhooks share.
type webhook = admissionv1.ValidatingWebhook

// planWebhooks exempts the manager from the webhooks that could hold up a failover. Others manage those, so these are steps.
func (p *planner) planWebhooks() {
	var kyverno []webhook
	var gatekeeper []string
	var gatekeeperIn string
	for _, kind := range []string{"Validating", "Mutating"} {
		configurations, _ := p.list(admissionv1.SchemeGroupVersion.String(), kind+"WebhookConfiguration")
		for i := range configurations {
			c := &configurations[i]
			switch inTheWay := p.webhooksInTheWay(c); {
			case len(inTheWay) == 0:
			case strings.HasPrefix(c.GetName(), "kyverno-resource-"):
				kyverno = append(kyverno, inTheWay...)
			case strings.HasPrefix(c.GetName(), "gatekeeper-") && !ofOperator(c) && !p.runs(aks): // AKS runs one as Azure Policy
				gatekeeper = append(gatekeeper, p.setConditions(strings.ToLower(kind)+"WebhookMatchConditions", inTheWay[0].MatchConditions))
				gatekeeperIn = namespaceOf(inTheWay[0])
			default:
				p.askToPatch(c, inTheWay)
			}
		}
	}
	p.askKyverno(kyverno)
	if len(gatekeeper) > 0 {
		p.askEngine("Gatekeeper", gatekeeperIn, gatekeeper...)
	}
}

func (p *planner) exemption() admissionv1.MatchCondition {
	return admissionv1.MatchCondition{Name: "exempt-holdfast", Expression: fmt.Sprintf("request.userInfo.username != %q", p.username())}
}

func (p *planner) username() string { return admission.Identity{Namespace: p.Namespace}.Username() }

// webhooksInTheWay returns the webhooks of a configuration that see the manager's writes.
func (p *planner) webhooksInTheWay(c *unstructured.Unstructured) []webhook {
	return slices.DeleteFunc(typed[admissionv1.ValidatingWebhookConfiguration](p, c).Webhooks, func(w webhook) bool {
		exempts := func(m admissionv1.MatchCondition) bool {
			fails := strings.HasPrefix(m.Expression, onlyForKind) && slices.ContainsFunc(w.Rules, seesDeletion)
			return strings.Contains(m.Expression, p.username()) && strings.Contains(m.Expression, "!") && !fails
		}
		return !slices.ContainsFunc(w.Rules, seesFailover) || slices.ContainsFunc(w.MatchConditions, exempts)
	})
}

// onlyForKind begins a condition that Kyverno has rewritten for a policy about pods. A deletion has no object, so the exemption
// ends in an error, and the API server refuses the request.
const onlyForKind = "!((object.apiVersion =="

func seesDeletion(r admissionv1.RuleWithOperations) bool {
	return hasAny(r.Operations, admissionv1.OperationAll, admissionv1.Delete)
}

func seesFailover(r admissionv1.RuleWithOperations) bool {
	return hasAny(r.APIGroups, "", "*") && hasAny(r.Resources, "*", "*/*", "pods", "pods/*", "pods/status", "nodes", "nodes/*") &&
		hasAny(r.Operations, admissionv1.OperationAll, admissionv1.Update, admissionv1.Delete)
}

func hasAny[T comparable](list []T, wanted ...T) bool {
	return slices.ContainsFunc(list, func(one T) bool { return slices.Contains(wanted, one) })
}

func namespaceOf(w webhook) string {
	return cmp.Or(ptr.Deref(w.ClientConfig.Service, admissionv1.ServiceReference{}).Namespace, "NAMESPACE")
}

// setConditions returns the flag of helm that adds the exemption to the conditions in a value.
func (p *planner) setConditions(value string, has []admissionv1.MatchCondition) string {
	others := slices.DeleteFunc(slices.Clone(has), func(m admissionv1.MatchCondition) bool { return m.Name == p.exemption().Name })
	return "--set-json " + Quote(value+"="+asJSON(append(others, p.exemption())))
}

// forAllPolicies matches the webhooks that have Kyverno's global conditions. Any other has those of one policy, which would limit
// all policies if they became the global ones.
var forAllPolicies = regexp.MustCompile(`^(validate|mutate)\.kyverno\.svc(-fail|-ignore)?$`)

func (p *planner) askKyverno(inTheWay []webhook) {
	if i := slices.IndexFunc(inTheWay, func(w webhook) bool { return forAllPolicies.MatchString(w.Name) }); i >= 0 {
		namespace, global := namespaceOf(inTheWay[i]), inTheWay[i].MatchConditions
		if settings := p.get("v1", "ConfigMap", namespace, "kyverno"); settings != nil {
			var stored []admissionv1.MatchCondition
			if list := cmp.Or(text(settings, "data", "matchConditions"), "[]"); json.Unmarshal([]byte(list), &stored) == nil {
				global = stored
			}
		}
		p.askEngine("Kyverno", namespace, p.setConditions("config.matchConditions", global))
	}
	var ofOnePolicy []string
	for _, w := range inTheWay {
		if !forAllPolicies.MatchString(w.Name) {
			ofOnePolicy = append(ofOnePolicy, w.Name)
		}
	}
	if len(ofOnePolicy) > 0 {
		p.step("Kyverno's global setting does not reach the policies behind these webhooks: " + some(ofOnePolicy) + ". Add the condition " +
			asJSON(p.exemption()) + " to the match conditions of each such policy. If a policy in CEL has a single resource rule, for pods, " +
			"and matches their deletion, also give it a second rule, or the condition refuses Holdfast's deletions: " + manual("guides/policy-engines.md#kyverno") + ".")
	}
}

func (p *planner) askEngine(name, namespace string, values ...string) {
	chart := strings.ToLower(name)
	p.found("%s is installed.", name)
	p.step("Exempt Holdfast from "+name+", which could refuse a failover or die with the node. helm list shows RELEASE and VERSION. If "+name+
		" comes from git, make the change there. See "+manual("guides/policy-engines.md")+".",
		"helm upgrade RELEASE "+chart+"/"+chart+" --version VERSION -n "+Quote(namespace)+" --reuse-values "+strings.Join(values, " "))
}

// ofOperator reports whether an operator or the platform would undo a change to an object.
func ofOperator(o *unstructured.Unstructured) bool {
	labels := o.GetLabels()
	writesIt := func(m metav1.ManagedFieldsEntry) bool {
		// Others only put their certificate into it.
		return strings.Contains(m.Manager, "operator") && m.FieldsV1 != nil && strings.Contains(asJSON(m.FieldsV1), `"f:rules"`)
	}
	return len(o.GetOwnerReferences()) > 0 || labels["olm.owner"] != "" || labels["addonmanager.kubernetes.io/mode"] == "Reconcile" ||
		strings.HasSuffix(o.GetName(), ".openshift.io") || strings.HasPrefix(o.GetName(), "kyverno-") || slices.ContainsFunc(o.GetManagedFields(), writesIt)
}

func (p *planner) askToPatch(c *unstructured.Unstructured, webhooks []webhook) {
	var patches []fields
	for _, w := range webhooks {
		if ptr.Deref(w.FailurePolicy, admissionv1.Fail) == admissionv1.Fail {
			patches = append(patches, fields{"name": w.Name, "matchConditions": []admissionv1.MatchCondition{p.exemption()}})
		}
	}
	switch {
	case len(patches) == 0:
	case ofOperator(c), strings.HasPrefix(c.GetName(), "gatekeeper-"):
		p.found("The webhooks of %s see Holdfast's writes, and their operator would undo an exemption. The status of an app says if they would stop its failover.", c.GetName())
	default:
		p.step("Exempt Holdfast from the webhooks of "+c.GetName()+", which refuse a failover while they are down. If they come from a chart or from git, make the change there.",
			fmt.Sprintf("kubectl patch %s -p %s", Quote(strings.ToLower(c.GetKind())+"/"+c.GetName()), Quote(asJSON(fields{"webhooks": patches}))))
	}
}
