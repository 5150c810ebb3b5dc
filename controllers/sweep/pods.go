// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
)

// appLabels are the values of a pod's labels for its app and its traffic. They are empty if it has none.
type appLabels struct{ app, traffic string }

func appLabelsOf(p *corev1.Pod) appLabels {
	return appLabels{p.Labels[v1alpha1.LabelApp], p.Labels[v1alpha1.LabelTraffic]}
}

// sweepPod removes the annotations of the gate that have done their job, and the labels of an app that no longer guards
// the pod.
func (s Sweeper) sweepPod(ctx context.Context, p *corev1.Pod) (outcome, error) {
	if admission.IsCanary(p) {
		return settled, nil
	}
	want, result, err := s.accountedLabels(ctx, p)
	spent := spentAnnotations(p, want.app)
	if err != nil || want == appLabelsOf(p) && len(spent) == 0 {
		return result, err
	}
	return result, s.patch(ctx, p, func() {
		for _, key := range spent {
			delete(p.Annotations, key)
		}
		for key, value := range map[string]string{v1alpha1.LabelApp: want.app, v1alpha1.LabelTraffic: want.traffic} {
			if delete(p.Labels, key); value != "" {
				p.Labels[key] = value
			}
		}
	})
}

// spentAnnotations returns the annotations of the gate and of a hold that a pod has and no longer needs. While an app
// guards the pod, the record of its host stays: by that, the policies free a restored copy from the host.
func spentAnnotations(pod *corev1.Pod, app string) (keys []string) {
	if _, has := pod.Annotations[v1alpha1.AnnotationAsked]; has && !placement.Gated(pod) {
		keys = append(keys, v1alpha1.AnnotationAsked)
	}
	bound := app != "" && placement.RecordedConstraints(pod).Host != ""
	if _, has := pod.Annotations[v1alpha1.AnnotationConstraints]; has && !placement.Replaceable(pod) && !bound {
		keys = append(keys, v1alpha1.AnnotationConstraints)
	}
	if _, has := pod.Annotations[v1alpha1.AnnotationEvictable]; has && !admission.Evictable(pod) {
		keys = append(keys, v1alpha1.AnnotationEvictable)
	}
	if _, has := pod.Annotations[v1alpha1.AnnotationPinnedBy]; has && pod.Labels[v1alpha1.LabelHold] == "" {
		keys = append(keys, v1alpha1.AnnotationPinnedBy)
	}
	return keys
}

// accountedLabels returns the labels that a pod may have. It keeps both while it is held, or the app of that name in its
// namespace guards one of its volumes. Otherwise it has only the label of an app that guards one of them.
func (s Sweeper) accountedLabels(ctx context.Context, p *corev1.Pod) (appLabels, outcome, error) {
	has := appLabelsOf(p)
	named := client.ObjectKey{Namespace: p.Namespace, Name: has.app}
	if p.Labels[v1alpha1.LabelHold] != "" {
		return has, settled, nil
	}
	if has.app == "" {
		return appLabels{}, settled, nil
	}
	claims, err := s.claimsOnVolumesOf(ctx, p)
	if err != nil {
		return has, settled, err
	}
	listed, err := s.listedApps(ctx, s.Client, claims)
	if err != nil {
		return has, settled, err
	}
	if slices.Contains(listed, has.app) {
		if guards, err := s.appGuards(ctx, s.Client, named); guards || err != nil {
			return has, settled, err
		}
		if has.traffic == "" {
			return has, pending, nil
		}
	}
	guards, err := s.appGuards(ctx, s.Live, named)
	if err != nil {
		return has, pending, err
	}
	app, err := s.appOfVolumes(ctx, p, claims)
	if guards && app == has.app {
		return has, pending, err
	}
	return appLabels{app: app}, pending, err
}

// claimsOnVolumesOf returns the claims of a pod, and all others that the cache has for their volumes.
func (s Sweeper) claimsOnVolumesOf(ctx context.Context, p *corev1.Pod) (claims []string, err error) {
	index, err := storage.ReadClaimIndex(ctx, s.Client, podfacts.ClaimKeysOf(p))
	if err != nil {
		return nil, err
	}
	for _, claim := range podfacts.ClaimKeysOf(p) {
		claims = append(claims, index.SameVolume(claim)...)
	}
	return s.existingOrUsed(ctx, s.Client, claims)
}

// appOfVolumes returns an app that guards one of the claims by the API server, preferably that in the pod's label, or "".
// The cache may lack claims on the same volume, so a pod keeps its app as long as one of its PersistentVolumes has the label.
func (s Sweeper) appOfVolumes(ctx context.Context, p *corev1.Pod, claims []string) (string, error) {
	named := p.Labels[v1alpha1.LabelApp]
	apps, err := s.liveApps(ctx, claims)
	if slices.Contains(apps, named) || err != nil {
		return named, err
	}
	if len(apps) > 0 {
		return apps[0], nil
	}
	for _, name := range podfacts.ClaimsOf(p) {
		var claim corev1.PersistentVolumeClaim
		if err := s.Live.Get(ctx, client.ObjectKey{Namespace: p.Namespace, Name: name}, &claim); client.IgnoreNotFound(err) != nil {
			return named, err
		}
		pv, err := storage.VolumeOfClaim(ctx, s.Client, s.Live, &claim)
		if !storage.HasNoVolume(err) && (err != nil || hasVolumeLabel(pv)) {
			return named, err
		}
	}
	return "", nil
}
