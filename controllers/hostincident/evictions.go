// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// evictPod deletes a pod with its grace period, unless it has changed since it was read.
func (r *round) evictPod(ctx context.Context, action plan.Action) error {
	tell, state := r.tellerAbout(action.Target), "is terminating"
	if r.Journal != nil {
		state += ", and stays held"
	}
	return r.writePod(ctx, action, func(ctx context.Context, p *corev1.Pod) error {
		grace := ptr.Deref(p.Spec.TerminationGracePeriodSeconds, corev1.DefaultTerminationGracePeriodSeconds)
		err := r.Client.Delete(ctx, p, client.GracePeriodSeconds(max(1, grace)), unchanged(p))
		if err == nil {
			tell("Warning", "Evicted", "pod %s/%s %s: %s", p.Namespace, p.Name, state, action.Because)
		}
		return client.IgnoreNotFound(err)
	})
}

// setEvictable lets others evict a held pod, or takes that back. The lock makes sure that the pod's status is the one that
// the plan has seen.
func (r *round) setEvictable(ctx context.Context, action plan.Action) error {
	incident, tell := r.Journal.Name(), r.tellerAbout(action.Target)
	return r.writePod(ctx, action, func(ctx context.Context, p *corev1.Pod) error {
		err := r.patch(ctx, p, func() {
			if delete(p.Annotations, v1alpha1.AnnotationEvictable); action.Kind == plan.AllowEviction {
				metav1.SetMetaDataAnnotation(&p.ObjectMeta, v1alpha1.AnnotationEvictable, incident)
			}
		})
		if err == nil && action.Kind == plan.AllowEviction {
			tell("Warning", "EvictionAllowed", "pod %s/%s may be evicted, and stays held: %s", p.Namespace, p.Name, action.Because)
		}
		return client.IgnoreNotFound(err)
	})
}
