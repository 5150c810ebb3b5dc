// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/history"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
)

func hasVolumeLabel(o client.Object) bool { return o.GetLabels()[v1alpha1.LabelGuardedVolume] != "" }

func (s Sweeper) removeVolumeLabel(ctx context.Context, o client.Object) error {
	return s.patch(ctx, o, func() { delete(o.GetLabels(), v1alpha1.LabelGuardedVolume) })
}

// volumeLabelled reports whether a PersistentVolume exists and has the label. The name may be empty.
func volumeLabelled(ctx context.Context, from client.Reader, name string) (bool, error) {
	if name == "" {
		return false, nil
	}
	var pv corev1.PersistentVolume
	err := from.Get(ctx, client.ObjectKey{Name: name}, &pv, client.UnsafeDisableDeepCopy)
	return hasVolumeLabel(&pv), client.IgnoreNotFound(err)
}

// sweepVolume removes the label of a PersistentVolume, unless an app guards a claim on the same storage. A released one
// keeps it for as long as it is used.
func (s Sweeper) sweepVolume(ctx context.Context, pv *corev1.PersistentVolume) (outcome, error) {
	if !hasVolumeLabel(pv) {
		return settled, nil
	}
	if ref := pv.Spec.ClaimRef; ref != nil && pv.Status.Phase == corev1.VolumeReleased {
		switch abandoned, err := storage.IsAbandoned(ctx, s.Client, pv); {
		case err != nil:
			return settled, err
		case abandoned:
			return settled, s.removeVolumeLabel(ctx, pv)
		}
		if apps, err := s.listedApps(ctx, s.Client, []string{ref.Namespace + "/" + ref.Name}); len(apps) > 0 || err != nil {
			return pending, err
		}
	}
	index, err := storage.ReadClaimIndex(ctx, s.Client, nil, pv.Name)
	if err != nil {
		return settled, err
	}
	claims, err := existing(ctx, s.Client, index.ClaimsOn(pv.Name))
	if err != nil {
		return settled, err
	}
	if apps, err := s.listedApps(ctx, s.Client, claims); len(apps) > 0 || err != nil {
		return settled, err
	}
	if guarded, err := s.guardedNow(ctx, pv, index.ClaimsOn(pv.Name)); guarded || err != nil {
		return pending, err
	}
	return settled, s.removeVolumeLabel(ctx, pv)
}

// guardedNow reports whether, by the API server, an app guards a claim on a PersistentVolume's storage, or a held pod uses
// one. cached has the claims that the cache knows.
func (s Sweeper) guardedNow(ctx context.Context, pv *corev1.PersistentVolume, cached []string) (bool, error) {
	claims, err := s.existingOrUsed(ctx, s.Live, cached)
	if err != nil {
		return false, err
	}
	if ref := pv.Spec.ClaimRef; ref != nil {
		var claim corev1.PersistentVolumeClaim
		if err := s.Live.Get(ctx, client.ObjectKey{Namespace: ref.Namespace, Name: ref.Name}, &claim); client.IgnoreNotFound(err) != nil {
			return false, err
		}
		if claim.Spec.VolumeName == pv.Name {
			claims = append(claims, ref.Namespace+"/"+ref.Name)
		}
	}
	pods, err := storage.PodsUsing(ctx, s.Client, cached)
	if held := slices.ContainsFunc(pods, func(p *corev1.Pod) bool { return p.Labels[v1alpha1.LabelHold] != "" }); held || err != nil {
		return held, err
	}
	apps, err := s.liveApps(ctx, claims)
	return len(apps) > 0, err
}

// existingOrUsed returns the claims that account for a label. One that was deleted by force does so as long as a pod uses it.
func (s Sweeper) existingOrUsed(ctx context.Context, from client.Reader, claims []string) ([]string, error) {
	out, err := existing(ctx, from, claims)
	if err != nil {
		return nil, err
	}
	for _, claim := range claims {
		if slices.Contains(out, claim) {
			continue
		}
		pods, err := storage.PodsUsing(ctx, s.Client, []string{claim})
		if err != nil {
			return nil, err
		}
		if len(pods) > 0 {
			out = append(out, claim)
		}
	}
	return out, nil
}

