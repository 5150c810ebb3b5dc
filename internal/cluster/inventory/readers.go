// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// WrittenBy returns the names of the claims to which a pod counts as writing. These are all, except claims for many hosts
// that it mounts read-only. A volume for one host is attached to the host of a reader too, and its file system may write
// there, as when it replays its journal.
func (c *ClaimIndex) WrittenBy(p *corev1.Pod) (claims []string) {
	for _, v := range p.Spec.Volumes {
		if source := v.PersistentVolumeClaim; source != nil {
			if !c.ManyHosts(p.Namespace+"/"+source.ClaimName) || !source.ReadOnly && !mountedReadOnly(p, v.Name) {
				claims = append(claims, source.ClaimName)
			}
		}
	}
	return claims
}

// mountedReadOnly reports whether the containers mount a volume, and all of them read-only. It is false for a block device.
func mountedReadOnly(p *corev1.Pod, volume string) bool {
	var mounts []corev1.VolumeMount
	for _, c := range slices.Concat(p.Spec.InitContainers, p.Spec.Containers) {
		mounts = append(mounts, c.VolumeMounts...)
	}
	for _, c := range p.Spec.EphemeralContainers {
		mounts = append(mounts, c.VolumeMounts...)
	}
	mounts = slices.DeleteFunc(mounts, func(m corev1.VolumeMount) bool { return m.Name != volume })
	return len(mounts) > 0 && !slices.ContainsFunc(mounts, func(m corev1.VolumeMount) bool { return !m.ReadOnly })
}
