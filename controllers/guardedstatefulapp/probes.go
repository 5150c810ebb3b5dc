// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/inventory"
)

// meshProxies maps the container names of service mesh proxies to the annotation that excludes ports from the mesh.
// Such a proxy accepts every connection to its pod.
var meshProxies = map[string]string{
	"istio-proxy":      "traffic.sidecar.istio.io/excludeInboundPorts",
	"linkerd-proxy":    "config.linkerd.io/skip-inbound-ports",
	"kuma-sidecar":     "traffic.kuma.io/exclude-inbound-ports",
	"consul-dataplane": "consul.hashicorp.com/transparent-proxy-exclude-inbound-ports",
}

// interceptingProxy returns the name of the proxy that would accept the connection of a TCP probe, or "". Such a probe
// passes even if the application is down.
func interceptingProxy(p *corev1.Pod, probe v1alpha1.Probe) string {
	if !probe.OnlyConnects() {
		return ""
	}
	port := probe.TCPSocket.Port.IntVal
	if name := probe.TCPSocket.Port.StrVal; name != "" {
		port = ports(p.Spec)[name]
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

// onlyConnect reports whether all probes pass as soon as a connection is accepted.
func onlyConnect(probes []v1alpha1.Probe) bool {
	return !slices.ContainsFunc(probes, func(p v1alpha1.Probe) bool { return !p.OnlyConnects() })
}

// probeFindings returns advice on probes that show little or nothing about the application.
func probeFindings(p *corev1.Pod, g *v1alpha1.GuardedStatefulApp) []v1alpha1.Finding {
	var out []v1alpha1.Finding
	probes := g.Spec.Health.Probes
	for i, probe := range probes {
		if proxy := interceptingProxy(p, probe); proxy != "" {
			out = append(out, finding(v1alpha1.ReasonProbeIntercepted, useDatabaseProbe(p, g, i),
				"probe %s is not used: container %s accepts every connection instead of the application; add send or expect, or exclude the port from the mesh with the annotation %s",
				probe.Name, proxy, meshProxies[proxy]))
		} else if onlyConnect(probes) {
			out = append(out, finding(v1alpha1.ReasonProbeOnlyConnects, useDatabaseProbe(p, g, i),
				"probe %s only opens a connection, which the kernel of a hung host still accepts: add send or expect, or use another type of probe, to see whether the application answers", probe.Name))
		}
	}
	return out
}

// refusalFindings names a PostgreSQL that refuses the probe's login, because it logs every refusal.
func refusalFindings(answer wire.ServerAnswer) []v1alpha1.Finding {
	if answer != (wire.ServerAnswer{State: wire.ServerRefusesOnlyUs, Code: "28000"}) {
		return nil
	}
	return []v1alpha1.Finding{finding(v1alpha1.ReasonProbeLogged, "",
		`PostgreSQL refuses the probe's login, and logs that each time: add "host postgres postgres POD_NETWORK scram-sha-256" to pg_hba.conf, and reload. The probe sends no password`)}
}

// databasePorts are the usual ports of databases that have a probe of their own.
var databasePorts = map[int32]string{5432: "postgresql", 3306: "mysql", 6379: "redis", 27017: "mongodb"}

// useDatabaseProbe returns a command that makes the database's own probe of a TCP probe, or "" if the port is not that of
// a database.
func useDatabaseProbe(p *corev1.Pod, g *v1alpha1.GuardedStatefulApp, i int) string {
	port := g.Spec.Health.Probes[i].TCPSocket.Port
	number := port.IntVal
	if port.StrVal != "" {
		number = ports(p.Spec)[port.StrVal]
	}
	database, known := databasePorts[number]
	if !known {
		return ""
	}
	at := fmt.Sprintf("/spec/health/probes/%d/", i)
	return patchCommand(g.Namespace, "guardedstatefulapp", g.Name, "json", []any{
		map[string]any{"op": "test", "path": at + "name", "value": g.Spec.Health.Probes[i].Name},
		map[string]any{"op": "remove", "path": at + "tcpSocket"},
		map[string]any{"op": "add", "path": at + database, "value": map[string]any{"port": port}},
	})
}
