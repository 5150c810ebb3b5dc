// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podfacts

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/admission"
)

// ClaimsOf returns the names of the PersistentVolumeClaims that a pod uses. It leaves out those that no claim can have.
func ClaimsOf(p *corev1.Pod) []string { return ClaimsIn(&p.Spec) }

// ClaimsIn is [ClaimsOf] for a template.
func ClaimsIn(spec *corev1.PodSpec) []string {
	var out []string
	for _, v := range spec.Volumes {
		if v.PersistentVolumeClaim != nil && admission.IsName(v.PersistentVolumeClaim.ClaimName) {
			out = append(out, v.PersistentVolumeClaim.ClaimName)
		}
	}
	return out
}

// MountedReadOnly reports whether the containers mount a volume, and all of them read-only. It is false for a block device.
func MountedReadOnly(p *corev1.Pod, volume string) bool {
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

// SharedInline reports whether a pod on another host may reach a volume that has no claim. A volume of unknown kind counts.
func SharedInline(v corev1.Volume) bool {
	ownOrLocal := v.EmptyDir != nil || v.HostPath != nil || v.Ephemeral != nil
	readOnly := v.ConfigMap != nil || v.Secret != nil || v.Projected != nil || v.DownwardAPI != nil || v.Image != nil ||
		v.CSI != nil && v.CSI.Driver == "secrets-store.csi.k8s.io"
	return v.PersistentVolumeClaim == nil && !ownOrLocal && !readOnly
}

// ClaimKeysOf returns the claims that a pod uses, as "namespace/claim".
func ClaimKeysOf(p *corev1.Pod) []string {
	var out []string
	for _, claim := range ClaimsOf(p) {
		out = append(out, p.Namespace+"/"+claim)
	}
	return out
}

// MayWrite reports whether a pod names a claim, and does not only mount it read-only. The policies compute the same.
func MayWrite(p *corev1.Pod, claim string) bool {
	return slices.ContainsFunc(p.Spec.Volumes, func(v corev1.Volume) bool {
		source := v.PersistentVolumeClaim
		return source != nil && source.ClaimName == claim && !source.ReadOnly && !MountedReadOnly(p, v.Name)
	})
}
