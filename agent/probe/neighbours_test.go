// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// These tests follow the manual with servers that Debian lacks. make test-neighbours installs them.
//go:build servers && extended

package probe_test

import (
	"flag"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
)

var databasesDir = flag.String("databases", "", "the directory with the folders mysql, mongodb and valkey")

func TestRealValkey(t *testing.T) {
	testStatesOfRedis(t, "exec "+*databasesDir+"/valkey/bin/valkey-server")
}

func TestRealMySQL(t *testing.T) {
	bin := *databasesDir + "/mysql/bin/"
	mysqld := bin + "mysqld --no-defaults --user=$(id -un) --datadir=DIR/data "
	s := runServer(t, nil, shell(mysqld+"--initialize-insecure",
		"exec "+mysqld+"--socket=DIR/socket --port=PORT --bind-address=127.0.0.1 --mysqlx=0 --log-error-verbosity=3"))
	run := func(statements, wantError string) {
		t.Helper()
		out, err := exec.CommandContext(t.Context(), bin+"mysql", "--no-defaults", "-uroot", "-S", s.dir+"/socket", "-e", statements).CombinedOutput() //nolint:gosec // a test
		if (err != nil) != (wantError != "") || !strings.Contains(string(out), wantError) {
			t.Fatalf("%s: %v: %s", statements, err, out)
		}
	}
	const validation = " COMPONENT 'file://component_validate_password';"
	q := wire.Question{Database: wire.MySQL}
	s.awaitTold(t, q, refused+"1130")
	run("CREATE USER app IDENTIFIED BY 'x'; INSTALL"+validation, "")
	run(block(t, probesPage, "sql", "CREATE USER"), "1819")
	s.awaitTold(t, q, refused+"1045", refused+"1524")
	run("UNINSTALL"+validation+block(t, probesPage, "sql", "CREATE USER")+"SET GLOBAL offline_mode = ON", "")
	s.awaitTold(t, q, refused+"3032")
	run("SET GLOBAL offline_mode = OFF", "")
	s.awaitTold(t, wire.Question{Database: wire.MySQL, TLS: true}, passes)
	if s.logsProbes(t, q, passes) {
		t.Error("MySQL logs the probes")
	}
}

func TestRealMongoDB(t *testing.T) {
	start := func(t *testing.T, settings, flags string) server {
		return runServer(t, nil, shell("cat cert key >both", write("conf", settings+"storage: {dbPath: DIR}"),
			"exec "+*databasesDir+"/mongodb/bin/mongod -f DIR/conf --bind_ip 127.0.0.1 --port PORT --nounixsocket "+flags))
	}
	const requireTLS = "--tlsMode requireTLS --tlsCertificateKeyFile DIR/both --tlsCAFile DIR/cert"
	q, secure := wire.Question{Database: wire.MongoDB}, wire.Question{Database: wire.MongoDB, TLS: true}
	t.Run("the recipe quiets it", func(t *testing.T) {
		before := start(t, "", "").logsProbes(t, q, passes)
		after := start(t, block(t, probesPage, "yaml", "systemLog"), "").logsProbes(t, q, passes)
		if !before || after {
			t.Errorf("it logs the probes without the recipe: %t, and with it: %t", before, after)
		}
	})
	t.Run("it demands a certificate", func(t *testing.T) {
		s := start(t, "", requireTLS)
		s.awaitTold(t, secure, refused+"TLS")
		s.stop(t)
		if answer, err := askQuestion(t, wire.Question{Port: s.port, Database: wire.MongoDB, TLS: true}, time.Second); answer.State != wire.ServerSilent {
			t.Errorf("it is stopped: %s (%v)", told(answer), err)
		}
	})
	t.Run("it only asks for one", func(t *testing.T) {
		start(t, "", requireTLS+" --tlsAllowConnectionsWithoutCertificates").awaitTold(t, secure, passes)
	})
	t.Run("it is full", func(t *testing.T) { start(t, "", "--maxConns 5").fillUntilItHangsUp(t, q) })
}
