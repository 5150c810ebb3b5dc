// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package workloads

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
)

// operated returns the workload of an app that names an operator's resource. The resource itself is never read: its pods
// and workloads name it as their owner, so Holdfast needs no rights for the kinds of operators.
func operated(ctx context.Context, c client.Reader, g *v1alpha1.GuardedStatefulApp) (*Workload, error) {
	all, err := workloadsIn(ctx, c, g.Namespace)
	if err != nil {
		return nil, err
	}
	return OperatedAmong(ctx, c, g, all)
}

// OperatedAmong looks for the parts of the workload only among these StatefulSets and Deployments.
func OperatedAmong(ctx context.Context, c client.Reader, g *v1alpha1.GuardedStatefulApp, owned []client.Object) (*Workload, error) {
	ref := g.Spec.WorkloadRef
	w := &Workload{Kind: KindPods, Name: ref.Name, Replicas: 1, Controlled: true, owners: append([]v1alpha1.Owner{v1alpha1.Owner(*ref)}, g.Status.Owners...)}
	for _, o := range owned {
		if !w.isOwnerOf(o) {
			continue
		}
		read := statefulSet
		if _, is := o.(*appsv1.Deployment); is {
			read = ReadDeployment
		}
		part, err := read(ctx, c, client.ObjectKeyFromObject(o))
		if client.IgnoreNotFound(err) != nil {
			return nil, err
		}
		if err == nil {
			w.parts = append(w.parts, part)
		}
	}
	return w, nil
}

// workloadsIn returns the StatefulSets and Deployments of a namespace that have claims. The caller must not change them.
func workloadsIn(ctx context.Context, c client.Reader, namespace string) (out []client.Object, err error) {
	var sets appsv1.StatefulSetList
	var deployments appsv1.DeploymentList
	for _, list := range []client.ObjectList{&sets, &deployments} {
		if err := c.List(ctx, list, client.InNamespace(namespace), client.UnsafeDisableDeepCopy); err != nil {
			return nil, fmt.Errorf("list the workloads in %s: %w", namespace, err)
		}
	}
	for i := range sets.Items {
		if s := &sets.Items[i]; len(s.Spec.VolumeClaimTemplates)+len(podfacts.ClaimsIn(&s.Spec.Template.Spec)) > 0 {
			out = append(out, s)
		}
	}
	for i := range deployments.Items {
		if d := &deployments.Items[i]; len(podfacts.ClaimsIn(&d.Spec.Template.Spec)) > 0 {
			out = append(out, d)
		}
	}
	slices.SortFunc(out, func(a, b client.Object) int { return strings.Compare(a.GetName(), b.GetName()) })
	return out, nil
}

// isOwnerOf reports whether one of the workload's custom resources owns an object. Not all operators mark their
// references as those of a controller.
func (w *Workload) isOwnerOf(o client.Object) bool {
	return slices.ContainsFunc(o.GetOwnerReferences(), func(ref metav1.OwnerReference) bool {
		return slices.ContainsFunc(w.owners, func(owner v1alpha1.Owner) bool { return Names(owner, ref) })
	})
}

// Names reports whether an owner is the custom resource of a reference. Versions are not compared, and an owner without
// APIVersion may be of any group.
func Names(owner v1alpha1.Owner, ref metav1.OwnerReference) bool {
	return owner.Name == ref.Name && IsCustom(ref.APIVersion) && strings.EqualFold(owner.Kind, ref.Kind) && (owner.APIVersion == "" || groupOf(owner.APIVersion) == groupOf(ref.APIVersion))
}

// CustomOwners returns the custom resources that directly own a pod or a workload with claims in a namespace, each once.
func CustomOwners(ctx context.Context, c client.Reader, namespace string) (out []metav1.OwnerReference, err error) {
	owned, err := workloadsIn(ctx, c, namespace)
	var pods corev1.PodList
	if err := errors.Join(err, c.List(ctx, &pods, client.InNamespace(namespace), client.UnsafeDisableDeepCopy)); err != nil {
		return nil, err
	}
	for i := range pods.Items {
		if len(podfacts.ClaimsOf(&pods.Items[i])) > 0 {
			owned = append(owned, &pods.Items[i])
		}
	}
	seen := map[types.UID]bool{}
	for _, o := range owned {
		for _, ref := range trim.FewOwners(o.GetOwnerReferences()) {
			if IsCustom(ref.APIVersion) && !seen[ref.UID] {
				out, seen[ref.UID] = append(out, ref), true
			}
		}
	}
	slices.SortFunc(out, func(a, b metav1.OwnerReference) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
	return out, nil
}

func groupOf(apiVersion string) string {
	group, _, _ := strings.Cut(apiVersion, "/")
	return group
}

// IsCustom reports whether an API version is that of a custom resource, whose group must have a dot.
func IsCustom(apiVersion string) bool { return strings.Contains(groupOf(apiVersion), ".") }
