// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package workloads

import (
	"context"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/engine/placement"
)

// NodeOfTemplate returns the spec.nodeName that a pod's successor would get from its StatefulSet or Deployment. It is empty if
// there is none, or if that workload wants no pod or cannot be read.
func NodeOfTemplate(ctx context.Context, cache client.Reader, p *corev1.Pod) string {
	owner := placement.OwnerOf(p)
	isRead := func(workload client.Object) bool {
		err := cache.Get(ctx, client.ObjectKey{Namespace: p.Namespace, Name: owner.Name}, workload, client.UnsafeDisableDeepCopy)
		return err == nil && workload.GetDeletionTimestamp() == nil
	}
	switch owner.Kind {
	case KindStatefulSet:
		if set := (&appsv1.StatefulSet{}); isRead(set) && replicas(set.Spec.Replicas) > 0 {
			return set.Spec.Template.Spec.NodeName
		}
	case KindDeployment:
		if d := (&appsv1.Deployment{}); isRead(d) && replicas(d.Spec.Replicas) > 0 {
			return d.Spec.Template.Spec.NodeName
		}
	}
	return ""
}
