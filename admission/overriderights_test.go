// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	authorizationv1 "k8s.io/api/authorization/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// shippedRules returns the rules of one of the roles for users.
func shippedRules(t *testing.T, name string) []rbacv1.PolicyRule {
	t.Helper()
	text, err := os.ReadFile("../config/rbac/user_roles.yaml")
	must(t, err)
	for document := range strings.SplitSeq(string(text), "\n---\n") {
		var role rbacv1.ClusterRole
		must(t, yaml.Unmarshal([]byte(document), &role))
		if role.Name == name {
			return role.Rules
		}
	}
	t.Fatalf("there is no role %s", name)
	return nil
}

func TestWhoMayOverride(t *testing.T) {
	ctx := withPolicies(t)
	rule := func(resource, verb string, names ...string) []rbacv1.PolicyRule {
		return []rbacv1.PolicyRule{{APIGroups: []string{v1alpha1.GroupVersion.Group}, Resources: []string{resource}, Verbs: []string{verb}, ResourceNames: names}}
	}
	// OLM v0 adds ofOLM to the role admin, for each CRD of an operator.
	ofOLM, byName := rule("guardedstatefulapps", "*"), rule("guardedstatefulapps", "override")
	breakGlass, onCall := shippedRules(t, "holdfast-break-glass"), shippedRules(t, "holdfast-on-call")
	const person, account = "person-", "system:serviceaccount:tools:account-"
	for name, c := range map[string]struct {
		user       string
		rules      []rbacv1.PolicyRule
		everywhere bool
		allowed    bool
	}{
		"not the admin of a namespace under OLM v0":         {person, ofOLM, false, false},
		"not that of all namespaces":                        {person, ofOLM, true, false},
		"not that admin with a role that names the verb":    {person, slices.Concat(byName, ofOLM), false, false},
		"not a ServiceAccount that this admin has given it": {account, byName, false, false},
		"not the holder of the verb for another app":        {person, rule("guardedstatefulapps/override", "override", "web"), false, false},
		"that admin with holdfast-break-glass":              {person, slices.Concat(breakGlass, ofOLM), false, true},
		"that admin with holdfast-on-call":                  {person, slices.Concat(onCall, ofOLM), true, true},
		"a ServiceAccount with holdfast-break-glass":        {account, breakGlass, false, true},
		"a person whose role names the verb":                {person, byName, false, true},
		"a person whose role names the verb and the app":    {person, rule("guardedstatefulapps", "override", "db"), false, true},
		"a ServiceAccount that has it in all namespaces":    {account, byName, true, true},
		"whoever may do everything":                         {person, rule("*", "*"), true, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := scenario{held: true}.create(ctx, t)
			caller := identity{user: c.user + s.namespace}
			role := &rbacv1.ClusterRole{ObjectMeta: metav1.ObjectMeta{Name: s.namespace}, Rules: append(rule("marks", "mark"), c.rules...)}
			must(t, cluster.Client.Create(ctx, role))
			ref := rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: role.Name}
			subjects := []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: rbacv1.UserKind, Name: caller.user}}
			if c.everywhere {
				must(t, cluster.Client.Create(ctx, &rbacv1.ClusterRoleBinding{ObjectMeta: metav1.ObjectMeta{Name: role.Name}, RoleRef: ref, Subjects: subjects}))
			} else {
				must(t, cluster.Client.Create(ctx, &rbacv1.RoleBinding{ObjectMeta: metav1.ObjectMeta{Namespace: s.namespace, Name: role.Name}, RoleRef: ref, Subjects: subjects}))
			}
			eventually(t, "the role of "+caller.user, func() bool {
				review := &authorizationv1.SubjectAccessReview{Spec: authorizationv1.SubjectAccessReviewSpec{User: caller.user,
					ResourceAttributes: &authorizationv1.ResourceAttributes{Namespace: s.namespace, Group: v1alpha1.GroupVersion.Group, Resource: "marks", Verb: "mark"}}}
				return cluster.Client.Create(ctx, review) == nil && review.Status.Allowed
			})
			const byEither = "holdfast-held-pods/OverrideKey|holdfast-guarded-pods/OverrideKey"
			err := patchPod(withOverride)(ctx, caller.client(t), s)
			if c.allowed {
				must(t, err)
				must(t, forceDelete(ctx, caller.client(t), s))
				return
			}
			checkRefusal(t, err, byEither, []string{"holdfast-break-glass", "guardedstatefulapps/override"})
			must(t, patchPod(withOverride)(ctx, overrider.client(t), s))
			checkRefusal(t, deletePod(ctx, caller.client(t), s), "holdfast-held-pods/HeldDelete", nil)
		})
	}
}
