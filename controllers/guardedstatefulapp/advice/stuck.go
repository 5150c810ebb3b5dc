// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/appstate"
	"github.com/holdfast-dev/holdfast/engine/apprepair"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/cluster/teardown"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// stuckFindings names the app's pods that cannot end, and its volumes that a host does not unmount. A host with an incident
// has another explanation.
func (a *Adviser) stuckFindings(ctx context.Context, s *subject) (out []v1alpha1.Finding) {
	for i := range s.Guarded.Pods {
		p := &s.Guarded.Pods[i]
		stuck, is := appstate.CannotEnd(ctx, a.Cache, p, a.Clock.Now())
		if !is && p.Status.Phase == corev1.PodPending && p.Spec.NodeName != "" {
			stuck, is = a.stuckVolumeOf(ctx, p)
		}
		if is && s.Incidents[stuck.Host] == nil {
			out = append(out, finding(v1alpha1.ReasonPodCannotEnd, "",
				"%s: %s. With spec.onApplicationFailure.whenPodCannotEnd: Fence in all apps on the node, "+
					"and spec.apps.fenceLivingHost: Allow in its FencingProfile, Holdfast switches it off itself",
				stuck.What, apprepair.StuckAdvice(stuck.Host)))
		}
	}
	return out
}

// endedPodFindings names the pods that have ended, and that their StatefulSet fails to delete.
func (a *Adviser) endedPodFindings(s *subject) (out []v1alpha1.Finding) {
	for i := range s.Guarded.Pods {
		p := &s.Guarded.Pods[i]
		owner := metav1.GetControllerOfNoCopy(p)
		justEnded := slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
			return a.Clock.Since(c.LastTransitionTime.Time) < verdict.StuckAfter
		})
		if placement.Finished(p) && !justEnded && owner != nil && owner.Kind == workloads.KindStatefulSet {
			out = append(out, finding(v1alpha1.ReasonEndedPodStays, "",
				"pod %s has ended with the phase %s, and its StatefulSet replaces it only when it is gone. "+
					"Run kubectl -n %s delete pod %[1]s, and mend whatever refuses that or keeps the pod", p.Name, p.Status.Phase, p.Namespace))
		}
	}
	return out
}

// stuckVolumeOf returns a volume that a pod waits for because another host does not unmount it.
func (a *Adviser) stuckVolumeOf(ctx context.Context, p *corev1.Pod) (teardown.Stuck, bool) {
	for _, claim := range podfacts.ClaimsOf(p) {
		var attached storagev1.VolumeAttachmentList
		pv, err := storage.VolumeOf(ctx, a.Cache, p.Namespace, claim)
		if err != nil || a.Cache.List(ctx, &attached, client.MatchingFields{indexed.AttachmentVolume: pv.Name},
			client.UnsafeDisableDeepCopy) != nil {
			continue
		}
		for i := range attached.Items {
			if stuck, is := appstate.StaysMounted(ctx, a.Cache, &attached.Items[i], a.Clock.Now()); is {
				return stuck, true
			}
		}
	}
	return teardown.Stuck{}, false
}
