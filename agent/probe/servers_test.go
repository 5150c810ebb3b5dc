// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// These tests start Debian's PostgreSQL, MariaDB and Redis, and the lab's etcd.
//go:build servers

package probe_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/agent/probe"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/hack/pinned"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/components"
	"github.com/holdfast-dev/holdfast/test/lab/pki"
	"github.com/holdfast-dev/holdfast/test/lab/ports"
)

// nobody runs the servers that refuse to run as root. They are those with something to prepare.
const nobody = 65534

// server is a real database in a process group of its own.
type server struct {
	port    int32
	dir     string
	process *os.Process
	// end waits for the end of the process, and returns its log.
	end func() string
}

// runServer prepares a directory and starts the program in it, which gets DIR and PORT in its arguments. The directory
// has a certificate and its key, cert and key.
func runServer(t *testing.T, prepare, program []string) server {
	t.Helper()
	dir, err := os.MkdirTemp("", "holdfast-db-") // t.TempDir is not open to others
	if err != nil {
		t.Fatal(err)
	}
	writeCertificate(t, dir)
	port := port(ports.Reserve(t))
	command := func(args []string) *exec.Cmd {
		for i := range args {
			args[i] = strings.NewReplacer("DIR", dir, "PORT", strconv.Itoa(int(port))).Replace(args[i])
		}
		if found, _ := filepath.Glob(args[0]); len(found) > 0 {
			args[0] = found[len(found)-1]
		}
		c := exec.Command(args[0], args[1:]...) //nolint:gosec // Debian's programs
		c.Dir, c.SysProcAttr = dir, &syscall.SysProcAttr{Setpgid: true}
		if os.Geteuid() == 0 && prepare != nil {
			c.SysProcAttr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
			if err := errors.Join(os.Chown(dir, nobody, nobody), os.Chown(dir+"/cert", nobody, nobody), os.Chown(dir+"/key", nobody, nobody)); err != nil {
				t.Fatal(err)
			}
		}
		return c
	}
	if prepare != nil {
		if out, err := command(prepare).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v: %s", prepare, err, out)
		}
	}
	c := command(program)
	var log strings.Builder
	c.Stdout = io.MultiWriter(t.Output(), &log)
	c.Stderr = c.Stdout
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	end := sync.OnceValue(func() string {
		_ = c.Wait() // it was killed
		return log.String()
	})
	t.Cleanup(func() {
		_ = syscall.Kill(-c.Process.Pid, syscall.SIGKILL) // it may have ended
		end()
		_ = os.RemoveAll(dir)
	})
	return server{port, dir, c.Process, end}
}

func (s server) signal(t *testing.T, which syscall.Signal) {
	t.Helper()
	if err := syscall.Kill(-s.process.Pid, which); err != nil {
		t.Fatal(err)
	}
}

// stop returns when all threads of the server's first process have stopped. It still runs for a moment after the signal.
func (s server) stop(t *testing.T) {
	t.Helper()
	s.signal(t, syscall.SIGSTOP)
	var status syscall.WaitStatus
	for {
		_, err := syscall.Wait4(s.process.Pid, &status, syscall.WUNTRACED, nil)
		if errors.Is(err, syscall.EINTR) {
			continue
		}
		if err != nil || !status.Stopped() {
			t.Fatalf("the server did not stop: %v, status %#x", err, status)
		}
		return
	}
}

// complaints matches what the servers log about clients.
var complaints = regexp.MustCompile(`.*(FATAL|could not receive|Access denied|Aborted connection|rejected connection|Error accepting).*`)

// expectNoComplaint ends the server and reads its log. PostgreSQL logs clients that come before it is ready.
func (s server) expectNoComplaint(t *testing.T) {
	t.Helper()
	if err := s.process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if found := complaints.FindString(strings.ReplaceAll(s.end(), "FATAL:  the database system is starting up", "")); found != "" {
		t.Errorf("the server logs its probes: %s", found)
	}
}

// awaitAnswer waits until a server that was just started answers.
func awaitAnswer(t *testing.T, ask func() (wire.Answer, error)) {
	t.Helper()
	ctx, done := context.WithTimeout(t.Context(), time.Minute)
	defer done()
	var last error
	if err := await.Every(ctx, 50*time.Millisecond, "the server to answer", func() (bool, error) {
		answer, err := ask()
		last = err
		return answer.Outcome == wire.Answered, nil
	}); err != nil {
		t.Fatalf("%v; last: %v", err, last)
	}
}

