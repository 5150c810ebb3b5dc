// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package storage reads claims, their PersistentVolumes, attachments and snapshots, and tells which hosts can write to them.
package storage

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
)

// VolumesOf returns the volumes of a pod's claims. A claim that no CSI driver is known for has an empty driver, which is
// covered only by isolation of the whole host. So has a volume in the pod's own spec that another host may reach.
func VolumesOf(ctx context.Context, c client.Reader, p *corev1.Pod) []evidence.Volume {
	var out []evidence.Volume
	for _, claim := range podfacts.ClaimsOf(p) {
		v := evidence.Volume{Claim: claim, Unattached: true}
		if pv, err := VolumeOf(ctx, c, p.Namespace, claim); err == nil {
			id := IDOf(pv)
			v = evidence.Volume{Claim: claim, Driver: id.Driver, Handle: id.Handle, Name: pv.Name, OneHost: forOneHost(pv),
				Unattached: !NeedsAttach(ctx, c, pv) && !OnOneNode(ctx, c, pv)}
		}
		out = append(out, v)
	}
	for _, v := range p.Spec.Volumes {
		if podfacts.SharedInline(v) {
			out = append(out, evidence.Volume{Claim: v.Name, Inline: true, Unattached: true})
		}
	}
	return out
}

// LocalVolumesOn returns the names of the PersistentVolumes that have data on a Node's own disks, sorted. The reader must have
// [indexers.All].
func LocalVolumesOn(ctx context.Context, c client.Reader, n *corev1.Node) (names []string, err error) {
	hostNames := []string{n.Name}
	if label := n.Labels[corev1.LabelHostname]; label != "" && label != n.Name {
		hostNames = []string{label, n.Name}
	}
	for _, name := range hostNames {
		var list corev1.PersistentVolumeList
		if err := c.List(ctx, &list, client.MatchingFields{indexed.VolumeHost: name}, client.UnsafeDisableDeepCopy); err != nil {
			return nil, fmt.Errorf("list the volumes on %s: %w", name, err)
		}
		for i := range list.Items {
			names = append(names, list.Items[i].Name)
		}
	}
	var pods corev1.PodList
	if err := c.List(ctx, &pods, client.MatchingFields{indexed.PodNode: n.Name}, client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("list the pods on %s: %w", n.Name, err)
	}
	for i := range pods.Items {
		for _, claim := range podfacts.ClaimsOf(&pods.Items[i]) {
			if pv, err := VolumeOf(ctx, c, pods.Items[i].Namespace, claim); err == nil && IsLoose(pv) {
				names = append(names, pv.Name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// HostValuesOf returns the values by which a volume that was ever claimed may name its host. Each local driver has a key of its own.
func HostValuesOf(pv *corev1.PersistentVolume) []string {
	if pv.Spec.ClaimRef == nil || pv.Spec.NodeAffinity == nil || pv.Spec.NodeAffinity.Required == nil {
		return nil
	}
	return ValuesIn(pv.Spec.NodeAffinity.Required)
}

// ValuesIn returns the values that a selector lists with the operator In.
func ValuesIn(selector *corev1.NodeSelector) (values []string) {
	for _, term := range selector.NodeSelectorTerms {
		for _, r := range slices.Concat(term.MatchExpressions, term.MatchFields) {
			if r.Operator == corev1.NodeSelectorOpIn {
				values = append(values, r.Values...)
			}
		}
	}
	return values
}

// ClaimIndex finds claims by their names and by their volumes. Several PersistentVolumes, bound to claims in any
// namespace, may represent one volume of a CSI driver. Names are "namespace/claim".
type ClaimIndex struct {
	volumeOfPV     map[string]string   // PersistentVolume to volume
	volumeOfClaim  map[string]string   // claim to volume
	claimsOfVolume map[string][]string // volume to claims
	pvsOfVolume    map[string][]string // volume to PersistentVolumes
	modes          map[string]accessModes
}

// accessModes summarizes the access modes of a claim.
type accessModes struct{ manyHosts, onePod, share bool }

// ReadClaimIndex returns the index of all claims and PersistentVolumes that share a volume with the given ones. The
// reader must have [indexers.All].
func ReadClaimIndex(ctx context.Context, c client.Reader, claims []string, persistentVolumes ...string) (*ClaimIndex, error) {
	out := &ClaimIndex{volumeOfPV: map[string]string{}, volumeOfClaim: map[string]string{}, claimsOfVolume: map[string][]string{}, pvsOfVolume: map[string][]string{}, modes: map[string]accessModes{}}
	for _, claim := range claims {
		key, err := out.volumeOf(ctx, c, claim)
		if err == nil {
			err = out.readAliases(ctx, c, key)
		}
		if err != nil {
			return nil, fmt.Errorf("read the volume of claim %s: %w", claim, err)
		}
	}
	for _, name := range persistentVolumes {
		var pv corev1.PersistentVolume
		err := c.Get(ctx, types.NamespacedName{Name: name}, &pv, client.UnsafeDisableDeepCopy)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err == nil {
			err = out.readAliases(ctx, c, VolumeKey(&pv))
		}
		if err != nil {
			return nil, fmt.Errorf("read volume %s: %w", name, err)
		}
	}
	return out, nil
}

// volumeOf returns the volume of a claim: the one that it is bound to. Only if there is none, it is one whose
// claimRef names the claim. A released volume keeps its claimRef when the claim's name has been used again.
func (c *ClaimIndex) volumeOf(ctx context.Context, from client.Reader, claim string) (string, error) {
	if key, known := c.volumeOfClaim[claim]; known {
		return key, nil
	}
	namespace, name, _ := strings.Cut(claim, "/")
	var pvc corev1.PersistentVolumeClaim
	err := from.Get(ctx, types.NamespacedName{Namespace: namespace, Name: name}, &pvc, client.UnsafeDisableDeepCopy)
	if client.IgnoreNotFound(err) != nil {
		return "", err
	}
	if err == nil {
		c.modes[claim] = modesOf(&pvc)
	}
	switch pv, err := VolumeOfClaim(ctx, from, from, &pvc); {
	case err == nil:
		return c.bind(claim, VolumeKey(pv)), nil
	case !HasNoVolume(err):
		return "", err
	}
	var naming corev1.PersistentVolumeList
	if err := from.List(ctx, &naming, client.MatchingFields{indexed.VolumeClaim: claim}, client.UnsafeDisableDeepCopy); err != nil || len(naming.Items) == 0 {
		return "", err
	}
	first := slices.MinFunc(naming.Items, func(a, b corev1.PersistentVolume) int { return strings.Compare(a.Name, b.Name) })
	return c.bind(claim, VolumeKey(&first)), nil
}

// readAliases adds every PersistentVolume and every claim of a volume.
func (c *ClaimIndex) readAliases(ctx context.Context, from client.Reader, key string) error {
	if _, known := c.pvsOfVolume[key]; known || key == "" {
		return nil
	}
	var volumes corev1.PersistentVolumeList
	if err := from.List(ctx, &volumes, client.MatchingFields{indexed.VolumeStorage: key}, client.UnsafeDisableDeepCopy); err != nil {
		return err
	}
	for i := range volumes.Items {
		pv := &volumes.Items[i]
		c.volumeOfPV[pv.Name], c.pvsOfVolume[key] = key, append(c.pvsOfVolume[key], pv.Name)
		var bound corev1.PersistentVolumeClaimList
		if err := from.List(ctx, &bound, client.MatchingFields{indexed.ClaimVolume: pv.Name}, client.UnsafeDisableDeepCopy); err != nil {
			return err
		}
		var names []string
		if claim := ClaimedBy(pv); claim != "" {
			names = append(names, claim)
		}
		for j := range bound.Items {
			names = append(names, bound.Items[j].Namespace+"/"+bound.Items[j].Name)
		}
		for _, claim := range names {
			if _, err := c.volumeOf(ctx, from, claim); err != nil {
				return err
			}
		}
	}
	return nil
}

// ClaimedBy returns the claim in a PersistentVolume's claimRef.
func ClaimedBy(pv *corev1.PersistentVolume) string {
	if ref := pv.Spec.ClaimRef; ref != nil {
		return ref.Namespace + "/" + ref.Name
	}
	return ""
}

func modesOf(pvc *corev1.PersistentVolumeClaim) accessModes {
	list := pvc.Spec.AccessModes
	one := func(m corev1.PersistentVolumeAccessMode) bool {
		return m != corev1.ReadWriteMany && m != corev1.ReadOnlyMany
	}
	return accessModes{manyHosts: len(list) > 0 && !slices.ContainsFunc(list, one), onePod: slices.Contains(list, corev1.ReadWriteOncePod), share: IsShare(pvc)}
}

func (c *ClaimIndex) bind(claim, key string) string {
	c.volumeOfClaim[claim] = key
	c.claimsOfVolume[key] = append(c.claimsOfVolume[key], claim)
	return key
}

// ManyHosts reports whether all access modes of a claim allow many hosts.
func (c *ClaimIndex) ManyHosts(claim string) bool { return c.modes[claim].manyHosts }

// OnePod reports whether only one pod may mount a claim.
func (c *ClaimIndex) OnePod(claim string) bool { return c.modes[claim].onePod }

// IsShare is [IsShare] for a claim of the index.
func (c *ClaimIndex) IsShare(claim string) bool { return c.modes[claim].share }

// WithVolume returns the claims that have a volume, sorted.
func (c *ClaimIndex) WithVolume() []string { return slices.Sorted(maps.Keys(c.volumeOfClaim)) }

// SameVolume returns the claim and all others of the same volume.
func (c *ClaimIndex) SameVolume(claim string) []string {
	out := []string{claim}
	for _, other := range c.claimsOfVolume[c.volumeOfClaim[claim]] {
		if other != claim {
			out = append(out, other)
		}
	}
	return out
}

// PersistentVolumes returns the names of all PersistentVolumes for the volume of a claim.
func (c *ClaimIndex) PersistentVolumes(claim string) []string {
	if key, ok := c.volumeOfClaim[claim]; ok {
		return c.pvsOfVolume[key]
	}
	return nil
}

// ClaimsOn returns the claims of all PersistentVolumes for the same volume as the given one.
func (c *ClaimIndex) ClaimsOn(pv string) []string { return c.claimsOfVolume[c.volumeOfPV[pv]] }

// Aliases returns the names of all PersistentVolumes for the same volume as the given one, which need not exist any more.
func Aliases(ctx context.Context, c client.Reader, pv *corev1.PersistentVolume) ([]string, error) {
	var same corev1.PersistentVolumeList
	err := c.List(ctx, &same, client.MatchingFields{indexed.VolumeStorage: VolumeKey(pv)}, client.UnsafeDisableDeepCopy)
	var names []string
	for i := range same.Items {
		names = append(names, same.Items[i].Name)
	}
	return names, err
}

// PodsUsing returns the pods that use any of these claims, each once. The reader must have [indexers.All].
func PodsUsing(ctx context.Context, c client.Reader, claims []string) ([]*corev1.Pod, error) {
	var out []*corev1.Pod
	known := map[types.UID]bool{}
	for _, claim := range claims {
		var list corev1.PodList
		if err := c.List(ctx, &list, client.MatchingFields{indexed.PodClaim: claim}); err != nil {
			return nil, fmt.Errorf("list pods on claim %s: %w", claim, err)
		}
		for i := range list.Items {
			if p := &list.Items[i]; !known[p.UID] {
				known[p.UID] = true
				out = append(out, p)
			}
		}
	}
	return out, nil
}

// DriversOf returns the CSI driver of each of a pod's claims. It is empty for a volume without one.
func DriversOf(ctx context.Context, c client.Reader, p *corev1.Pod) (drivers []string) {
	for _, v := range VolumesOf(ctx, c, p) {
		if !v.Inline {
			drivers = append(drivers, v.Driver)
		}
	}
	return drivers
}
