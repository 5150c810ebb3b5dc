// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/probes"
)

// probeFindings returns advice on probes that show little or nothing about the application.
func (s *subject) probeFindings(p *corev1.Pod) []v1alpha1.Finding {
	out := poolerFindings(p, s.Facts[p.UID].Probes)
	own := s.App.Spec.Health.Probes
	for i, probe := range own {
		if proxy := probes.InterceptingProxy(p, probe); proxy != "" {
			out = append(out, s.useDatabaseProbe(p, i).finding(v1alpha1.ReasonProbeIntercepted,
				"probe %s is not used: container %s accepts every connection instead of the application; add send or expect",
				probe.Name, proxy))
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

// poolerFindings says that all probes of a pod go to PgBouncer, whose answers look like those of PostgreSQL.
func poolerFindings(p *corev1.Pod, all []v1alpha1.Probe) []v1alpha1.Finding {
	goesElsewhere := func(probe v1alpha1.Probe) bool {
		return probe.PostgreSQL == nil || !probes.IsPgBouncer(p.Spec, probe.TargetPort())
	}
	if len(all) == 0 || slices.ContainsFunc(all, goesElsewhere) {
		return nil
	}
	return []v1alpha1.Finding{finding(v1alpha1.ReasonProbeBlind, "",
		"the probe seems to go to PgBouncer, which also answers while its PostgreSQL is down: probe PostgreSQL's own port in spec.health.probes")}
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
