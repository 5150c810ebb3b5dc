// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"cmp"
	"slices"

	rbacv1 "k8s.io/api/rbac/v1"
	storagev1 "k8s.io/api/storage/v1"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
)

// grants are the rights that hold in the whole cluster. Only an administrator gives those, so they tell the cluster's own
// components from a tenant's objects with the same names.
type grants struct {
	bindings []rbacv1.ClusterRoleBinding
	rules    map[string][]rbacv1.PolicyRule
}

func (p *planner) readGrants() grants {
	g := grants{rules: map[string][]rbacv1.PolicyRule{}}
	bindings, _ := p.list(rbacV1, "ClusterRoleBinding")
	for i := range bindings {
		g.bindings = append(g.bindings, typed[rbacv1.ClusterRoleBinding](p, &bindings[i]))
	}
	roles, _ := p.list(rbacV1, "ClusterRole")
	for i := range roles {
		g.rules[roles[i].GetName()] = typed[rbacv1.ClusterRole](p, &roles[i]).Rules
	}
	return g
}

// accountsOf returns the ServiceAccounts of the ClusterRoles that pass a test.
func (g grants) accountsOf(test func(role string) bool) (accounts []rbacv1.Subject) {
	for _, b := range g.bindings {
		if test(b.RoleRef.Name) {
			accounts = append(accounts, b.Subjects...)
		}
	}
	return slices.DeleteFunc(accounts, func(s rbacv1.Subject) bool { return s.Kind != rbacv1.ServiceAccountKind })
}

// allows reports whether a ClusterRole has a verb for all objects of one of some resources.
func (g grants) allows(role, verb, group string, resources ...string) bool {
	return slices.ContainsFunc(g.rules[role], func(r rbacv1.PolicyRule) bool {
		return len(r.ResourceNames) == 0 && hasAny(r.Verbs, verb, "*") && hasAny(r.APIGroups, group, "*") &&
			(hasAny(r.Resources, resources...) || hasAny(r.Resources, "*"))
	})
}

func (g grants) bound(role string) bool {
	return slices.ContainsFunc(g.bindings, func(b rbacv1.ClusterRoleBinding) bool { return b.RoleRef.Name == role })
}

// managersNamespaces returns the namespaces of the accounts that have the manager's name and rights. OLM gives the role another name.
func (g grants) managersNamespaces() (namespaces []string) {
	for _, a := range g.accountsOf(func(role string) bool {
		return role == admission.DefaultManager || g.allows(role, "update", v1alpha1.GroupVersion.Group, "guardconfigs/status")
	}) {
		if a.Name == admission.DefaultManager && !slices.Contains(namespaces, a.Namespace) {
			namespaces = append(namespaces, a.Namespace)
		}
	}
	return namespaces
}

// attachersNamespaces returns the namespaces that have an account with the rights of a CSI attacher.
func (g grants) attachersNamespaces() map[string]bool {
	namespaces := map[string]bool{}
	for _, a := range g.accountsOf(func(role string) bool {
		return g.allows(role, "patch", storagev1.GroupName, "volumeattachments", "volumeattachments/status")
	}) {
		namespaces[a.Namespace] = true
	}
	return namespaces
}

// findNamespace sets Holdfast's namespace, unless it was named.
func (p *planner) findNamespace() {
	installed, why := p.grants.managersNamespaces(), "-n names it"
	switch {
	case p.Namespace != "":
		if len(installed) > 0 && !slices.Contains(installed, p.Namespace) {
			p.obstacle("The manager has its rights in the namespace %s, but -n names %s. Leave -n out, unless you are moving Holdfast.", some(installed), p.Namespace)
		}
	case len(installed) > 1:
		p.failure = cmp.Or(p.failure, cluster.Problemf(cluster.CodeUsage, "managers in the namespaces %s have Holdfast's rights: name the right one with -n", some(installed)))
	case len(installed) == 1:
		p.Namespace, why = installed[0], "a ClusterRoleBinding gives the manager its rights there"
	default:
		p.Namespace, why = admission.DefaultNamespace, "that is the default, and -n names no other"
		p.Secrets.NamespaceUnknown = len(p.Unread) > 0
	}
	p.Secrets.Remarks = append(p.Secrets.Remarks, "The Secrets are for the namespace "+p.Namespace+", because "+why+".")
	p.found("Holdfast's namespace is %s, because %s.", p.Namespace, why)
}
