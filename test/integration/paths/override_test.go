// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package paths_test

import (
	"context"
	"testing"
	"time"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/lab/await"
)

// liftable is a refusal that an override lifts: the object, the rule, and the request as a dry run.
type liftable struct {
	object client.Object
	rule   string
	do     func(context.Context, client.Client, client.Object) error
}

func dryDelete(ctx context.Context, c client.Client, o client.Object) error {
	return c.Delete(ctx, o, client.DryRunAll)
}

func dryPatch(patch string) func(context.Context, client.Client, client.Object) error {
	return func(ctx context.Context, c client.Client, o client.Object) error {
		return c.Patch(ctx, o, merge(patch), client.DryRunAll)
	}
}

func (s *scenario) namespacedRefusals() []liftable {
	return []liftable{{s.writerObject(), "HeldDelete", dryDelete}, {s.waitingPodObject(), "NewcomerGate", dryPatch(`{"spec":{"schedulingGates":null}}`)},
		{s.claimObject(), "ClaimProtection", dryPatch(jsonNoFinalizers)}}
}

// clusterRefusals are those that need the verb in all namespaces.
func (s *scenario) clusterRefusals() []liftable {
	return []liftable{{s.nodeObject(), "NodeDelete", dryDelete}, {s.attachmentObject(), "AttachmentDelete", dryDelete}, {s.volumeObject(), "VolumeProtection", dryPatch(jsonNoFinalizers)},
		{s.appObject(), "AppKeys", dryPatch(jsonNoFinalizers)}}
}

// newNamespaceAdmin returns the client of a user who has every verb on GuardedStatefulApps in one namespace, and the right
// to override there. The user may also write everything in the cluster, so that only the policies refuse.
func newNamespaceAdmin(t *testing.T, namespace string) client.Client {
	t.Helper()
	user := "admin-of-" + namespace
	subjects := []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: rbacv1.UserKind, Name: user}}
	role := func(name string) rbacv1.RoleRef {
		return rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: name}
	}
	for _, o := range []client.Object{
		&rbacv1.ClusterRole{ObjectMeta: metav1.ObjectMeta{Name: user}, Rules: []rbacv1.PolicyRule{
			{APIGroups: []string{v1alpha1.GroupVersion.Group}, Resources: []string{"guardedstatefulapps", "guardedstatefulapps/override"}, Verbs: []string{rbacv1.VerbAll}}}},
		&rbacv1.RoleBinding{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: user}, RoleRef: role(user), Subjects: subjects},
		&rbacv1.ClusterRoleBinding{ObjectMeta: metav1.ObjectMeta{Name: user}, RoleRef: role("everything-but-override"), Subjects: subjects},
	} {
		must(t, cluster.Client.Create(t.Context(), o))
	}
	must(t, awaitAllowed(t.Context(), user, namespace, "delete"))
	return identity{user: user}.client(t)
}

func TestNamespaceAdminOverridesOnlyThere(t *testing.T) {
	must(t, setUp())
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	own, other := newScenario(ctx, t), newScenario(ctx, t)
	c := newNamespaceAdmin(t, own.namespace)
	expect := func(err error, l liftable, rule string) {
		t.Helper()
		if err == nil || refusal(err) != "rule "+rule {
			t.Errorf("%T %s: %v, want a refusal by %s", l.object, client.ObjectKeyFromObject(l.object), err, rule)
		}
	}
	for _, l := range own.namespacedRefusals() {
		expect(l.do(ctx, c, l.object), l, l.rule)
		must(t, await.Until(ctx, "the authorizer to know of the RoleBinding", func() (bool, error) {
			err := c.Patch(ctx, l.object, merge(jsonOverride))
			if err != nil && refusal(err) == "rule OverrideKey" {
				return false, nil
			}
			return true, err
		}))
		if err := l.do(ctx, c, l.object); err != nil {
			t.Errorf("the override of %s: %v", l.rule, err)
		}
	}
	for _, l := range append(own.clusterRefusals(), other.namespacedRefusals()...) {
		expect(c.Patch(ctx, l.object, merge(jsonOverride)), l, "OverrideKey")
		must(t, cluster.Client.Patch(ctx, l.object, merge(jsonOverride)))
		expect(l.do(ctx, c, l.object), l, l.rule) // the annotation of somebody else does not help
		must(t, l.do(ctx, cluster.Client, l.object))
	}
}
