// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && integration

package tenants

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// This file checks what SECURITY.md says of the admin of a namespace.

// guardingTeam returns a team with a guarded workload on a host that never fails.
func (s *site) guardingTeam(t *testing.T, namespace string) *team {
	t.Helper()
	m, err := s.newTeam(t.Context(), namespace)
	must(t, err)
	must(t, m.deployGuarded(t.Context(), guarded, s.Hosts[1]))
	return m
}

func (s *site) testRefusals(t *testing.T) {
	m, ctx := s.guardingTeam(t, "shop"), t.Context()
	anywhere, err := s.ClientAs(m.namespace)
	must(t, err)
	pod := func() client.Object { return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: guarded + "-0"}} }
	app := func() client.Object {
		return &v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Name: guarded}}
	}
	sets := func(field, key string) client.Patch { return merge(`{"metadata":{%q:{%q:"x"}}}`, field, key) }
	breakGlass := &rbacv1.RoleBinding{ObjectMeta: metav1.ObjectMeta{Name: "glass"},
		RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: "holdfast-break-glass"}, Subjects: []rbacv1.Subject{{Kind: rbacv1.UserKind, Name: m.namespace}}}
	for what, err := range map[string]error{
		"a forced deletion":     m.Delete(ctx, pod(), client.GracePeriodSeconds(0)),
		"an override of a pod":  m.Patch(ctx, pod(), sets("annotations", v1alpha1.AnnotationOverride)),
		"an override of an app": m.Patch(ctx, app(), sets("annotations", v1alpha1.AnnotationOverride)),
		"a hold":                m.Patch(ctx, pod(), sets("labels", v1alpha1.LabelHold)),
		"another app's label":   m.Patch(ctx, pod(), sets("labels", v1alpha1.LabelApp)),
		"a pod's address":       m.Status().Patch(ctx, pod(), merge(`{"status":{"podIP":"127.0.0.9"}}`)),
		"an app's status":       m.Status().Patch(ctx, app(), merge(`{"status":{"verdict":"Lost"}}`)),
		"the role break-glass":  m.Create(ctx, breakGlass),
		"a remediation":         m.Create(ctx, &v1alpha1.HostRemediation{ObjectMeta: metav1.ObjectMeta{Name: s.Hosts[1].Name}}),
		"the list of claims":    anywhere.Patch(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: m.namespace}}, sets("annotations", v1alpha1.AnnotationClaims)),
		"the profiles":          anywhere.List(ctx, &v1alpha1.FencingProfileList{}),
		"the incidents":         anywhere.List(ctx, &v1alpha1.HostIncidentList{}),
		"an attestation":        anywhere.Create(ctx, &v1alpha1.HostAttestation{ObjectMeta: metav1.ObjectMeta{Name: "dead"}}),
	} {
		if !apierrors.IsForbidden(err) {
			t.Errorf("%s is not forbidden: %v", what, err)
		}
	}
}

func (s *site) testQuota(t *testing.T) {
	m, err := s.newTeam(t.Context(), "withheld")
	must(t, err)
	must(t, s.Admin.Create(t.Context(), &corev1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Namespace: m.namespace, Name: "holdfast"},
		Spec: corev1.ResourceQuotaSpec{Hard: corev1.ResourceList{"count/guardedstatefulapps.guard.holdfast.dev": resource.MustParse("0")}}}))
	must(t, eventually(t.Context(), func() error {
		if err := m.Create(t.Context(), m.manifest(guard, guarded, s.Hosts[1])[0], client.DryRunAll); !strings.Contains(fmt.Sprint(err), "exceeded quota") {
			return errors.Join(errors.New("the quota does not refuse the app"), err)
		}
		return nil
	}))
}

func (s *site) testNamespaceAgain(t *testing.T) {
	ctx, namespace := t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "again"}}
	s.guardingTeam(t, namespace.Name)
	must(t, s.Admin.Delete(ctx, namespace))
	for _, o := range []client.Object{namespace, &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "again-" + guarded}}} {
		must(t, eventually(ctx, func() error {
			if err := s.Admin.Delete(ctx, o); !apierrors.IsNotFound(err) {
				return errors.Join(fmt.Errorf("%s stays", o.GetName()), err)
			}
			return nil
		}))
	}
	must(t, s.guardingTeam(t, namespace.Name).restart(ctx, guarded))
}
