// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// These tests follow the manual with Debian's servers.
//go:build servers

package probe_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/agent/probe"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/hack/pages"
	"github.com/holdfast-dev/holdfast/test/lab/await"
)

const probesPage = "docs/workloads/probes.md"

// block returns a recipe of the manual. The pods of these tests are on the loopback network.
func block(t *testing.T, file, language, words string) string {
	t.Helper()
	page, err := os.ReadFile("../../" + file)
	if err != nil {
		t.Fatal(err)
	}
	recipe, err := pages.Block(string(page), language, words)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(recipe, "10.244.", "127.0.")
}

func shell(commands ...string) []string {
	return []string{"/bin/bash", "-ec", strings.Join(commands, "\n")}
}

// write returns a command that writes a file in the server's directory.
func write(name, text string) string { return "cat >DIR/" + name + " <<'END'\n" + text + "\nEND" }

// awaitTold probes until the answer is one of these, in the form of told.
func (s server) awaitTold(t *testing.T, q wire.Question, want ...string) {
	t.Helper()
	q.Address, q.Port = "127.0.0.1", s.port
	ctx, done := context.WithTimeout(t.Context(), 2*time.Minute)
	defer done()
	var last string
	if err := await.Every(ctx, 50*time.Millisecond, fmt.Sprint(want), func() (bool, error) {
		answer, err := probe.Ask(ctx, afar.DialContext, q)
		if ctx.Err() == nil {
			last = fmt.Sprintf("%s (%v)", told(answer), err)
		}
		return slices.Contains(want, told(answer)), nil
	}); err != nil {
		t.Fatalf("%v; last: %s", err, last)
	}
}

// logsProbes probes the server many times, kills it, and reports whether its log names their address as often.
func (s server) logsProbes(t *testing.T, q wire.Question, want string) bool {
	t.Helper()
	const probes = 20
	for range 2 * probes { // the last lines may be lost
		s.awaitTold(t, q, want)
	}
	s.signal(t, syscall.SIGKILL)
	return strings.Count(s.end(), "127.0.0.2") >= probes
}

// client sends text over a connection that lasts as long as the test.
func (s server) client(t *testing.T, text string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(int(s.port))))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if _, err := io.WriteString(conn, text); err != nil {
		t.Fatal(err)
	}
	return conn
}

const (
	passes    = "Answered: Answers"
	refused   = "Answered: RefusesOnlyUs "
	hangsUp   = "Failed: Closed"
	probeUser = "user holdfast-probe"
)

func TestStatesOfRedis(t *testing.T) {
	testStatesOfRedis(t, "exec -a redis-server /usr/bin/redis-check-rdb")
}

func testStatesOfRedis(t *testing.T, program string) {
	q := wire.Question{Database: wire.Redis}
	start := func(t *testing.T, settings string) server {
		const common = "bind 127.0.0.1\nport PORT\ndir DIR\nsave \"\"\nrequirepass x\nenable-debug-command yes\n"
		s := runServer(t, nil, shell(write("conf", common+settings), program+" DIR/conf"))
		probe.ForgetRefusal(fmt.Sprint("127.0.0.1:", s.port)) // an earlier server may have had the port
		return s
	}
	for want, c := range map[string]struct{ settings, commands string }{
		"Answers BUSY":          {"busy-reply-threshold 1", `EVAL "while true do end" 0`},
		"Recovering MASTERDOWN": {"replica-serve-stale-data no", fmt.Sprint("REPLICAOF 127.0.0.1 ", port(listen(t).Addr()))},
		"Recovering LOADING":    {"key-load-delay 2000\nloading-process-events-interval-bytes 1024", "DEBUG POPULATE 100000\r\nDEBUG RELOAD"},
	} {
		t.Run(want, func(t *testing.T) {
			s := start(t, block(t, probesPage, "text", probeUser)+c.settings)
			s.awaitTold(t, q, passes)
			s.client(t, "AUTH x\r\n"+c.commands+"\r\n")
			s.awaitTold(t, q, "Failed: "+want)
		})
	}
	t.Run("without the user", func(t *testing.T) { start(t, "").awaitTold(t, q, refused+"NOAUTH") })
	t.Run("the user may not ping", func(t *testing.T) { start(t, probeUser+" on nopass").awaitTold(t, q, refused+"NOPERM") })
	t.Run("full, with TLS", func(t *testing.T) {
		s := start(t, block(t, probesPage, "text", probeUser)+"port 0\ntls-port PORT\ntls-cert-file DIR/cert\ntls-key-file DIR/key\ntls-auth-clients no\nmaxclients 5")
		s.fillUntilItHangsUp(t, wire.Question{Database: wire.Redis, TLS: true})
	})
}

// fillUntilItHangsUp is for a server that allows five connections.
func (s server) fillUntilItHangsUp(t *testing.T, q wire.Question) {
	t.Helper()
	s.awaitTold(t, q, passes)
	q.Port = s.port
	for range 100 {
		s.client(t, "")
		if answer, err := askQuestion(t, q, time.Minute); told(answer) == hangsUp && strings.Contains(err.Error(), "no free connection") {
			return
		}
	}
	t.Error("no probe has named a full server")
}

func TestRecipeForMariaDB(t *testing.T) {
	s := runServer(t, shell("mariadb-install-db --no-defaults --datadir=DIR/data --skip-test-db", write("init.sql", block(t, probesPage, "sql", "CREATE USER"))),
		shell("exec /usr/sbin/mariadbd --no-defaults --datadir=DIR/data --socket=DIR/socket --port=PORT --bind-address=127.0.0.1 --init-file=DIR/init.sql"))
	if s.logsProbes(t, wire.Question{Database: wire.MySQL}, passes) {
		t.Error("MariaDB logs the probes")
	}
}

func TestRecipeForPostgreSQL(t *testing.T) {
	const bin = "/usr/lib/postgresql/*/bin/"
	s := runServer(t, shell("$(ls "+bin+"initdb | tail -1) -D DIR/data -U postgres --no-sync", write("data/pg_hba.conf", block(t, probesPage, "text", "host postgres"))),
		[]string{bin + "postgres", "-D", "DIR/data", "-k", "DIR", "-p", "PORT", "-F"})
	s.awaitTold(t, wire.Question{Database: wire.PostgreSQL}, passes)
	s.expectNoComplaint(t)
}

// TestPgBouncer has no PostgreSQL behind the pooler, which the probe cannot see.
func TestPgBouncer(t *testing.T) {
	const common = "[databases]\npostgres = host=DIR\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = PORT\nunix_socket_dir = DIR\n" +
		"auth_type = scram-sha-256\nauth_file = DIR/users\n"
	const certificates = "client_tls_cert_file = DIR/cert\nclient_tls_key_file = DIR/key\nclient_tls_ca_file = DIR/cert\n"
	for name, c := range map[string]struct {
		settings, want string
		logs           bool
	}{
		"by default":               {"", passes, true},
		"with the recipe":          {block(t, probesPage, "ini", "log_connections"), passes, false},
		"it demands a certificate": {certificates + "client_tls_sslmode = verify-full", refused + "TLS", false}, // its complaint names no address
	} {
		t.Run(name, func(t *testing.T) {
			s := runServer(t, shell(write("ini", common+c.settings), write("users", `"postgres" "x"`)), []string{"/usr/sbin/pgbouncer", "DIR/ini"})
			if logs := s.logsProbes(t, wire.Question{Database: wire.PostgreSQL}, c.want); logs != c.logs {
				t.Errorf("it logs the probes: %t, want %t", logs, c.logs)
			}
		})
	}
}
