// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe_test

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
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
		if answer, err := askQuestion(t, q, 200*time.Millisecond); answer.Outcome == wire.Answered {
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
