// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package storage

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
)

// WrittenBy returns the names of the claims to which a pod counts as writing. These are all, except claims for many hosts
// that it mounts read-only. A volume for one host is attached to the host of a reader too, and its file system may write
// there, as when it replays its journal.
func (c *ClaimIndex) WrittenBy(p *corev1.Pod) (claims []string) {
	for _, v := range p.Spec.Volumes {
		if source := v.PersistentVolumeClaim; source != nil {
			if !c.ManyHosts(p.Namespace+"/"+source.ClaimName) || !source.ReadOnly && !podfacts.MountedReadOnly(p, v.Name) {
				claims = append(claims, source.ClaimName)
			}
		}
	}
	return claims
}

// UserOf describes another pod if it may write to the volume of one of these claims of a namespace.
func (c *ClaimIndex) UserOf(namespace string, claims []string, other *corev1.Pod) (user placement.VolumeUser, found bool) {
	user.Pod = other
	written := c.WrittenBy(other)
	for _, claim := range claims {
		key := namespace + "/" + claim
		same := c.SameVolume(key)
		if !slices.ContainsFunc(written, func(theirs string) bool { return slices.Contains(same, other.Namespace+"/"+theirs) }) {
			continue
		}
		if user.Claim == "" || user.ManyHosts { // the rules are stricter for a single host
			user.Claim = claim
			user.ManyHosts = c.ManyHosts(key)
		}
		user.OnePod = user.OnePod || c.OnePod(key)
		user.Common = append(user.Common, claim)
	}
	return user, len(user.Common) > 0
}

// IsShare reports whether a claim is for a file system that several hosts mount at once. Kubernetes does not keep a pod from
// writing to one with ReadOnlyMany.
func IsShare(pvc *corev1.PersistentVolumeClaim) bool {
	modes := pvc.Spec.AccessModes
	many := slices.Contains(modes, corev1.ReadWriteMany) || slices.Equal(modes, []corev1.PersistentVolumeAccessMode{corev1.ReadOnlyMany})
	return many && ptr.Deref(pvc.Spec.VolumeMode, "") != corev1.PersistentVolumeBlock
}
