// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probes

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

// meshProxies maps the container names of service mesh proxies to the annotation that excludes ports from the mesh.
// Such a proxy accepts every connection to its pod.
var meshProxies = map[string]string{
	"istio-proxy":      "traffic.sidecar.istio.io/excludeInboundPorts",
	"linkerd-proxy":    "config.linkerd.io/skip-inbound-ports",
	kumaProxy:          "traffic.kuma.io/exclude-inbound-ports",
	"consul-dataplane": "consul.hashicorp.com/transparent-proxy-exclude-inbound-ports",
}

const kumaProxy = "kuma-sidecar"

// ambientProxy is that of Istio's ambient mode. It is no container of the pod, but listens in the pod's network.
const ambientProxy = "ztunnel"

// InterceptingProxy returns the name of the proxy that would accept the connection of a TCP probe, or "". Such a probe
// passes even if the application is down.
func InterceptingProxy(p *corev1.Pod, probe v1alpha1.Probe) string {
	if !probe.OnlyConnects() {
		return ""
	}
	return proxyAt(p, probe.TargetPort())
}

// proxyAt returns the name of the proxy that accepts the connections to a port of a pod, or "".
func proxyAt(p *corev1.Pod, at intstr.IntOrString) string {
	if p.Annotations["ambient.istio.io/redirection"] == "enabled" && p.Annotations["ambient.istio.io/bypass-inbound-capture"] != "true" {
		return ambientProxy
	}
	port := PortNumber(p.Spec, at)
	for _, c := range slices.Concat(podfacts.Sidecars(p.Spec), p.Spec.Containers) {
		if annotation, known := meshProxies[c.Name]; known && !excluded(p.Annotations[annotation], port) {
			return c.Name
		}
	}
	return ""
}

// inMesh reports whether a proxy accepts the connections of one of the probes.
func inMesh(p *corev1.Pod, probes []v1alpha1.Probe) bool {
	return slices.ContainsFunc(probes, func(probe v1alpha1.Probe) bool { return proxyAt(p, probe.TargetPort()) != "" })
}

// proxied returns the probes that a proxy can pass by itself, although they do more than connect. They stay in use: they show
// that the host lives, and without them a healthy pod would lose its traffic.
func proxied(p *corev1.Pod, probes []v1alpha1.Probe) map[string]observation.Proxied {
	all := map[string]observation.Proxied{}
	for _, probe := range probes {
		switch proxy := proxyAt(p, probe.TargetPort()); {
		case rewrittenConnection(p, probe):
			all[probe.Name] = observation.ProxiedWholly
		case proxy != "" && proxy != ambientProxy && beginsWithTLS(probe): // ztunnel passes the client's TLS through
			all[probe.Name] = observation.ProxiedHandshake
		}
	}
	return all
}

// beginsWithTLS reports whether a probe's first bytes are a TLS handshake. PostgreSQL and MySQL speak their own protocol first.
func beginsWithTLS(probe v1alpha1.Probe) bool {
	if probe.TCPSocket != nil {
		return probe.TCPSocket.TLS
	}
	if probe.HTTPGet != nil {
		return probe.HTTPGet.Scheme == string(corev1.URISchemeHTTPS)
	}
	_, database := probe.Database()
	return database != nil && database.TLS && probe.PostgreSQL == nil && probe.MySQL == nil
}

// rewrittenConnection reports whether a probe asks the page at which Istio's agent or Kuma's sidecar carries out a tcpSocket probe of the pod.
func rewrittenConnection(p *corev1.Pod, probe v1alpha1.Probe) bool {
	if probe.HTTPGet == nil {
		return false
	}
	for _, c := range slices.Concat(podfacts.Sidecars(p.Spec), p.Spec.Containers) {
		if c.Name == kumaProxy && strings.HasPrefix(probe.HTTPGet.Path, "/tcp/") {
			return true
		}
		for _, variable := range c.Env {
			var originals map[string]corev1.ProbeHandler // by path
			if variable.Name == podfacts.IstioProbes && json.Unmarshal([]byte(variable.Value), &originals) == nil {
				return originals[probe.HTTPGet.Path].TCPSocket != nil
			}
		}
	}
	return false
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
