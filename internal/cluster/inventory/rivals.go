// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// FirstRival returns the name of the first of the other apps of its namespace that has the same workload as this one, or owns one
// of its pods. It is "" if none does. It looks only at this app's pods, so that each other app costs the same in any namespace.
func (a App) FirstRival(ctx context.Context, c client.Reader, others []*v1alpha1.GuardedStatefulApp) (string, error) {
	var above []client.Object
	listed := false
	for _, g := range others {
		if !MayOverlap(g, &a.GuardedStatefulApp) {
			continue
		}
		other, err := App{GuardedStatefulApp: *g}, error(nil)
		switch ref := g.Spec.WorkloadRef; {
		case BuiltInKind(ref) != KindPods && BuiltInKind(a.Spec.WorkloadRef) != KindPods:
			return g.Name, nil
		case ref == nil:
			other.Workload = selected(g)
		case BuiltInKind(ref) != KindPods:
			other.Workload, err = WorkloadOf(ctx, c, g)
		default:
			if !listed {
				if above, err = a.workloadsAbovePods(ctx, c); err != nil {
					return "", err
				}
				listed = true
			}
			other.Workload, err = operatedAmong(ctx, c, g, above)
		}
		if err != nil {
			return "", err
		}
		if slices.ContainsFunc(a.Pods, func(p corev1.Pod) bool { return other.owns(&p) }) && CheckSelector(g.Spec.PodSelector) == nil {
			return g.Name, nil
		}
	}
	return "", nil
}

// workloadsAbovePods returns the StatefulSets and Deployments that may own the app's pods. The name of a ReplicaSet says nothing
// certain about its Deployment.
func (a App) workloadsAbovePods(ctx context.Context, c client.Reader) ([]client.Object, error) {
	all, err := workloadsIn(ctx, c, a.Namespace)
	above := map[string]bool{}
	for i := range a.Pods {
		for _, uid := range controllerUID(&a.Pods[i]) {
			above[uid] = true
		}
	}
	sets := replicaSetList()
	if err == nil {
		err = c.List(ctx, sets, client.InNamespace(a.Namespace), client.UnsafeDisableDeepCopy)
	}
	for i := range sets.Items {
		if above[string(sets.Items[i].UID)] {
			for _, uid := range controllerUID(&sets.Items[i]) {
				above[uid] = true
			}
		}
	}
	return slices.DeleteFunc(all, func(o client.Object) bool { return !above[string(o.GetUID())] }), err
}
