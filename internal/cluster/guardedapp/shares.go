// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedapp

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
)

// VolumesOf is [storage.VolumesOf] for a pod of an app, and marks the shares that need no cut. A share counts as unguarded only if that
// app excludes it, because the app may be in mode Observe, or may not have listed the claim yet. Nobody can exclude a share in the
// pod's own spec.
func (g GuardingApps) VolumesOf(ctx context.Context, c client.Reader, p *corev1.Pod, app *v1alpha1.GuardedStatefulApp) []evidence.Volume {
	volumes := storage.VolumesOf(ctx, c, p)
	for i := range volumes {
		v := &volumes[i]
		switch claim := p.Namespace + "/" + v.Claim; {
		case v.Inline:
			v.NeedsNoCut = onlyReadsNFS(p, v.Claim)
		case g.claims.IsShare(claim):
			unguarded := Excludes(app, v.Claim) && len(g.OfClaim(claim)) == 0
			v.NeedsNoCut = unguarded || !slices.Contains(g.claims.WrittenBy(p), v.Claim)
		}
	}
	return volumes
}

func onlyReadsNFS(p *corev1.Pod, volume string) bool {
	return slices.ContainsFunc(p.Spec.Volumes, func(v corev1.Volume) bool {
		return v.Name == volume && v.NFS != nil && (v.NFS.ReadOnly || podfacts.MountedReadOnly(p, volume))
	})
}

// GuardedVolumesOf is [GuardingApps.VolumesOf] for a caller who has not looked for the guarding apps.
func GuardedVolumesOf(ctx context.Context, c client.Reader, p *corev1.Pod, app *v1alpha1.GuardedStatefulApp) []evidence.Volume {
	volumes := storage.VolumesOf(ctx, c, p)
	if !slices.ContainsFunc(volumes, func(v evidence.Volume) bool { return !v.OneHost }) {
		return volumes
	}
	guards, err := FindGuardingApps(ctx, c, c, []corev1.Pod{*p})
	if err != nil {
		return volumes
	}
	return guards.VolumesOf(ctx, c, p, app)
}

// SharesAmong returns those of the claims of a namespace that are shares.
func (g GuardingApps) SharesAmong(namespace string, claims []string) (shares []placement.Share) {
	for _, claim := range claims {
		if key := namespace + "/" + claim; g.claims.IsShare(key) {
			shares = append(shares, placement.Share{Claim: claim, Claims: g.claims.SameVolume(key), Apps: g.KeysOfClaim(key)})
		}
	}
	return shares
}

// KeysOfClaim returns the sorted keys of [GuardingApps.OfClaim].
func (g GuardingApps) KeysOfClaim(claim string) (keys []string) {
	for _, app := range g.OfClaim(claim) {
		keys = append(keys, app.Key())
	}
	slices.Sort(keys)
	return keys
}

// Members returns those of the app's pods on shares that write to a guarded claim for one host which no other of them names.
// The index must have the app's claims.
func (a App) Members(claims *storage.ClaimIndex) placement.Members {
	var candidates []*corev1.Pod
	namedBy := map[string][]*corev1.Pod{}
	for i := range a.Pods {
		p := &a.Pods[i]
		onShare := slices.ContainsFunc(podfacts.ClaimKeysOf(p), func(claim string) bool { return claims.IsShare(claim) })
		if !onShare || placement.HasLeft(p) || placement.CopyOf(p) != "" || placement.WaitsAsCopy(p) {
			continue
		}
		candidates = append(candidates, p)
		for _, claim := range podfacts.ClaimKeysOf(p) {
			for _, same := range claims.SameVolume(claim) {
				namedBy[same] = append(namedBy[same], p)
			}
		}
	}
	members := placement.Members{}
	for _, p := range candidates {
		members[p.UID] = slices.ContainsFunc(podfacts.ClaimsOf(p), func(name string) bool {
			claim := p.Namespace + "/" + name
			alone := !slices.ContainsFunc(namedBy[claim], func(other *corev1.Pod) bool { return other != p })
			return alone && a.Claims[name] && !claims.ManyHosts(claim) && placement.Volume{Claims: []string{claim}}.IsWrittenBy(p)
		})
	}
	return members
}
