// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package neighbours

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// writeInterval is the time between two connections of a writer.
const writeInterval = 100 * time.Millisecond

// writer is a client outside of the hosts. Every writeInterval it opens a connection through a Service and commits a
// numbered row, whether or not earlier connections have ended.
type writer struct {
	stage   *stage
	service server
	table   string
	stop    func()

	mu       sync.Mutex
	attempts attempts
}

// serverAt returns the server with an address, as the client's namespace reaches it.
func (s *stage) serverAt(address string) server { return server{s.Lab.Dialer("client"), address} }

// service returns the server behind a Service.
func (s *stage) service(name string) server {
	s.T.Helper()
	var service corev1.Service
	s.Must(s.Client.Get(s.T.Context(), s.key(name), &service))
	return s.serverAt(service.Spec.ClusterIP)
}

// awaitStandbys waits until the primary behind a Service streams to that many standbys.
func (s *stage) awaitStandbys(service string, standbys int) {
	s.T.Helper()
	primary := s.service(service)
	s.Poll("the standbys of "+service, func(ctx context.Context) (bool, error) {
		states, err := primary.query(ctx, "select state from pg_stat_replication")
		return err == nil && slices.Equal(states, slices.Repeat([]string{"streaming"}, standbys)), nil
	})
}

// startWriter creates a table, and returns once the writer has committed rows to it for some seconds.
func (s *stage) startWriter(service, table string) *writer {
	s.T.Helper()
	w := &writer{stage: s, service: s.service(service), table: table}
	s.Poll("a table behind "+service, func(ctx context.Context) (bool, error) {
		_, err := w.service.query(ctx, "create table if not exists "+table+" (n int primary key)")
		return err == nil, nil
	})
	ticking, stop := context.WithCancel(s.T.Context())
	var tasks sync.WaitGroup
	w.stop = func() { stop(); tasks.Wait() }
	s.T.Cleanup(w.stop)
	tasks.Go(func() {
		tick := time.NewTicker(writeInterval)
		defer tick.Stop()
		for row := 1; ; row++ {
			select {
			case <-tick.C:
				tasks.Go(func() { w.write(row) })
			case <-ticking.Done():
				return
			}
		}
	})
	w.awaitCommits(time.Now())
	return w
}

func (w *writer) write(row int) {
	a := attempt{row: row, began: time.Now()}
	_, a.err = w.service.query(w.stage.T.Context(), fmt.Sprintf("insert into %s values (%d)", w.table, row))
	w.mu.Lock()
	defer w.mu.Unlock()
	a.ended = time.Now()
	w.attempts = append(w.attempts, a)
}

// since returns the attempts that began after a time, and have ended.
func (w *writer) since(t time.Time) attempts {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.attempts.since(t)
}

// awaitCommits waits until the latest 30 attempts began after a time, and were all acknowledged.
func (w *writer) awaitCommits(after time.Time) {
	w.stage.T.Helper()
	const inARow = 30
	w.stage.Poll("commits to "+w.table, func(context.Context) (bool, error) {
		all := w.since(after)
		return len(all) >= inARow && all[len(all)-inARow:].count(attempt.acknowledged) == inARow, nil
	})
}

// finish stops the writer, and fails the test unless the primary has every row that was acknowledged. It returns what
// the writer saw since a fault began.
func (w *writer) finish(fault time.Time, primary server) result {
	s := w.stage
	s.T.Helper()
	end := time.Now()
	w.stop()
	var rows []string
	s.Poll("the rows of "+w.table, func(ctx context.Context) (bool, error) {
		var err error
		if rows, err = primary.query(ctx, "select n from "+w.table+" where not pg_is_in_recovery()"); err != nil {
			s.T.Log(err)
		}
		return err == nil, nil
	})
	r := result{attempts: w.attempts.since(fault), acknowledged: w.attempts.count(attempt.acknowledged), load: loadAverage()}
	r.gap = w.attempts.longestGap(fault, end)
	if r.lost = w.attempts.missingFrom(rows); len(r.lost) > 0 {
		s.T.Errorf("%s has lost %d of %d acknowledged rows: %v", w.table, len(r.lost), r.acknowledged, r.lost)
	}
	return r
}
