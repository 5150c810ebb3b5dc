// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probes

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
)

// NamedPorts returns the container ports that have a name, including those of native sidecars.
func NamedPorts(pod corev1.PodSpec) map[string]int32 {
	out := map[string]int32{}
	for _, c := range slices.Concat(podfacts.Sidecars(pod), pod.Containers) {
		for _, p := range c.Ports {
			if p.Name != "" {
				out[p.Name] = p.ContainerPort
			}
		}
	}
	return out
}

// PortNumber returns the number of a port, or 0 if the pod has none of that name.
func PortNumber(pod corev1.PodSpec, port intstr.IntOrString) int32 {
	if port.StrVal != "" {
		return NamedPorts(pod)[port.StrVal]
	}
	return port.IntVal
}

// DatabaseAt returns the type of probe for the database that usually has this port or its name, or "".
func DatabaseAt(pod corev1.PodSpec, port intstr.IntOrString) string {
	known := knownPort{number: PortNumber(pod, port)}
	for name, number := range NamedPorts(pod) {
		if number == known.number {
			known.name = max(known.name, name) // the same one in any order of the map
		}
	}
	database, _ := byDatabasePort([]knownPort{known}).Database()
	return database
}

// IsPgBouncer reports whether a port is PgBouncer's usual one, or belongs to a container with PgBouncer's image.
func IsPgBouncer(pod corev1.PodSpec, port intstr.IntOrString) bool {
	const usualPort = 6432
	number := PortNumber(pod, port)
	return number == usualPort || slices.ContainsFunc(slices.Concat(podfacts.Sidecars(pod), pod.Containers), func(c corev1.Container) bool {
		return strings.Contains(c.Image, "pgbouncer") && slices.ContainsFunc(c.Ports, func(p corev1.ContainerPort) bool { return p.ContainerPort == number })
	})
}

func unknownPort(p v1alpha1.Probe, pod corev1.PodSpec) string {
	name := p.TargetPort().StrVal
	if _, ok := NamedPorts(pod)[name]; ok {
		return ""
	}
	return name
}
