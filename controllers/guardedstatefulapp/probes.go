// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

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
func (s *state) probeFindings(p *corev1.Pod) []v1alpha1.Finding {
	var out []v1alpha1.Finding
	probes := s.app.Spec.Health.Probes
	for i, probe := range probes {
		if proxy := interceptingProxy(p, probe); proxy != "" {
			out = append(out, s.useDatabaseProbe(p, i).finding(v1alpha1.ReasonProbeIntercepted,
				"probe %s is not used: container %s accepts every connection instead of the application; add send or expect, or exclude the port from the mesh with the annotation %s",
				probe.Name, proxy, meshProxies[proxy]))
		} else if probe.TCPSocket != nil && databaseAt(p.Spec, probe.TCPSocket.Port) == "mysql" {
			out = append(out, s.useDatabaseProbe(p, i).finding(v1alpha1.ReasonProbeOnlyConnects,
				"probe %s hangs up on MySQL, which then blocks the address, or keeps the connections until it is full: use a probe of the type mysql", probe.Name))
		} else if onlyConnect(probes) {
			out = append(out, s.useDatabaseProbe(p, i).finding(v1alpha1.ReasonProbeOnlyConnects,
				"probe %s only opens a connection, which the kernel of a hung host still accepts: add send or expect, or use another type of probe, to see whether the application answers", probe.Name))
		}
	}
	return out
}

// mysqlRefuses is one message for refusals and their delay, which take turns.
const mysqlRefuses = `MySQL refuses the probe's login, and counts, logs or delays that each time: run "CREATE USER 'holdfast-probe'@'POD_NETWORK'". The user needs no password and no rights`

// refusals has the messages for servers that log or count each refusal of a probe, by their codes.
var refusals = map[string]string{
	"28000":               `PostgreSQL refuses the probe's login, and logs that each time: add "host postgres postgres POD_NETWORK scram-sha-256" to pg_hba.conf, and reload. The probe sends no password`,
	"08P01":               `PgBouncer refuses the probe's login, and logs that each time: give it the database postgres, and let it ask the user postgres for a password. The probe sends none`,
	"1045":                mysqlRefuses,
	"1130":                mysqlRefuses,
	"1698":                mysqlRefuses,
	wire.CodeLoginDelayed: mysqlRefuses,
	"1129":                `MySQL has blocked the manager's address, because too many of its clients hung up: run "mysqladmin flush-hosts"`,
	"3159":                "MySQL refuses the probe because it has no TLS, and counts that each time: give it a mysql probe with tls: true in spec.health.probes",
	"TLS":                 "the server refuses the probe's TLS, as for want of a client certificate, and logs that each time: name a port that needs none in spec.health.probes, such as that of its metrics",
}

// refusalFindings names a server on which the probes leave traces.
func refusalFindings(answer wire.ServerAnswer) []v1alpha1.Finding {
	message, known := refusals[answer.Code]
	if !known || answer.State != wire.ServerRefusesOnlyUs {
		return nil
	}
	return []v1alpha1.Finding{finding(v1alpha1.ReasonProbeLogged, "", "%s", message)}
}

// databaseAt returns the type of probe for the database that usually has this port or its name, or "".
func databaseAt(pod corev1.PodSpec, port intstr.IntOrString) string {
	known := knownPort{number: portNumber(pod, port)}
	for name, number := range ports(pod) {
		if number == known.number {
			known.name = max(known.name, name)
		}
	}
	database, _ := byDatabasePort([]knownPort{known}).Database()
	return database
}

// portNumber returns the number of a port, or 0 if the pod has none of that name.
func portNumber(pod corev1.PodSpec, port intstr.IntOrString) int32 {
	if port.StrVal != "" {
		return ports(pod)[port.StrVal]
	}
	return port.IntVal
}

// useDatabaseProbe returns a change that makes the database's own probe of a TCP probe, or none if the port is not that of
// a database.
func (s *state) useDatabaseProbe(p *corev1.Pod, i int) remedy {
	probe := s.app.Spec.Health.Probes[i]
	database := databaseAt(p.Spec, probe.TCPSocket.Port)
	if database == "" {
		return remedy{}
	}
	at := fmt.Sprintf("/spec/health/probes/%d/", i)
	return s.changeApp(fmt.Sprintf("replace tcpSocket by %s in spec.health.probes[%d]", database, i), "json", []any{
		map[string]any{"op": "test", "path": at + "name", "value": probe.Name},
		map[string]any{"op": "remove", "path": at + "tcpSocket"},
		map[string]any{"op": "add", "path": at + database, "value": v1alpha1.DatabaseProbe{Port: probe.TCPSocket.Port, TLS: probe.TCPSocket.TLS}},
	})
}
