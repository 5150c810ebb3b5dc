// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && integration

package identities

import (
	"context"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

// checkMaintenance announces maintenance of a host as a user who may patch Nodes. It is refused at first, and accepted
// once the user has the ClusterRole for it.
func checkMaintenance(t *testing.T, cluster *envtest.Cluster, node *corev1.Node, app *v1alpha1.GuardedStatefulApp) {
	t.Helper()
	config, err := cluster.As("jo")
	if err != nil {
		t.Fatal(err)
	}
	jo, err := client.New(config, client.Options{Scheme: envtest.Scheme()})
	if err != nil {
		t.Fatal(err)
	}
	announce := func(said func(error) bool) {
		t.Helper()
		var last error
		patch := client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"annotations":{"`+v1alpha1.AnnotationMaintenance+`":"30m"}}}`))
		if err := wait.PollUntilContextTimeout(t.Context(), 100*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
			last = jo.Patch(ctx, node.DeepCopy(), patch)
			return said(last), nil
		}); err != nil {
			t.Fatalf("the last answer was %v", last)
		}
	}
	role := &rbacv1.ClusterRole{ObjectMeta: metav1.ObjectMeta{Name: "patches-nodes"}, Rules: []rbacv1.PolicyRule{{APIGroups: []string{""}, Resources: []string{"nodes"}, Verbs: []string{"*"}}}}
	create(t, cluster, role, binding(role.Name))
	announce(func(err error) bool {
		return apierrors.IsForbidden(err) && strings.Contains(err.Error(), "[MaintenanceKey]")
	})
	create(t, cluster, binding("holdfast-maintainer"))
	announce(func(err error) bool { return err == nil })

	await(t, cluster, node, "the manager to write the end of the maintenance", func() bool {
		left, ends, err := v1alpha1.ParseMaintenance(node.Annotations[v1alpha1.AnnotationMaintenance], time.Now())
		return err == nil && ends && left > 25*time.Minute && left <= 30*time.Minute
	})
	await(t, cluster, app, "the app's status to name its incident", func() bool { return app.Status.Incident != "" })
	incident := &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: app.Status.Incident}}
	until := "in maintenance until " + node.Annotations[v1alpha1.AnnotationMaintenance][:len("2026-12-21T18:00")]
	await(t, cluster, incident, "the incident's status to have the maintenance", func() bool {
		return strings.Contains(incident.Status.Doing, until) && strings.Contains(incident.Status.Next, "Maintenance")
	})
	await(t, cluster, app, "the app's status to have the maintenance", func() bool {
		held := meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionHeld)
		return held != nil && strings.Contains(held.Message, until)
	})
}

// binding grants the user jo a ClusterRole.
func binding(role string) *rbacv1.ClusterRoleBinding {
	return &rbacv1.ClusterRoleBinding{ObjectMeta: metav1.ObjectMeta{Name: role}, RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: role},
		Subjects: []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: rbacv1.UserKind, Name: "jo"}}}
}
