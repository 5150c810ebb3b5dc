// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/agent/probe"
	"github.com/holdfast-dev/holdfast/agent/wire"
)

// TestServersThatHangUp plays what real servers do to a client without a certificate, and when they are full.
func TestServersThatHangUp(t *testing.T) {
	own := certificate()
	hangUp := func(wants tls.ClientAuthType, says string) func(net.Conn) {
		return func(conn net.Conn) {
			secure := tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{own}, ClientAuth: wants, MinVersion: tls.VersionTLS13})
			_, _ = secure.Read(make([]byte, 1024))
			_, _ = io.WriteString(secure, says)
			_ = conn.Close()
		}
	}
	mongo := wire.Question{Database: wire.MongoDB, TLS: true}
	for name, c := range map[string]struct {
		question wire.Question
		server   func(net.Conn)
		want     string
	}{
		"after asking for a certificate": {mongo, hangUp(tls.RequestClientCert, ""), "Answered: RefusesOnlyUs TLS"},
		"in the middle of its answer":    {mongo, hangUp(tls.RequestClientCert, "x"), "Failed: Closed"},
		"without asking for one":         {mongo, hangUp(tls.NoClientCert, ""), "Failed: Closed"},
		"before the handshake":           {mongo, func(conn net.Conn) { _ = conn.Close() }, "Failed: Closed"},
		"with an alert, as PgBouncer": {wire.Question{Database: wire.PostgreSQL}, func(conn net.Conn) {
			_, _ = io.ReadFull(conn, make([]byte, 8))
			_, _ = io.WriteString(conn, "S")
			hangUp(tls.RequireAnyClientCert, "")(conn)
		}, "Answered: RefusesOnlyUs TLS"},
	} {
		c.question.Port = serve(t, c.server)
		answer, err := askQuestion(t, c.question, time.Minute)
		if told(answer) != c.want || err != nil && !strings.Contains(err.Error(), "no free connection") {
			t.Errorf("%s: %s (%v), want %s", name, told(answer), err, c.want)
		}
	}
}

func told(answer wire.Answer) string { return string(answer.Outcome) + ": " + answer.Summary() }

// TestRedisLogin probes a server that loads its data, once a minute.
func TestRedisLogin(t *testing.T) {
	const probes, blind = 9, "Answered: RefusesOnlyUs NOAUTH"
	for name, c := range map[string]struct {
		answer, want string
		logins       int
	}{
		"accepted":    {"+OK\r\n", "Failed: Recovering LOADING", probes},
		"refused":     {"-WRONGPASS invalid username-password pair\r\n", blind, 2},
		"unsupported": {"-ERR wrong number of arguments\r\n", blind, 2},
		"unanswered":  {"", blind, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			probe.ForgetRefusal("pipe")
			logins := 0
			dial := func(context.Context, string, string) (net.Conn, error) {
				ours, theirs := net.Pipe()
				go func() {
					commands := bufio.NewScanner(theirs)
					for _, answer := range []string{"-NOAUTH Authentication required.\r\n", c.answer, "-LOADING wait\r\n"} {
						if commands.Scan() && strings.HasPrefix(commands.Text(), "AUTH holdfast-probe ") {
							logins++
						}
						_, _ = io.WriteString(theirs, answer)
					}
				}()
				return ours, nil
			}
			for range probes {
				ctx, done := context.WithTimeout(t.Context(), time.Minute)
				if answer, err := probe.Ask(ctx, dial, wire.Question{Address: "192.0.2.1", Port: 1, Database: wire.Redis}); told(answer) != c.want {
					t.Errorf("%s: %s (%v), want %s", name, told(answer), err, c.want)
				}
				<-ctx.Done()
				done()
			}
			if synctest.Wait(); logins != c.logins {
				t.Errorf("%s: %d logins, want %d", name, logins, c.logins)
			}
		})
	}
}
