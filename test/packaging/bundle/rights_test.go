// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package bundle

import (
	"slices"
	"strings"
	"testing"

	"github.com/operator-framework/api/pkg/manifests"
	"github.com/operator-framework/api/pkg/operators/v1alpha1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
)

const (
	own       = "own"       // the namespace that OLM installs into
	elsewhere = "elsewhere" // any other
)

// grant is what one account may do in a namespace, or everywhere where there is none.
type grant struct {
	account, namespace string
	rule               rbacv1.PolicyRule
}

// installed are the accounts and their rights after OLM has installed the bundle for all namespaces, the only way that it allows: whatever the
// ClusterServiceVersion asks for holds in the whole cluster, its permissions for one namespace too. What lies beside it stays what it is, in the namespace that
// OLM installs into.
func installed(t *testing.T) (accounts []string, grants []grant) {
	t.Helper()
	bundle := load(t)
	for _, mode := range bundle.CSV.Spec.InstallModes {
		if mode.Supported != (mode.Type == v1alpha1.InstallModeTypeAllNamespaces) {
			t.Fatalf("the bundle can be installed in other ways than this test knows: %+v", mode)
		}
	}
	strategy := bundle.CSV.Spec.InstallStrategy.StrategySpec
	for _, p := range slices.Concat(strategy.Permissions, strategy.ClusterPermissions) {
		accounts = append(accounts, p.ServiceAccountName)
		for _, rule := range p.Rules {
			grants = append(grants, grant{p.ServiceAccountName, "", rule})
		}
	}
	rules := map[string][]rbacv1.PolicyRule{}
	for _, o := range ofKind(bundle, "Role") {
		var role rbacv1.Role
		decode(t, o, &role)
		rules[role.Name] = role.Rules
	}
	for _, o := range ofKind(bundle, "ServiceAccount") {
		t.Errorf("ServiceAccount %s has to be in the ClusterServiceVersion: OLM deletes it in an upgrade from a version that has it there, such as 4637911", o.GetName())
	}
	for _, o := range ofKind(bundle, "ClusterRoleBinding") {
		t.Errorf("%s holds in the whole cluster, and for accounts of a namespace that the bundle cannot know", o.GetName())
	}
	for _, o := range ofKind(bundle, "RoleBinding") {
		var binding rbacv1.RoleBinding
		decode(t, o, &binding)
		if binding.Namespace != "" || binding.RoleRef.Kind != "Role" || rules[binding.RoleRef.Name] == nil {
			t.Errorf("RoleBinding %s is for a namespace of its own, or for no Role of the bundle", binding.Name)
		}
		for _, subject := range binding.Subjects {
			if subject.Kind != rbacv1.ServiceAccountKind || subject.Namespace != "" { // without one it is that of the binding
				t.Errorf("RoleBinding %s is for %+v, who is not in every namespace that OLM may install into", binding.Name, subject)
			}
			for _, rule := range rules[binding.RoleRef.Name] {
				grants = append(grants, grant{subject.Name, own, rule})
			}
		}
	}
	return accounts, grants
}

func ofKind(bundle *manifests.Bundle, kind string) []*unstructured.Unstructured {
	return slices.DeleteFunc(slices.Clone(bundle.Objects), func(o *unstructured.Unstructured) bool { return o.GetKind() != kind })
}

func decode(t *testing.T, o *unstructured.Unstructured, into any) {
	t.Helper()
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, into); err != nil {
		t.Fatal(err)
	}
}

func TestWhatEachAccountMayDoWhere(t *testing.T) {
	accounts, grants := installed(t)
	may := func(account, namespace, verb, resource, name string) bool {
		return slices.ContainsFunc(grants, func(g grant) bool {
			group, plural, found := strings.Cut(resource, ":")
			if !found {
				group, plural = "", resource
			}
			return g.account == account && (g.namespace == "" || g.namespace == namespace) && slices.Contains(g.rule.Verbs, verb) &&
				slices.Contains(g.rule.APIGroups, group) && slices.Contains(g.rule.Resources, plural) &&
				(len(g.rule.ResourceNames) == 0 || slices.Contains(g.rule.ResourceNames, name))
		})
	}
	for _, c := range []struct {
		account, verb, resource, name string
		own, elsewhere                bool
	}{
		{"holdfast-fencer", "get", "secrets", "bmc", true, false},
		{"holdfast-authority", "create", "secrets", "", true, false},
		{"holdfast-authority", "get", "secrets", "holdfast-witness-authority", true, false},
		{"holdfast-authority", "get", "secrets", "bmc", false, false},
		{"holdfast-authority", "update", "certificates.k8s.io:certificatesigningrequests/approval", "x", true, true},
		{"holdfast-canary", "create", "pods", "", true, false},
		{"holdfast-canary", "patch", "pods", "x", true, false},
		{"holdfast-canary", "delete", "pods", "x", true, false},
		{"holdfast-canary", "patch", "pods/status", "x", true, false},
		{"holdfast-canary", "create", "pods/eviction", "x", true, false},
		{"holdfast-manager", "create", "pods", "", true, false},
		{"holdfast-manager", "delete", "pods", "x", true, true},
		{"holdfast-manager", "create", "events", "", true, false},
		{"holdfast-manager", "update", "coordination.k8s.io:leases", "x", true, false},
		{"holdfast-manager", "get", "coordination.k8s.io:leases", "x", true, true},
		{"holdfast-manager", "create", "serviceaccounts/token", "holdfast-fencer", true, false},
		{"holdfast-manager", "create", "serviceaccounts/token", "default", false, false},
		{"holdfast-manager", "get", "secrets", "bmc", false, false},
	} {
		if !slices.Contains(accounts, c.account) {
			t.Errorf("OLM makes no account %s", c.account)
		}
		if got := may(c.account, own, c.verb, c.resource, c.name); got != c.own {
			t.Errorf("%s may %s %s %s in Holdfast's own namespace: %v", c.account, c.verb, c.resource, c.name, got)
		}
		if got := may(c.account, elsewhere, c.verb, c.resource, c.name); got != c.elsewhere {
			t.Errorf("%s may %s %s %s in other namespaces: %v", c.account, c.verb, c.resource, c.name, got)
		}
	}
	for _, g := range grants {
		if g.namespace == "" && g.account != "holdfast-manager" && (g.account != "holdfast-authority" || !slices.Equal(g.rule.APIGroups, []string{"certificates.k8s.io"})) {
			t.Errorf("%s may in the whole cluster: %+v", g.account, g.rule)
		}
	}
}
