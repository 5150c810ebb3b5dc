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
	"github.com/holdfast-dev/holdfast/controllers/inventory"
	"github.com/holdfast-dev/holdfast/engine/placement"
)

// sweepPod removes the annotations of the gate that have done their job, and the labels of an app that no longer guards
// the pod.
func (s Sweeper) sweepPod(ctx context.Context, p *corev1.Pod) (outcome, error) {
	if admission.IsCanary(p) {
		return settled, nil
	}
	app, result, err := s.appOf(ctx, p)
	spent := spentAnnotations(p)
	_, traffic := p.Labels[v1alpha1.LabelTraffic]
	relabel := app != p.Labels[v1alpha1.LabelApp] || app == "" && traffic
	if err != nil || !relabel && len(spent) == 0 {
		return result, err
	}
	return result, s.patch(ctx, p, func() {
		for _, key := range spent {
			delete(p.Annotations, key)
		}
		if !relabel {
			return
		}
		delete(p.Labels, v1alpha1.LabelTraffic) // the next app has its own setting
		delete(p.Labels, v1alpha1.LabelApp)
		if app != "" {
			p.Labels[v1alpha1.LabelApp] = app
		}
	})
}

// spentAnnotations returns the annotations of package podgate that a pod has and no longer needs.
func spentAnnotations(pod *corev1.Pod) (keys []string) {
	if _, has := pod.Annotations[v1alpha1.AnnotationAsked]; has && !placement.Gated(pod) {
		keys = append(keys, v1alpha1.AnnotationAsked)
	}
	if _, has := pod.Annotations[v1alpha1.AnnotationConstraints]; has && !placement.Replaceable(pod) {
		keys = append(keys, v1alpha1.AnnotationConstraints)
	}
	return keys
}

// appOf returns the app that the label of a pod has to name: the same if it still accounts for the label or the pod is
// held, another that guards one of the pod's volumes, or none.
func (s Sweeper) appOf(ctx context.Context, p *corev1.Pod) (string, outcome, error) {
	named := client.ObjectKey{Namespace: p.Namespace, Name: p.Labels[v1alpha1.LabelApp]}
	if named.Name == "" || p.Labels[v1alpha1.LabelHold] != "" {
		return named.Name, settled, nil
	}
	if guards, err := s.appGuards(ctx, s.Client, named); guards || err != nil {
		return named.Name, settled, err
	}
	index, err := inventory.ReadClaimIndex(ctx, s.Client, inventory.ClaimKeysOf(p))
	if err != nil {
		return named.Name, settled, err
	}
	var claims []string
	for _, claim := range inventory.ClaimKeysOf(p) {
		claims = append(claims, index.SameVolume(claim)...)
	}
	if apps, err := s.listedApps(ctx, s.Client, claims); slices.Contains(apps, named.Name) || err != nil {
		return named.Name, pending, err
	}
	app, err := s.liveAppOf(ctx, p, claims)
	if app == "" {
		return app, settled, err
	}
	return app, pending, err
}

// liveAppOf is appOf by the API server. The claims are all that the cache knows for the pod's volumes. It may lack some, so
// a pod keeps its label as long as one of its PersistentVolumes does.
func (s Sweeper) liveAppOf(ctx context.Context, p *corev1.Pod, claims []string) (string, error) {
	named := client.ObjectKey{Namespace: p.Namespace, Name: p.Labels[v1alpha1.LabelApp]}
	if guards, err := s.appGuards(ctx, s.Live, named); guards || err != nil {
		return named.Name, err
	}
	apps, err := s.liveApps(ctx, claims)
	if slices.Contains(apps, named.Name) || err != nil {
		return named.Name, err
	}
	if len(apps) > 0 {
		return apps[0], nil
	}
	for _, name := range inventory.ClaimsOf(p) {
		var claim corev1.PersistentVolumeClaim
		if err := s.Live.Get(ctx, client.ObjectKey{Namespace: p.Namespace, Name: name}, &claim); client.IgnoreNotFound(err) != nil {
			return named.Name, err
		}
		if labelled, err := volumeLabelled(ctx, s.Live, claim.Spec.VolumeName); labelled || err != nil {
			return named.Name, err
		}
	}
	return "", nil
}