// etcd returns the program that the API servers of other tests use.
func etcd(t *testing.T) string {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	specs, err := pinned.Select(components.Specs(), []string{"etcd"})
	if err != nil {
		t.Fatal(err)
	}
	paths, err := pinned.Ensure(t.Context(), root, specs, t.Output())
	if err != nil {
		t.Fatal(err)
	}
	return paths["etcd"]
}

// redis starts a Redis. Package redis-tools has the server under another name. Package redis-server would also start one
// for the machine.
const redis = "exec -a redis-server /usr/bin/redis-check-rdb --bind 127.0.0.1 --port PORT --dir DIR --save ''"

// TestRealDatabases has each server started, hung and continued. A hung server's kernel goes on accepting connections.
func TestRealDatabases(t *testing.T) {
	const postgres, maria = "/usr/lib/postgresql/*/bin/", "/usr/sbin/mariadbd"
	for name, c := range map[string]struct {
		database         wire.Database
		state            wire.ServerState
		prepare, program []string
	}{
		"PostgreSQL with passwords": {wire.PostgreSQL, wire.ServerAnswers, []string{postgres + "initdb", "-D", "DIR/data", "-U", "postgres", "--auth", "scram-sha-256", "--pwfile", "/etc/hostname", "--no-sync"},
			[]string{postgres + "postgres", "-D", "DIR/data", "-k", "DIR", "-p", "PORT", "-F"}},
		"PostgreSQL without": {wire.PostgreSQL, wire.ServerAnswers, []string{postgres + "initdb", "-D", "DIR/data", "-U", "postgres", "--auth", "trust", "--no-sync"},
			[]string{postgres + "postgres", "-D", "DIR/data", "-k", "DIR", "-p", "PORT", "-F"}},
		"MariaDB": {wire.MySQL, wire.ServerRefusesOnlyUs, []string{"/usr/bin/mariadb-install-db", "--no-defaults", "--datadir=DIR/data", "--skip-test-db"},
			[]string{maria, "--no-defaults", "--datadir=DIR/data", "--socket=DIR/socket", "--port=PORT", "--bind-address=127.0.0.1"}},
		"Redis":                 {wire.Redis, wire.ServerAnswers, nil, []string{"/bin/bash", "-c", redis}},
		"Redis with a password": {wire.Redis, wire.ServerRefusesOnlyUs, nil, []string{"/bin/bash", "-c", redis + " --requirepass x"}},
		"etcd": {wire.Etcd, wire.ServerAnswers, nil, []string{etcd(t), "--data-dir=DIR/data", "--listen-peer-urls=http://127.0.0.1:0",
			"--listen-client-urls=http://127.0.0.1:PORT", "--advertise-client-urls=http://127.0.0.1:PORT"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := runServer(t, c.prepare, c.program)
			awaitAnswer(t, func() (wire.Answer, error) { return ask(t, c.database, s.port, 10*time.Second) })
			s.stop(t)
			if answer, err := ask(t, c.database, s.port, 2*time.Second); answer.Outcome != wire.Failed || answer.State != wire.ServerSilent || !errors.Is(err, probe.ErrNoReply) {
				t.Errorf("all its processes are stopped: %+v (%v), want %s and %v", answer, err, wire.Failed, probe.ErrNoReply)
			}
			s.signal(t, syscall.SIGCONT)
			if answer, err := ask(t, c.database, s.port, 20*time.Second); answer.Outcome != wire.Answered || answer.State != c.state {
				t.Errorf("it runs again: %+v (%v), want %s", answer, err, c.state)
			}
			for _, other := range allDatabases {
				if other == c.database {
					continue
				}
				limit := 2 * time.Second
				if c.database == wire.MySQL { // it speaks first, so no probe waits for its limit
					limit = 20 * time.Second
				}
				answer, err := ask(t, other, s.port, limit)
				if answer.Outcome == wire.Answered {
					t.Errorf("it was taken for %s (%v)", other, err)
				}
				if c.database == wire.MySQL && err.Error() != "this is a MySQL greeting: set mysql" {
					t.Errorf("a probe of %s says %v", other, err)
				}
			}
		})
	}
}

func TestPostgreSQLDoesNotLogProbes(t *testing.T) {
	for _, login := range []string{"scram-sha-256", "trust"} {
		s := runServer(t, []string{"/usr/lib/postgresql/*/bin/initdb", "-D", "DIR/data", "-U", "postgres", "--auth", login, "--pwfile", "/etc/hostname", "--no-sync"},
			[]string{"/usr/lib/postgresql/*/bin/postgres", "-D", "DIR/data", "-k", "DIR", "-p", "PORT", "-F"})
		awaitAnswer(t, func() (wire.Answer, error) { return ask(t, wire.PostgreSQL, s.port, 10*time.Second) })
		s.expectNoComplaint(t)
	}
}

