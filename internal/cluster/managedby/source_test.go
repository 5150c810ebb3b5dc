// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package managedby_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/managedby"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
)

func wrote(manager, field, subresource string) []metav1.ManagedFieldsEntry {
	return []metav1.ManagedFieldsEntry{{Manager: manager, Subresource: subresource, FieldsV1: metav1.NewFieldsV1(`{"f:` + field + `":{}}`)}}
}

// TestSourceOf finds the same source before and after an object is trimmed for the cache.
func TestSourceOf(t *testing.T) {
	type marks = map[string]string
	helm := marks{"meta.helm.sh/release-name": "db"}
	for name, c := range map[string]struct {
		meta     metav1.ObjectMeta
		want     string
		operator bool
	}{
		"kubectl":       {metav1.ObjectMeta{Labels: marks{"app.kubernetes.io/instance": "db"}}, "", false},
		"an autoscaler": {metav1.ObjectMeta{ManagedFields: wrote("keda-operator", "spec", "scale")}, "", false},
		"a finalizer":   {metav1.ObjectMeta{ManagedFields: wrote("manager", "metadata", "")}, "", false},
		"Holdfast itself": {metav1.ObjectMeta{ManagedFields: []metav1.ManagedFieldsEntry{{Manager: "manager",
			FieldsV1: metav1.NewFieldsV1(`{"f:metadata":{"f:finalizers":{"v:\"` + v1alpha1.FinalizerApp + `\"":{}}},"f:spec":{}}`)}}}, "", false},
		"Helm":                  {metav1.ObjectMeta{Annotations: helm, ManagedFields: wrote("helm", "spec", "")}, "Helm release db", false},
		"a rendered chart":      {metav1.ObjectMeta{Labels: marks{"app.kubernetes.io/managed-by": "Helm"}}, "Helm", false},
		"only the chart's name": {metav1.ObjectMeta{Labels: marks{"helm.sh/chart": "db-1.0"}}, "Helm", false},
		"an older chart":        {metav1.ObjectMeta{Labels: marks{"heritage": "Helm"}}, "Helm", false},
		"Argo CD":               {metav1.ObjectMeta{Annotations: marks{"argocd.argoproj.io/tracking-id": "shop:apps/StatefulSet:shop/db"}}, "Argo CD application shop", false},
		"Argo CD 2":             {metav1.ObjectMeta{Labels: marks{"heritage": "Helm"}, ManagedFields: wrote("argocd-controller", "spec", "")}, "Argo CD", false},
		"Flux":                  {metav1.ObjectMeta{Labels: marks{"kustomize.toolkit.fluxcd.io/name": "apps"}}, "Flux Kustomization apps", false},
		"Flux with a chart":     {metav1.ObjectMeta{Annotations: helm, Labels: marks{"helm.toolkit.fluxcd.io/name": "db"}}, "Flux HelmRelease db", false},
		"an owner":              {metav1.ObjectMeta{Annotations: helm, OwnerReferences: []metav1.OwnerReference{{Kind: "Database", Name: "db", Controller: ptr.To(true)}}}, "Database db", true},
		"an operator's mark":    {metav1.ObjectMeta{Labels: marks{"app.kubernetes.io/managed-by": "db-operator"}}, "db-operator", true},
		"a field manager":       {metav1.ObjectMeta{Annotations: helm, ManagedFields: wrote("db-operator", "spec", "")}, "the controller db-operator", true},
	} {
		c.meta.ManagedFields = append(c.meta.ManagedFields, wrote("kubectl-edit", "spec", "")...)
		for _, o := range []client.Object{&appsv1.StatefulSet{ObjectMeta: c.meta}, &appsv1.Deployment{ObjectMeta: c.meta},
			&policyv1.PodDisruptionBudget{ObjectMeta: c.meta}, &v1alpha1.GuardedStatefulApp{ObjectMeta: c.meta}} {
			before := managedby.SourceOf(o)
			trim.ForCache(o)
			if want := (managedby.Source{Name: c.want, Operator: c.operator}); before != want || managedby.SourceOf(o) != want {
				t.Errorf("%s, %T: %+v, and %+v in the cache, want %+v", name, o, before, managedby.SourceOf(o), want)
			}
		}
	}
}
