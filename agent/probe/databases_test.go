// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe_test

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/agent/probe"
	"github.com/holdfast-dev/holdfast/agent/wire"
)

func ask(t *testing.T, d wire.Database, port int32, limit time.Duration) (wire.Answer, error) {
	return askQuestion(t, wire.Question{Port: port, Database: d}, limit)
}

func askQuestion(t *testing.T, q wire.Question, limit time.Duration) (wire.Answer, error) {
	ctx, done := context.WithTimeout(t.Context(), limit)
	defer done()
	q.Address = "127.0.0.1"
	return probe.Ask(ctx, new(net.Dialer).DialContext, q)
}

// allDatabases are those with a probe.
var allDatabases = []wire.Database{wire.PostgreSQL, wire.MySQL, wire.Redis, wire.MongoDB, wire.Kafka, wire.Etcd}

// TestAnswersOfDatabases has the answers that real servers give too rarely.
func TestAnswersOfDatabases(t *testing.T) {
	postgres := func(code, words string) string {
		body := "SFATAL\x00C" + code + "\x00M" + words + "\x00\x00"
		return "NE\x00\x00\x00" + string(rune(len(body)+4)) + body
	}
	mysql := func(code int, words string) string {
		body := "\xff" + string([]byte{byte(code), byte(code >> 8)}) + words
		return string([]byte{byte(len(body)), 0, 0, 0}) + body
	}
	for name, c := range map[string]struct {
		database wire.Database
		says     string
		want     wire.Outcome
		state    string
	}{
		"PostgreSQL recovers":            {wire.PostgreSQL, postgres("57P03", "the database system is starting up"), wire.Failed, "Recovering 57P03"},
		"PostgreSQL stops":               {wire.PostgreSQL, postgres("57P03", "the database system is shutting down"), wire.Failed, "Stopping 57P03"},
		"PostgreSQL is full":             {wire.PostgreSQL, postgres("53300", "too many clients"), wire.Answered, "Full 53300"},
		"PostgreSQL refuses the address": {wire.PostgreSQL, postgres("28000", "no pg_hba.conf entry"), wire.Answered, "RefusesOnlyUs 28000"},
		"PostgreSQL has another error":   {wire.PostgreSQL, postgres("XX000", "broken"), wire.Failed, "Answers XX000"},
		"PostgreSQL has no valid code":   {wire.PostgreSQL, postgres("5\n", "broken"), wire.Failed, "Answers Unexpected"},
		"PgBouncer has no rule for us":   {wire.PostgreSQL, postgres("08P01", "login rejected"), wire.Answered, "RefusesOnlyUs 08P01"},
		"PgBouncer lacks the database":   {wire.PostgreSQL, postgres("08P01", "no such database: postgres"), wire.Answered, "RefusesOnlyUs 08P01"},
		"PgBouncer is full":              {wire.PostgreSQL, postgres("08P01", "no more connections allowed (max_client_conn)"), wire.Answered, "Full 08P01"},
		"PgBouncer has no server":        {wire.PostgreSQL, postgres("08P01", "pgbouncer cannot connect to server"), wire.Failed, "Answers 08P01"},
		"MySQL is full":                  {wire.MySQL, mysql(1040, "Too many connections"), wire.Answered, "Full 1040"},
		"MySQL has locked us out":        {wire.MySQL, mysql(1129, "blocked"), wire.Answered, "RefusesOnlyUs 1129"},
		"MySQL is offline":               {wire.MySQL, "\x05\x00\x00\x00\x0a8.4\x00" + mysql(3032, "offline"), wire.Answered, "RefusesOnlyUs 3032"},
		"MySQL stops":                    {wire.MySQL, mysql(1053, "shutdown"), wire.Failed, "Stopping 1053"},
		"MySQL has another error":        {wire.MySQL, mysql(1105, "broken"), wire.Failed, "Answers 1105"},
		"Redis loads its data":           {wire.Redis, "-LOADING Redis is loading the dataset in memory\r\n", wire.Failed, "Recovering LOADING"},
		"Redis has lost its primary":     {wire.Redis, "-MASTERDOWN Link with MASTER is down\r\n", wire.Failed, "Recovering MASTERDOWN"},
		"Redis cannot save":              {wire.Redis, "-MISCONF Redis is configured to save\r\n", wire.Answered, "Full MISCONF"},
		"Redis is full":                  {wire.Redis, "-ERR max number of clients reached\r\n", wire.Answered, "Full ERR"},
		"an SSH server":                  {wire.Redis, "SSH-2.0-x\r\n", wire.Failed, "Answers Unexpected"},
	} {
		answer, err := ask(t, c.database, talkingServer(t, c.says), 20*time.Second)
		if answer.Outcome != c.want || answer.Summary() != c.state {
			t.Errorf("%s: %+v (%v), want %s: %s", name, answer, err, c.want, c.state)
		}
	}
}

// talkingServer says the words, and reads until the client hangs up.
func talkingServer(t *testing.T, words string) int32 {
	return serve(t, func(conn net.Conn) {
		_, _ = io.WriteString(conn, words)
		_, _ = io.Copy(io.Discard, conn)
	})
}

// FuzzAnswersOfDatabases has a server that says anything: no answer may stop the prober.
func FuzzAnswersOfDatabases(f *testing.F) {
	for _, says := range []string{"", "N", "\x00\x00\x00\x0a\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00", mongoReply(bsonBool("secondary", true) + "\x03x\x00\xff\xff\xff\xff"), "NR\x00\x00\x00\x08\x00\x00\x00\x0a", "NE\x00\x00\x00\x08C57P", "NE\xff\xff\xff\xff", "\x01\x00\x00\x00\xff", "\x03\x00\x00\x00\xff\x10", "\xff\xff\xff\x00", "\x01\x00\x00\x00\x0a\x01\x00\x00\x02\xfe", "-", "-LOADING", "+PONG\r\n"} {
		f.Add([]byte(says))
	}
	f.Fuzz(func(t *testing.T, says []byte) {
		for _, d := range allDatabases {
			dial := func(context.Context, string, string) (net.Conn, error) {
				ours, theirs := net.Pipe()
				go func() { _, _ = io.Copy(io.Discard, theirs) }()
				go func() {
					_, _ = theirs.Write(says)
					_ = theirs.Close()
				}()
				return ours, nil
			}
			answer, err := probe.Ask(t.Context(), dial, wire.Question{Address: "127.0.0.1", Port: 1, Database: d})
			if (answer.Outcome == wire.Answered) != (err == nil) {
				t.Errorf("%s, after %q: %+v with error %v", d, says, answer, err)
			}
		}
	})
}
