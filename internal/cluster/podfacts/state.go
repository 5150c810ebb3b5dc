// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package podfacts reads what a Pod says about itself, such as its claims, addresses and conditions. It makes no request.
package podfacts

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
)

// IPs returns all addresses of a pod, each once.
func IPs(p *corev1.Pod) []string {
	var out []string
	for _, ip := range append([]corev1.PodIP{{IP: p.Status.PodIP}}, p.Status.PodIPs...) {
		if ip.IP != "" && !slices.Contains(out, ip.IP) {
			out = append(out, ip.IP)
		}
	}
	return out
}

// Sidecars returns the init containers that keep running beside the other containers.
func Sidecars(pod corev1.PodSpec) []corev1.Container {
	var out []corev1.Container
	for _, c := range pod.InitContainers {
		if c.RestartPolicy != nil && *c.RestartPolicy == corev1.ContainerRestartPolicyAlways {
			out = append(out, c)
		}
	}
	return out
}

// ConditionTrue reports whether a condition of a pod is True.
func ConditionTrue(p *corev1.Pod, kind corev1.PodConditionType) bool {
	for _, c := range p.Status.Conditions {
		if c.Type == kind {
			return c.Status == corev1.ConditionTrue
		}
	}
	return false
}

// ToleratesFence reports whether a kubelet may start the pod on a Node with Holdfast's taint, whichever incident has set it.
func ToleratesFence(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Spec.Tolerations, func(t corev1.Toleration) bool {
		return (t.Key == "" || t.Key == v1alpha1.TaintFenced) && (t.Effect == "" || t.Effect == corev1.TaintEffectNoExecute)
	})
}

// CameByGate reports whether a pod waits at Holdfast's scheduling gate, or has passed it.
func CameByGate(p *corev1.Pod) bool {
	return placement.Gated(p) || ConditionTrue(p, v1alpha1.ConditionLetIn)
}

// IstioProbes is the variable in which Istio keeps the probes that it has rewritten. The cache keeps no other.
const IstioProbes = "ISTIO_KUBE_APP_PROBERS"
