// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podfacts

import (
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// systemDirectories have, with all that is below them, a host's own settings, programs, logs and sockets. A pod wants those of
// whichever host it has, and manifests often leave out readOnly for them.
var systemDirectories = []string{"/bin", "/boot", "/dev", "/etc", "/lib", "/lib64", "/proc", "/run", "/sbin", "/sys", "/usr/bin", "/usr/lib",
	"/usr/lib64", "/usr/local/bin", "/usr/sbin", "/usr/share/ca-certificates", "/usr/share/zoneinfo", "/usr/src", "/var/lib/containerd",
	"/var/lib/docker", "/var/lib/kubelet", "/var/log", "/var/run"}

// WrittenDirectory returns the path of a directory of its host that the pod names in its own spec, and in which it may keep data.
func WrittenDirectory(pod *corev1.Pod) string {
	for _, v := range pod.Spec.Volumes {
		if v.HostPath != nil && mayHaveData(v.HostPath) && mountedWritable(pod, v.Name) {
			return foreign.Text(v.HostPath.Path)
		}
	}
	return ""
}

func mayHaveData(source *corev1.HostPathVolumeSource) bool {
	directories := []corev1.HostPathType{corev1.HostPathUnset, corev1.HostPathDirectory, corev1.HostPathDirectoryOrCreate}
	if !slices.Contains(directories, ptr.Deref(source.Type, corev1.HostPathUnset)) {
		return false
	}
	clean := path.Clean(source.Path)
	if slices.Contains([]string{"/", "/tmp", "/var/tmp"}, clean) || slices.Contains([]string{".sock", ".socket"}, path.Ext(clean)) {
		return false
	}
	return !slices.ContainsFunc(systemDirectories, func(system string) bool { return strings.HasPrefix(clean+"/", system+"/") })
}

func mountedWritable(pod *corev1.Pod, volume string) bool {
	writes := func(m corev1.VolumeMount) bool { return m.Name == volume && !m.ReadOnly }
	return slices.ContainsFunc(slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers), func(c corev1.Container) bool {
		return slices.ContainsFunc(c.VolumeMounts, writes)
	})
}
