// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"regexp"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// mysqlRefuses is one finding for all refusals and their delay, which take turns.
var mysqlRefuses = logged(`MySQL refuses the probe's login, and counts, logs or delays that each time: ` +
	`run "CREATE USER 'holdfast-probe'@'POD_NETWORK'", with a netmask as in 10.244.0.0/255.255.0.0, or for IPv6 a pattern as in fd00:10:%. ` +
	`The user needs no password and no rights`)

var redisRefuses = blind(`Redis or Valkey refuses the probe, which therefore also passes while the server loads its data or serves nobody: ` +
	`add "user holdfast-probe on nopass +ping" to its configuration or its ACL file, if only trusted clients reach the port: ` +
	`anybody can log in as that user, and fill the server's memory`)

// refusals has the findings for servers that refuse a probe, by their codes.
var refusals = map[string]v1alpha1.Finding{
	"28000": logged(`PostgreSQL refuses the probe's login, and logs that each time: ` +
		`add "host postgres postgres POD_NETWORK scram-sha-256" to pg_hba.conf for each address family, and reload. The probe sends no password`),
	"08P01": logged("PgBouncer refuses the probe's login, and logs that each time: probe PostgreSQL's own port in spec.health.probes"),
	"1129":  logged(`MySQL has blocked the manager's address, because too many of its clients hung up: run "mysqladmin flush-hosts"`),
	"3032":  blind(`MySQL serves only administrators, and passes the probe because that is deliberate: to end it, run "SET GLOBAL offline_mode = OFF"`),
	"3159": logged("MySQL refuses the probe because it has no TLS, and counts that each time: " +
		"give it a mysql probe with tls: true in spec.health.probes"),
	wire.CodeLoginDelayed: mysqlRefuses,
	"NOAUTH":              redisRefuses,
	"NOPERM":              redisRefuses,
	"DENIED":              blind("Redis or Valkey is in protected mode, and refuses the probe like every client outside its pod: give it a password"),
	wire.CodeTLS: logged("the server refuses the probe's TLS, as for want of a client certificate, and logs that each time. The probe detects only a hang: " +
		"if the server has a port that needs no certificate, such as that of its metrics, name it in spec.health.probes"),
}

// mysqlError matches the codes of MySQL. Those of PostgreSQL have five characters.
var mysqlError = regexp.MustCompile(`^\d{4}$`)

// refusalFindings names a server on which the probes leave traces, or whose state they cannot see.
func refusalFindings(answer wire.ServerAnswer) []v1alpha1.Finding {
	found, known := refusals[answer.Code]
	switch {
	case answer.State != wire.ServerRefusesOnlyUs:
		return nil
	case known:
		return []v1alpha1.Finding{found}
	case mysqlError.MatchString(answer.Code):
		return []v1alpha1.Finding{mysqlRefuses}
	default:
		return nil
	}
}

func logged(message string) v1alpha1.Finding {
	return v1alpha1.Finding{Reason: v1alpha1.ReasonProbeLogged, Message: message}
}

func blind(message string) v1alpha1.Finding {
	return v1alpha1.Finding{Reason: v1alpha1.ReasonProbeBlind, Message: message}
}
