// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/probes"
)

// probeFindings returns advice on probes that show little or nothing about the application.
func (s *subject) probeFindings(p *corev1.Pod) []v1alpha1.Finding {
	var out []v1alpha1.Finding
	own := s.App.Spec.Health.Probes
	for i, probe := range own {
		if proxy := probes.InterceptingProxy(p, probe); proxy != "" {
			out = append(out, s.useDatabaseProbe(p, i).finding(v1alpha1.ReasonProbeIntercepted,
				"probe %s is not used: container %s accepts every connection instead of the application; add send or expect, or %s",
				probe.Name, proxy, probes.WayAround(proxy)))
		} else if probe.TCPSocket != nil && probes.DatabaseAt(p.Spec, probe.TCPSocket.Port) == "mysql" {
			out = append(out, s.useDatabaseProbe(p, i).finding(v1alpha1.ReasonProbeOnlyConnects,
				"probe %s hangs up on MySQL, which then blocks the address, or keeps the connections until it is full: use a probe of the type mysql",
				probe.Name))
		} else if probes.OnlyConnect(own) {
			out = append(out, s.useDatabaseProbe(p, i).finding(v1alpha1.ReasonProbeOnlyConnects,
				"probe %s only opens a connection, which the kernel of a hung node still accepts: "+
					"add send or expect, or use another type of probe, to see whether the application answers", probe.Name))
		}
	}
	return out
}

// mysqlRefuses is one message for refusals and their delay, which take turns.
const mysqlRefuses = `MySQL refuses the probe's login, and counts, logs or delays that each time: ` +
	`run "CREATE USER 'holdfast-probe'@'POD_NETWORK'". The user needs no password and no rights`

// refusals has the messages for servers that log or count each refusal of a probe, by their codes.
var refusals = map[string]string{
	"28000": `PostgreSQL refuses the probe's login, and logs that each time: ` +
		`add "host postgres postgres POD_NETWORK scram-sha-256" to pg_hba.conf, and reload. The probe sends no password`,
	"08P01": `PgBouncer refuses the probe's login, and logs that each time: ` +
		`give it the database postgres, and let it ask the user postgres for a password. The probe sends none`,
	"1045":                mysqlRefuses,
	"1130":                mysqlRefuses,
	"1698":                mysqlRefuses,
	wire.CodeLoginDelayed: mysqlRefuses,
	"1129":                `MySQL has blocked the manager's address, because too many of its clients hung up: run "mysqladmin flush-hosts"`,
	"3159": "MySQL refuses the probe because it has no TLS, and counts that each time: " +
		"give it a mysql probe with tls: true in spec.health.probes",
	"TLS": "the server refuses the probe's TLS, as for want of a client certificate, and logs that each time: " +
		"name a port that needs none in spec.health.probes, such as that of its metrics",
}

// refusalFindings names a server on which the probes leave traces.
func refusalFindings(answer wire.ServerAnswer) []v1alpha1.Finding {
	message, known := refusals[answer.Code]
	if !known || answer.State != wire.ServerRefusesOnlyUs {
		return nil
	}
	return []v1alpha1.Finding{finding(v1alpha1.ReasonProbeLogged, "", "%s", message)}
}

// proxyFindings says that the answer to the probes cannot be told from that of a mesh's proxy.
func proxyFindings(answer wire.ServerAnswer) []v1alpha1.Finding {
	if answer.Code != wire.CodeProxy {
		return nil
	}
	return []v1alpha1.Finding{finding(v1alpha1.ReasonProbeIntercepted, "",
		"the proxy of the service mesh can pass the probe without the application, so a held pod keeps its traffic even if the application hangs: "+
			"name a probe in spec.health.probes that gets a reply in the application's protocol, at a port that accepts clients from outside the mesh")}
}

// useDatabaseProbe returns a change that makes the database's own probe of a TCP probe, or none if the port is not that of
// a database.
func (s *subject) useDatabaseProbe(p *corev1.Pod, i int) remedy {
	probe := s.App.Spec.Health.Probes[i]
	database := probes.DatabaseAt(p.Spec, probe.TCPSocket.Port)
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
