// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/internal/cluster/leaders"
)

// annotationNamespaces on the GuardConfig lists the namespaces in which the file has objects, separated by commas. Unlike a label
// on those objects, only an administrator can write it. Admission keeps keys with the prefix of the API group for the manager.
const annotationNamespaces = "setup.holdfast.dev/namespaces"

// The names of objects that several parts of the plan know.
const (
	sccBinding    = "holdfast-witness-scc"
	metal3Role    = "holdfast-metal3"
	blocklistRole = "holdfast-blocklist"
	metricsRole   = "holdfast-metrics-reader"
	discoveryRole = "holdfast-discovery"
	// classPrefix begins the names of NetworkFenceClasses.
	classPrefix = "holdfast-"
)

// written has the kinds that a plan may have, beside Holdfast's own.
var written = []struct {
	apiVersion, kind string
	// names is empty for a kind whose names begin with classPrefix.
	names []string
	// atHome is true if such objects are only written to Holdfast's namespace.
	atHome bool
}{
	{rbacV1, "ClusterRoleBinding", []string{blocklistRole, metricsRole}, false},
	{rbacV1, "RoleBinding", []string{sccBinding, metal3Role, discoveryRole, leaders.Role, leaders.CSIRole}, false},
	{rbacV1, "Role", []string{discoveryRole}, true},
	{"v1", "Service", []string{"holdfast-manager-metrics"}, true},
	{monitoringV1, "ServiceMonitor", []string{"holdfast-manager"}, false},
	{monitoringV1, "PrometheusRule", []string{"holdfast"}, false},
	{csiAddons, "NetworkFenceClass", nil, false},
}

// keepEarlierObjects adds the objects that an earlier plan may have had, although their reason cannot be seen now. A Lease, for
// one, is missing for a while after Holdfast has ended it. Those in a namespace that may be a tenant's are only named.
func (p *planner) keepEarlierObjects() {
	trusted := []string{"", wire.Namespace, metav1.NamespaceSystem}
	trusted = append(trusted, strings.Split(p.config.Annotations[annotationNamespaces]+","+p.namespaces(), ",")...)
	var leftOut []string
	for _, o := range p.storedWithOurNames() {
		switch {
		case slices.ContainsFunc(p.Objects, func(planned Object) bool { return nameOf(planned.Unstructured) == nameOf(o) }):
		case p.ofOthers(o):
		case slices.Contains(trusted, o.GetNamespace()):
			p.put("This is kept as the cluster has it.", o, p.asWritten(o))
		default:
			leftOut = append(leftOut, nameOf(o))
		}
	}
	if len(leftOut) > 0 {
		p.found("This file leaves out %s, because nothing shows that Holdfast needs them there. If an earlier file had them, pruning removes them.", some(leftOut))
	}
}

func (p *planner) storedWithOurNames() (found []*unstructured.Unstructured) {
	for _, w := range written {
		if w.atHome {
			if o := p.get(w.apiVersion, w.kind, p.Namespace, w.names[0]); o != nil {
				found = append(found, o)
			}
			continue
		}
		all, _ := p.list(w.apiVersion, w.kind)
		for i := range all {
			if name := all[i].GetName(); slices.Contains(w.names, name) || w.names == nil && strings.HasPrefix(name, classPrefix) {
				found = append(found, &all[i])
			}
		}
	}
	return found
}

// namespaces returns the value of annotationNamespaces.
func (p *planner) namespaces() string {
	all := []string{p.Namespace}
	for _, o := range p.Objects {
		if o.GetNamespace() != "" {
			all = append(all, o.GetNamespace())
		}
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), ",")
}

// Incomplete returns the kinds that the file may have and that the caller may not read. Pruning would remove their objects.
func (p Plan) Incomplete() []string {
	kinds := []string{"FencingProfile", "GuardConfig"}
	for _, w := range written {
		kinds = append(kinds, w.kind)
	}
	return slices.DeleteFunc(kinds, func(kind string) bool { return !slices.Contains(p.Unread, kind) })
}