// existing returns the claims that exist. A PersistentVolume still names its claim after that is deleted.
func existing(ctx context.Context, from client.Reader, claims []string) (out []string, err error) {
	for _, claim := range claims {
		err := from.Get(ctx, keyOf(claim), &corev1.PersistentVolumeClaim{}, client.UnsafeDisableDeepCopy)
		if client.IgnoreNotFound(err) != nil {
			return nil, fmt.Errorf("get claim %s: %w", claim, err)
		}
		if err == nil {
			out = append(out, claim)
		}
	}
	return out, nil
}

// sweepAttachment removes the label of a VolumeAttachment once its PersistentVolume is not guarded. It stays while the host
// has an incident, which finds by this label what has to be detached before the host returns (invariant I8).
func (s Sweeper) sweepAttachment(ctx context.Context, a *storagev1.VolumeAttachment) (outcome, error) {
	name := ptr.Deref(a.Spec.Source.PersistentVolumeName, "")
	if !hasVolumeLabel(a) {
		return settled, nil
	}
	if labelled, err := volumeLabelled(ctx, s.Client, name); labelled && !s.unlabelled[name] || err != nil {
		return settled, err
	}
	for _, from := range []client.Reader{s.Client, s.Live} {
		if open, err := hasIncident(ctx, from, a.Spec.NodeName); open || err != nil {
			return pending, err
		}
	}
	if guarded, err := s.volumeGuardedNow(ctx, name); guarded || err != nil {
		return pending, err
	}
	return settled, s.removeVolumeLabel(ctx, a)
}

// volumeGuardedNow reports whether, by the API server, a PersistentVolume has the label or is about to get it.
func (s Sweeper) volumeGuardedNow(ctx context.Context, name string) (bool, error) {
	if name == "" {
		return false, nil
	}
	var pv corev1.PersistentVolume
	if err := s.Live.Get(ctx, client.ObjectKey{Name: name}, &pv); err != nil || hasVolumeLabel(&pv) {
		return err == nil, client.IgnoreNotFound(err)
	}
	if s.unlabelled[name] {
		return false, nil
	}
	index, err := storage.ReadClaimIndex(ctx, s.Client, nil, name)
	if err != nil {
		return false, err
	}
	return s.guardedNow(ctx, &pv, index.ClaimsOn(name))
}

func hasIncident(ctx context.Context, from client.Reader, host string) (bool, error) {
	incidents, err := history.List(ctx, from)
	if err != nil {
		return false, fmt.Errorf("list incidents: %w", err)
	}
	return slices.ContainsFunc(incidents, func(h *v1alpha1.HostIncident) bool { return h.Spec.NodeName == host && h.InForce() }), nil
}

// sweepDriver removes the label of a CSIDriver once none of its PersistentVolumes has the label.
func (s Sweeper) sweepDriver(ctx context.Context, driver *storagev1.CSIDriver) (outcome, error) {
	if !hasVolumeLabel(driver) {
		return settled, nil
	}
	uses := func(pv corev1.PersistentVolume) bool {
		return storage.IDOf(&pv).Driver == driver.Name && !s.unlabelled[pv.Name]
	}
	var cached, live corev1.PersistentVolumeList
	enough := client.Limit(len(s.unlabelled) + 1)
	err := s.Client.List(ctx, &cached, client.MatchingFields{indexed.VolumeDriver: driver.Name}, enough, client.UnsafeDisableDeepCopy)
	if err != nil || slices.ContainsFunc(cached.Items, uses) {
		return settled, err
	}
	if err := s.Live.List(ctx, &live, client.HasLabels{v1alpha1.LabelGuardedVolume}); err != nil || slices.ContainsFunc(live.Items, uses) {
		return pending, err
	}
	return settled, s.removeVolumeLabel(ctx, driver)
}
