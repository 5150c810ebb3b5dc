// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/admission"
)

// The chart, the bundle and install.yaml are generated from this role.
const managerRole = "../config/rbac/manager_role.yaml"

func TestManagerMayChangeExactlyItsOwnPolicies(t *testing.T) {
	needed := sets.New[string]()
	for _, caps := range []admission.Capabilities{{}, {MutatingPolicies: true}} {
		for _, o := range admission.Objects(admission.Identity{}, caps) {
			plural, _ := meta.UnsafeGuessKindToResource(o.GetObjectKind().GroupVersionKind())
			needed.Insert("update " + plural.Resource + "/" + o.GetName())
		}
	}
	text, err := os.ReadFile(managerRole)
	if err != nil {
		t.Fatal(err)
	}
	granted := sets.New[string]()
	for document := range strings.SplitSeq(string(text), "\n---\n") {
		var role rbacv1.ClusterRole
		if err := yaml.Unmarshal([]byte(document), &role); err != nil {
			t.Fatal(err)
		}
		for _, rule := range role.Rules {
			if slices.Contains(rule.APIGroups, admissionv1.GroupName) {
				granted.Insert(changesAllowedBy(rule)...)
			}
		}
	}
	if !granted.Equal(needed) {
		t.Errorf("%s lacks %q, and needlessly allows %q", managerRole, sets.List(needed.Difference(granted)), sets.List(granted.Difference(needed)))
	}
}

// changesAllowedBy returns the rule's rights to change existing objects, as "verb resource/name".
func changesAllowedBy(rule rbacv1.PolicyRule) (changes []string) {
	names := rule.ResourceNames
	if len(names) == 0 {
		names = []string{"*"}
	}
	for verb := range sets.New(rule.Verbs...).Delete("get", "list", "watch", "create") {
		for _, resource := range rule.Resources {
			for _, name := range names {
				changes = append(changes, verb+" "+resource+"/"+name)
			}
		}
	}
	return changes
}
