// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/config/prometheus"
	"github.com/holdfast-dev/holdfast/internal/cluster/selectors"
)

const monitoringV1 = "monitoring.coreos.com/v1"

// scraperName is that of the account with which Prometheus reads the metrics, and of its Secret.
const scraperName = "holdfast-scraper"

// planAlerts has a Prometheus of the Prometheus operator scrape the managers, and gives it the alerts.
func (p *planner) planAlerts() {
	server := p.findPrometheus()
	if server == nil {
		if page := "runbooks/monitoring.md"; !p.grants.bound(metricsRole) {
			if p.runs(openShift) {
				page = "guides/openshift.md#monitoring"
			}
			p.step("Have your monitoring scrape the managers and load the alerts, or nobody is told when an incident needs a person: " + manual(page) + ".")
		}
		return
	}
	p.found("The Prometheus operator runs %s/%s.", server.GetNamespace(), server.GetName())
	p.want("Prometheus finds the managers by this Service.", p.manifest("service.yaml", p.Namespace))

	monitor := p.selectedBy(server, "serviceMonitor", p.manifest("service_monitor.yaml", p.Namespace))
	if monitor.GetNamespace() != p.Namespace {
		set(monitor, []string{p.Namespace}, "spec", "namespaceSelector", "matchNames")
	}
	p.want("Prometheus scrapes the managers.", monitor)
	p.planRules(p.selectedBy(server, "rule", p.manifest("alerts.yaml", p.Namespace)))

	scraper, read := account(server.GetNamespace(), accountOf(server)), []string{"get", "list", "watch"}
	p.want("This role allows finding the managers.", newObject(rbacV1, "Role", p.Namespace, discoveryRole, fields{"rules": []fields{
		{"apiGroups": []string{""}, "resources": []string{"services", "endpoints", "pods"}, "verbs": read},
		{"apiGroups": []string{"discovery.k8s.io"}, "resources": []string{"endpointslices"}, "verbs": read},
	}}))
	p.want("Prometheus may find the managers.", newBinding(discoveryRole, p.Namespace, fields{"kind": "Role", "name": discoveryRole}, scraper))
}

// planScraper adds the token that the file's ServiceMonitor names, which has to be in the monitor's namespace.
func (p *planner) planScraper() {
	i := slices.IndexFunc(p.Objects, p.hasScraper)
	if i < 0 {
		return
	}
	namespace := p.Objects[i].GetNamespace()
	p.want("Prometheus scrapes the managers as this account.", p.manifest("scraper_account.yaml", namespace))
	p.want("That account may read the metrics.", p.manifest("scraper_binding.yaml", namespace))
	// want would copy the stored token into the file.
	p.Objects = append(p.Objects, Object{
		Unstructured: p.manifest("scraper_token.yaml", namespace),
		Why:          "Kubernetes writes that account's token into this Secret.",
		InPlace:      p.get("v1", "Secret", namespace, scraperName) != nil,
	})
}

// hasScraper reports whether an object is a ServiceMonitor that names the token, or for which an earlier file had one.
func (p *planner) hasScraper(o Object) bool {
	if o.GetKind() != "ServiceMonitor" {
		return false
	}
	return strings.Contains(asJSON(o.Object["spec"]), scraperName) || p.get("v1", "ServiceAccount", o.GetNamespace(), scraperName) != nil
}

func (p *planner) planRules(rules *unstructured.Unstructured) {
	const why = "These are Holdfast's alerts."
	switch stored := p.get(monitoringV1, rules.GetKind(), rules.GetNamespace(), rules.GetName()); {
	case stored == nil || p.ofOthers(stored):
		p.want(why, rules)
	case p.ResetAlerts:
		o := p.asWritten(stored)
		set(o, rules.Object["spec"], "spec")
		p.put(why, stored, o)
	case !p.want(why, rules):
		p.found("The %s differs from the alerts of this version, and is kept as it is. --reset-alerts replaces its alerts.", nameOf(rules))
	}
}

func accountOf(server *unstructured.Unstructured) string {
	return cmp.Or(text(server, "spec", "serviceAccountName"), "default")
}