// runStrictMariaDB starts a server that refuses an address for good after three clients that hung up early.
func runStrictMariaDB(t *testing.T) server {
	return runServer(t, []string{"/bin/sh", "-c", "/usr/bin/mariadb-install-db --no-defaults --datadir=DIR/data --skip-test-db && echo \"CREATE USER app@'%' IDENTIFIED BY 'x';\" >DIR/init.sql"},
		[]string{"/usr/sbin/mariadbd", "--no-defaults", "--datadir=DIR/data", "--socket=DIR/socket", "--port=PORT", "--bind-address=127.0.0.1", "--init-file=DIR/init.sql", "--max-connect-errors=3"})
}

// afar connects from an address without a name. MariaDB counts those, and never 127.0.0.1.
var afar = net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}

func askFromAfar(t *testing.T, s server, limit time.Duration) (wire.Answer, error) {
	ctx, done := context.WithTimeout(t.Context(), limit)
	defer done()
	return probe.Ask(ctx, afar.DialContext, wire.Question{Address: "127.0.0.1", Port: s.port, Database: wire.MySQL})
}

func TestMariaDBDoesNotLockTheProbeOut(t *testing.T) {
	s := runStrictMariaDB(t)
	greeting := func() byte {
		conn, err := afar.DialContext(t.Context(), "tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(int(s.port))))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		head := make([]byte, 5)
		if _, err := io.ReadFull(conn, head); err != nil {
			t.Fatal(err)
		}
		return head[4]
	}
	askMariaDB := func() (wire.Answer, error) { return askFromAfar(t, s, 10*time.Second) }
	awaitAnswer(t, askMariaDB)
	const probes = 20
	for n := range probes {
		if answer, err := askMariaDB(); answer.Outcome != wire.Answered {
			t.Fatalf("after %d answers: %+v (%v)", n+1, answer, err)
		}
	}
	if first := greeting(); first != 10 {
		t.Errorf("after %d probes the greeting begins with %x: the server has locked the address out", probes, first)
	}
	for range 5 {
		greeting() // and hang up
	}
	// The server counts a client that hung up only when the thread of that connection has noticed it.
	ctx, done := context.WithTimeout(t.Context(), time.Minute)
	defer done()
	if err := await.Until(ctx, "clients that hang up to be locked out", func() (bool, error) { return greeting() == 0xFF, nil }); err != nil {
		t.Errorf("this server locks nobody out, and the test shows nothing: %v", err)
	}
}

// TestMariaDBDoesNotLockTheProbeOutAfterAHang has more probes run out of time than the server allows clients to hang up.
func TestMariaDBDoesNotLockTheProbeOutAfterAHang(t *testing.T) {
	s := runStrictMariaDB(t)
	awaitAnswer(t, func() (wire.Answer, error) { return askFromAfar(t, s, 10*time.Second) })
	s.stop(t)
	for range 10 {
		if answer, err := askFromAfar(t, s, 50*time.Millisecond); answer.State != wire.ServerSilent {
			t.Fatalf("it is stopped: %+v (%v)", answer, err)
		}
	}
	s.signal(t, syscall.SIGCONT)
	for range 20 {
		if answer, err := askFromAfar(t, s, 20*time.Second); answer.Summary() != "RefusesOnlyUs 1045" {
			t.Fatalf("it runs again: %+v (%v), want a refusal of the user, not of the address", answer, err)
		}
	}
}

// TestEtcdAlarms raises the alarms of a real etcd.
func TestEtcdAlarms(t *testing.T) {
	s := runServer(t, nil, []string{etcd(t), "--data-dir=DIR/data", "--listen-peer-urls=http://127.0.0.1:0", "--listen-client-urls=http://127.0.0.1:PORT", "--advertise-client-urls=http://127.0.0.1:PORT"})
	askEtcd := func() (wire.Answer, error) { return ask(t, wire.Etcd, s.port, 10*time.Second) }
	awaitAnswer(t, func() (wire.Answer, error) {
		answer, err := askEtcd()
		if answer.Code == "NoLeader" {
			answer.Outcome = wire.Failed
		}
		return answer, err
	})
	for _, c := range []struct {
		alarm, state string
		want         wire.Outcome
	}{{"NOSPACE", "Full NOSPACE", wire.Answered}, {"CORRUPT", "Answers CORRUPT", wire.Failed}} {
		url := "http://127.0.0.1:" + strconv.Itoa(int(s.port)) + "/v3/maintenance/alarm"
		reply, err := http.Post(url, "application/json", strings.NewReader(`{"action":"ACTIVATE","alarm":"`+c.alarm+`"}`)) //nolint:gosec // on loopback
		if err != nil {
			t.Fatal(err)
		}
		_ = reply.Body.Close()
		if answer, err := askEtcd(); answer.Outcome != c.want || answer.Summary() != c.state {
			t.Errorf("with the alarm %s: %+v (%v), want %s: %s", c.alarm, answer, err, c.want, c.state)
		}
	}
}

// writeCertificate writes a self-signed certificate and its key to the files cert and key.
func writeCertificate(t *testing.T, dir string) {
	t.Helper()
	authority, err := pki.New(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.Rename(authority.CA().Cert, dir+"/cert"), os.Rename(authority.CA().Key, dir+"/key")); err != nil {
		t.Fatal(err)
	}
}

// TestRealDatabasesWithTLS has servers that refuse clients without TLS.
func TestRealDatabasesWithTLS(t *testing.T) {
	const (
		maria = "/usr/bin/mariadb-install-db --no-defaults --datadir=DIR/data --skip-test-db && echo \"CREATE USER 'holdfast-probe'@'%' REQUIRE SSL;\" >DIR/init.sql"
		redis = "exec -a redis-server /usr/bin/redis-check-rdb --bind 127.0.0.1 --port 0 --tls-port PORT --tls-cert-file DIR/cert --tls-key-file DIR/key --tls-ca-cert-file DIR/cert --dir DIR --save '' --tls-auth-clients "
	)
	etcdWith := []string{etcd(t), "--data-dir=DIR/data", "--listen-peer-urls=http://127.0.0.1:0", "--listen-client-urls=https://127.0.0.1:PORT",
		"--advertise-client-urls=https://127.0.0.1:PORT", "--cert-file=DIR/cert", "--key-file=DIR/key"}
	for name, c := range map[string]struct {
		database         wire.Database
		state            wire.ServerState
		prepare, program []string
	}{
		"PostgreSQL": {wire.PostgreSQL, wire.ServerAnswers, []string{"/usr/lib/postgresql/*/bin/initdb", "-D", "DIR/data", "-U", "postgres", "--auth", "scram-sha-256", "--pwfile", "/etc/hostname", "--no-sync"},
			[]string{"/usr/lib/postgresql/*/bin/postgres", "-D", "DIR/data", "-k", "DIR", "-p", "PORT", "-F", "-c", "ssl=on", "-c", "ssl_cert_file=DIR/cert", "-c", "ssl_key_file=DIR/key"}},
		"MariaDB, which lets in the probe's user": {wire.MySQL, wire.ServerAnswers, []string{"/bin/sh", "-c", maria},
			[]string{"/usr/sbin/mariadbd", "--no-defaults", "--datadir=DIR/data", "--socket=DIR/socket", "--port=PORT", "--bind-address=127.0.0.1", "--init-file=DIR/init.sql", "--ssl-cert=DIR/cert", "--ssl-key=DIR/key"}},
		"Redis":                                  {wire.Redis, wire.ServerAnswers, nil, []string{"/bin/bash", "-c", redis + "no"}},
		"Redis, which wants a certificate of us": {wire.Redis, wire.ServerRefusesOnlyUs, nil, []string{"/bin/bash", "-c", redis + "yes"}},
		"etcd":                                   {wire.Etcd, wire.ServerAnswers, nil, etcdWith},
		"etcd, which wants a certificate of us":  {wire.Etcd, wire.ServerRefusesOnlyUs, nil, append(etcdWith, "--client-cert-auth", "--trusted-ca-file=DIR/cert")},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := runServer(t, c.prepare, c.program)
			secure := wire.Question{Port: s.port, Database: c.database, TLS: true}
			awaitAnswer(t, func() (wire.Answer, error) { return askQuestion(t, secure, 10*time.Second) })
			if answer, err := askQuestion(t, secure, 20*time.Second); answer.State != c.state {
				t.Errorf("%+v (%v), want %s", answer, err, c.state)
			}
			if c.state == wire.ServerAnswers {
				s.expectNoComplaint(t)
			}
		})
	}
}
