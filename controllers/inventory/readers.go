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
			if !c.ManyHosts(p.Namespace+"/"+source.ClaimName) || !source.ReadOnly && !mountedReadOnly(&p.Spec, v.Name) {
				claims = append(claims, source.ClaimName)
			}
		}
	}
	return claims
}

// mountedReadOnly reports whether the containers mount a volume, and all of them read-only. It is false for a block device,
// and for a pod whose mounts the cache has dropped.
func mountedReadOnly(pod *corev1.PodSpec, volume string) bool {
	var mounts []corev1.VolumeMount
	for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
		mounts = append(mounts, c.VolumeMounts...)
	}
	mounted := slices.ContainsFunc(mounts, func(m corev1.VolumeMount) bool { return m.Name == volume })
	for _, c := range pod.EphemeralContainers {
		mounts = append(mounts, c.VolumeMounts...)
	}
	return mounted && !slices.ContainsFunc(mounts, func(m corev1.VolumeMount) bool { return m.Name == volume && !m.ReadOnly })
}
