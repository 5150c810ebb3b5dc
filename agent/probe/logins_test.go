// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe_test

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/agent/probe"
	"github.com/holdfast-dev/holdfast/agent/wire"
)

// playedMySQL plays a MySQL with the plugin connection_control, for which Debian has no package. After three failed
// logins, the nth further one takes n seconds and keeps its connection, whatever the client does.
type playedMySQL struct {
	t    *testing.T
	port int32
	// hasUser lets the probe log in.
	hasUser bool
	// leastDelay is connection_control_min_connection_delay.
	leastDelay time.Duration
	// stall, if it is set, is called by each connection after its greeting.
	stall func()
	// gone is closed when the server ends.
	gone chan struct{}

	mu                   sync.Mutex
	failures, open, most int
}

// playedPorts gives each played server a history of its own.
var playedPorts atomic.Int32

func newPlayedMySQL(t *testing.T) *playedMySQL {
	m := &playedMySQL{t: t, port: playedPorts.Add(1), gone: make(chan struct{})}
	t.Cleanup(m.end)
	return m
}

func (m *playedMySQL) end() {
	select {
	case <-m.gone:
	default:
		close(m.gone)
	}
}

func (m *playedMySQL) dial(context.Context, string, string) (net.Conn, error) {
	select {
	case <-m.gone:
		return nil, syscall.ECONNREFUSED
	default:
	}
	ours, theirs := net.Pipe()
	go m.serve(theirs)
	return ours, nil
}

func (m *playedMySQL) count(connections int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.open += connections
	m.most = max(m.most, m.open)
}

func (m *playedMySQL) serve(conn net.Conn) {
	defer conn.Close()
	m.count(1)
	defer m.count(-1)
	_, _ = io.WriteString(conn, "\x07\x00\x00\x00\x0a9.6.0\x00")
	_, err := conn.Read(make([]byte, 1024))
	if m.stall != nil {
		m.stall()
	}
	if err == nil && m.hasUser {
		_, _ = io.WriteString(conn, "\x01\x00\x00\x02\x00")
		_, _ = io.Copy(io.Discard, conn)
		return
	}
	m.mu.Lock()
	beyond := m.failures + 1 - 3
	m.mu.Unlock()
	if beyond > 0 {
		select {
		case <-time.After(max(time.Duration(beyond)*time.Second, m.leastDelay) + time.Millisecond):
		case <-m.gone:
			return
		}
	}
	m.mu.Lock()
	m.failures++
	m.mu.Unlock()
	_, _ = io.WriteString(conn, "\x03\x00\x00\x02\xff\x15\x04") // 1045
}

// probeFor probes with the default period and timeout, and counts the answers.
func (m *playedMySQL) probeFor(d time.Duration) map[string]int {
	answers := map[string]int{}
	tick := time.NewTicker(2 * time.Second)
	defer tick.Stop()
	for range d / (2 * time.Second) {
		ctx, done := context.WithTimeout(m.t.Context(), time.Second)
		answer, _ := probe.Ask(ctx, m.dial, wire.Question{Address: "127.0.0.1", Port: m.port, Database: wire.MySQL})
		done()
		answers[string(answer.Outcome)+" "+answer.Summary()]++
		<-tick.C
	}
	return answers
}

const (
	delayed  = "Answered RefusesOnlyUs LoginDelayed"
	silent   = "Failed Silent"
	loggedIn = "Answered Answers"
)

// The tests of this file run on the clock of package synctest, on which hours take no time.
func TestHardenedMySQLIsNeitherFilledNorSilent(t *testing.T) {
	for name, c := range map[string]struct {
		leastDelay time.Duration
		most       int
	}{
		"its defaults":                  {time.Second, 1},
		"a first delay of half an hour": {30 * time.Minute, 8},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newPlayedMySQL(t)
				m.leastDelay = c.leastDelay
				answers := m.probeFor(6 * time.Hour)
				if m.count(0); m.most > c.most || answers[silent] > 0 || answers[delayed] == 0 {
					t.Errorf("the probes had %d connections at once, want at most %d. Answers: %v, want none silent", m.most, c.most, answers)
				}
			})
		})
	}
}

func TestDelayedLoginDoesNotHideTheEndOfMySQL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newPlayedMySQL(t)
		m.leastDelay = time.Hour
		m.probeFor(time.Minute)
		m.end()
		if answers := m.probeFor(2 * time.Second); answers["Refused Closed"] != 1 {
			t.Errorf("answers: %v, want a closed port", answers)
		}
	})
}

func TestMySQLThatKnowsTheProbeAndStallsIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newPlayedMySQL(t)
		m.hasUser = true
		if answers := m.probeFor(time.Minute); answers[loggedIn] != 30 {
			t.Errorf("answers: %v", answers)
		}
		m.stall = func() { <-m.gone }
		if answers := m.probeFor(time.Hour); len(answers) != 1 || answers[silent] == 0 {
			t.Errorf("it greets, and then hangs: %v", answers)
		}
	})
}

func TestOneStuckLoginDoesNotSilenceMySQL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newPlayedMySQL(t)
		m.hasUser = true
		m.probeFor(2 * time.Second)
		var stuck atomic.Bool
		m.stall = func() {
			if !stuck.Swap(true) {
				<-m.gone
			}
		}
		if answers := m.probeFor(time.Minute); answers[loggedIn] != 25 {
			t.Errorf("answers: %v, want 10 s of silence", answers)
		}
	})
}
