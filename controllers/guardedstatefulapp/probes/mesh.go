// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probes

import (
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/inventory"
)

// meshProxies maps the container names of service mesh proxies to the annotation that excludes ports from the mesh.
// Such a proxy accepts every connection to its pod.
var meshProxies = map[string]string{
	"istio-proxy":      "traffic.sidecar.istio.io/excludeInboundPorts",
	"linkerd-proxy":    "config.linkerd.io/skip-inbound-ports",
	"kuma-sidecar":     "traffic.kuma.io/exclude-inbound-ports",
	"consul-dataplane": "consul.hashicorp.com/transparent-proxy-exclude-inbound-ports",
}

// ambientProxy is that of Istio's ambient mode. It is no container of the pod, but listens in the pod's network.
const ambientProxy = "ztunnel"

// InterceptingProxy returns the name of the proxy that would accept the connection of a TCP probe, or "". Such a probe
// passes even if the application is down.
func InterceptingProxy(p *corev1.Pod, probe v1alpha1.Probe) string {
	if !probe.OnlyConnects() {
		return ""
	}
	if p.Annotations["ambient.istio.io/redirection"] == "enabled" && p.Annotations["ambient.istio.io/bypass-inbound-capture"] != "true" {
		return ambientProxy
	}
	port := probe.TCPSocket.Port.IntVal
	if name := probe.TCPSocket.Port.StrVal; name != "" {
		port = NamedPorts(p.Spec)[name]
	}
	for _, c := range slices.Concat(inventory.Sidecars(p.Spec), p.Spec.Containers) {
		if annotation, known := meshProxies[c.Name]; known && !excluded(p.Annotations[annotation], port) {
			return c.Name
		}
	}
	return ""
}

// excluded reports whether a list such as "5432,8000-8100" contains the port. "*" contains every port.
func excluded(list string, port int32) bool {
	return slices.ContainsFunc(strings.Split(list, ","), func(entry string) bool {
		first, last, isRange := strings.Cut(strings.TrimSpace(entry), "-")
		from, err := strconv.Atoi(first)
		to := from
		if isRange && err == nil {
			to, err = strconv.Atoi(last)
		}
		return first == "*" || err == nil && from <= int(port) && int(port) <= to
	})
}

// WithoutIntercepted drops the probes that a mesh proxy would answer instead of the application.
func WithoutIntercepted(p *corev1.Pod, h v1alpha1.Health) v1alpha1.Health {
	h.Probes = slices.DeleteFunc(slices.Clone(h.Probes), func(probe v1alpha1.Probe) bool { return InterceptingProxy(p, probe) != "" })
	return h
}

// WayAround says how a port is reached without a proxy.
func WayAround(proxy string) string {
	if proxy == ambientProxy {
		return "take the pod out of the mesh with the label istio.io/dataplane-mode=none"
	}
	return "exclude the port from the mesh with the annotation " + meshProxies[proxy]
}
