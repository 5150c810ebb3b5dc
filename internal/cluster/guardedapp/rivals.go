// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedapp

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/selectors"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// FirstRival returns the name of the first of the other apps of its namespace that has the same workload as this one, or owns one
// of its pods. It is "" if none does. It looks only at this app's pods, so that each other app costs the same in any namespace.
func (a App) FirstRival(ctx context.Context, c client.Reader, others []*v1alpha1.GuardedStatefulApp) (string, error) {
	var above []client.Object
	listed := false
	for _, g := range others {
		if !workloads.MayOverlap(g, &a.GuardedStatefulApp) {
			continue
		}
		other, err := App{GuardedStatefulApp: *g}, error(nil)
		switch ref := g.Spec.WorkloadRef; {
		case workloads.BuiltInKind(ref) != workloads.KindPods && workloads.BuiltInKind(a.Spec.WorkloadRef) != workloads.KindPods:
			return g.Name, nil
		case ref == nil:
			other.Workload = workloads.BySelector(g)
		case workloads.BuiltInKind(ref) != workloads.KindPods:
			other.Workload, err = workloads.Of(ctx, c, g)
		default:
			if !listed {
				if above, err = workloads.AbovePods(ctx, c, a.Namespace, a.Pods); err != nil {
					return "", err
				}
				listed = true
			}
			other.Workload, err = workloads.OperatedAmong(ctx, c, g, above)
		}
		if err != nil {
			return "", err
		}
		if slices.ContainsFunc(a.Pods, func(p corev1.Pod) bool { return other.owns(&p) }) && selectors.Check(g.Spec.PodSelector) == nil {
			return g.Name, nil
		}
	}
	return "", nil
}