// findPrometheus returns the one that may read Holdfast's metrics, or else the first that may watch the whole cluster. A tenant's
// may do neither. OpenShift's own take no monitor or rule of this form. It is nil if there is none.
//
// Red Hat supports no further monitors in openshift-monitoring, and the Prometheus for user workloads replaces the
// label namespace, by which the alerts name an app.
func (p *planner) findPrometheus() *unstructured.Unstructured {
	servers, _ := p.list(monitoringV1, "Prometheus")
	servers = slices.DeleteFunc(servers, func(s unstructured.Unstructured) bool {
		return s.GetNamespace() == "openshift-monitoring" || s.GetNamespace() == "openshift-user-workload-monitoring"
	})
	for _, accounts := range [][]rbacv1.Subject{
		p.grants.accountsOf(func(role string) bool { return role == metricsRole }),
		p.grants.accountsOf(func(role string) bool {
			return p.grants.allows(role, "get", "", "nodes/metrics") || p.grants.allows(role, "list", "", "pods")
		}),
	} {
		for i := range servers {
			if s := &servers[i]; slices.ContainsFunc(accounts, func(a rbacv1.Subject) bool { return a.Namespace == s.GetNamespace() && a.Name == accountOf(s) }) {
				return s
			}
		}
	}
	if len(servers) > 0 {
		p.found("No Prometheus has rights in the whole cluster, so each may be a tenant's. To choose one, bind the ClusterRole %s to its ServiceAccount.", metricsRole)
	}
	return nil
}

// manifest returns an object of config/prometheus, for a namespace.
func (p *planner) manifest(file, namespace string) *unstructured.Unstructured {
	var content fields
	text, err := prometheus.Manifests.ReadFile(file)
	if err == nil {
		err = yaml.Unmarshal([]byte(strings.ReplaceAll(string(text), admission.DefaultNamespace, namespace)), &content)
	}
	p.failure = cmp.Or(p.failure, err)
	return &unstructured.Unstructured{Object: content}
}

// selectedBy gives an object the labels and a namespace that a Prometheus selects. A step says if that is not enough.
func (p *planner) selectedBy(server *unstructured.Unstructured, prefix string, o *unstructured.Unstructured) *unstructured.Unstructured {
	objects, namespaces := p.selectorIn(server, prefix+"Selector"), p.selectorIn(server, prefix+"NamespaceSelector")
	p.selectors[o.GetKind()] = objects
	looksIn := func(name string) bool {
		if namespaces == nil {
			return name == server.GetNamespace()
		}
		labels := map[string]string{corev1.LabelMetadataName: name}
		if stored := p.get("v1", "Namespace", "", name); stored != nil {
			maps.Copy(labels, stored.GetLabels())
		}
		return selectors.Selects(namespaces, labels)
	}
	if !looksIn(p.Namespace) && looksIn(server.GetNamespace()) {
		o.SetNamespace(server.GetNamespace())
	}
	if labels := labelsFor(objects); len(labels) > 0 {
		maps.Copy(labels, o.GetLabels())
		o.SetLabels(labels)
	}
	stored := cmp.Or(p.get(monitoringV1, o.GetKind(), o.GetNamespace(), o.GetName()), o)
	if objects == nil || !selectors.Selects(objects, stored.GetLabels()) || !looksIn(o.GetNamespace()) {
		p.step("Have spec." + prefix + "Selector and spec." + prefix + "NamespaceSelector of the " + nameOf(server) + " select the " + nameOf(o) + ".")
	}
	return o
}

// maySelectBy reports whether Prometheus may find an object by a label. While no Prometheus can be seen, that is any label.
func (p *planner) maySelectBy(o *unstructured.Unstructured, label string) bool {
	s, seen := p.selectors[o.GetKind()]
	if s == nil {
		return !seen && o.GetAPIVersion() == monitoringV1
	}
	_, has := s.MatchLabels[label]
	return has || slices.ContainsFunc(s.MatchExpressions, func(e metav1.LabelSelectorRequirement) bool { return e.Key == label })
}

// selectorIn returns nil if a Prometheus lacks the selector.
func (p *planner) selectorIn(server *unstructured.Unstructured, name string) *metav1.LabelSelector {
	selector, has, _ := unstructured.NestedMap(server.Object, "spec", name)
	if !has {
		return nil
	}
	return new(typed[metav1.LabelSelector](p, &unstructured.Unstructured{Object: selector}))
}

// labelsFor returns labels with the values that a selector asks for.
func labelsFor(s *metav1.LabelSelector) map[string]string {
	labels := map[string]string{}
	if s == nil {
		return labels
	}
	for _, e := range s.MatchExpressions {
		if e.Operator == metav1.LabelSelectorOpIn && len(e.Values) > 0 {
			labels[e.Key] = e.Values[0]
		}
	}
	maps.Copy(labels, s.MatchLabels)
	return labels
}
