// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe_test

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
)

// certificate returns a certificate that nobody trusts.
func certificate() tls.Certificate {
	s := httptest.NewTLSServer(http.NotFoundHandler())
	defer s.Close()
	return s.TLS.Certificates[0]
}

// writeCertificate writes a certificate and its key to the files cert and key.
func writeCertificate(t *testing.T, dir string) {
	t.Helper()
	c := certificate()
	key, err := x509.MarshalPKCS8PrivateKey(c.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	for name, block := range map[string]*pem.Block{"cert": {Type: "CERTIFICATE", Bytes: c.Certificate[0]}, "key": {Type: "PRIVATE KEY", Bytes: key}} {
		if err := os.WriteFile(filepath.Join(dir, name), pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// TestRealDatabasesWithTLS has servers that refuse clients without TLS.
func TestRealDatabasesWithTLS(t *testing.T) {
	const (
		maria = "/usr/bin/mariadb-install-db --no-defaults --datadir=DIR/data --skip-test-db && echo \"CREATE USER 'holdfast-probe'@'%' REQUIRE SSL;\" >DIR/init.sql"
		redis = "exec -a redis-server /usr/bin/redis-check-rdb --port 0 --tls-port PORT --tls-cert-file DIR/cert --tls-key-file DIR/key --tls-ca-cert-file DIR/cert --dir DIR --save '' --tls-auth-clients "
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

// TestPlayedServersWithTLS has each protocol that begins with TLS, and sends text over it.
func TestPlayedServersWithTLS(t *testing.T) {
	c := certificate()
	secure := func(handle func(net.Conn)) int32 {
		return serve(t, func(conn net.Conn) { handle(tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{c}})) }) //nolint:gosec // a test
	}
	for name, q := range map[string]wire.Question{
		"MongoDB": {Database: wire.MongoDB, Port: secure(playMongoDB(bsonBool("secondary", true)))},
		"Kafka":   {Database: wire.Kafka, Port: secure(playKafka(0))},
		"text":    {Send: "PING", Expect: "PING", Port: secure(func(conn net.Conn) { _, _ = io.Copy(conn, conn) })},
	} {
		if answer, err := askQuestion(t, q, 200*time.Millisecond); answer.Outcome != wire.Failed {
			t.Errorf("%s without TLS: %+v (%v)", name, answer, err)
		}
		q.TLS = true
		if answer, err := askQuestion(t, q, 20*time.Second); answer.Summary() != "Answers" {
			t.Errorf("%s: %+v (%v)", name, answer, err)
		}
	}
}

func TestExpiredCertificateIsNamed(t *testing.T) {
	c := certificate()
	old := *c.Leaf
	old.NotAfter = time.Now().Add(-time.Hour)
	expired, err := x509.CreateCertificate(rand.Reader, &old, &old, old.PublicKey, c.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{expired}, PrivateKey: c.PrivateKey}}, MinVersion: tls.VersionTLS12}
	server.StartTLS()
	defer server.Close()
	for name, q := range map[string]wire.Question{"HTTPS": {HTTP: new("/")}, "TLS": {}} {
		q.TLS, q.Port = true, int32(server.Listener.Addr().(*net.TCPAddr).Port)
		if answer, err := askQuestion(t, q, 20*time.Second); err != nil || answer.Summary() != "Answers CertificateExpired" {
			t.Errorf("%s: %+v (%v)", name, answer, err)
		}
	}
}
