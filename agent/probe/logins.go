// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
)

// logins keeps the probes of this process from harming a MySQL, which holds every unfinished or refused login against
// the client:
//
//   - It blocks an address for good after max_connect_errors clients that hung up. So a login is never broken off. It
//     goes on after its probe has run out of time.
//   - With connection_control it delays each refusal longer than the last, and keeps one of its connections for that
//     time, also if the client has gone. So a probe begins no login while another one waits. It reports on that one.
type logins struct {
	mu      sync.Mutex
	servers map[loginTarget]*loginHistory
}

// mysqlLogins is one for the process, because a server counts by the client's address.
var mysqlLogins = logins{servers: map[loginTarget]*loginHistory{}}

type loginTarget struct {
	address string
	port    int32
	tls     bool
}

// loginHistory is what is known of the logins to one server.
type loginHistory struct {
	// waiting is the latest login, until it ends.
	waiting *pendingLogin
	// waitLimit is how long a login may wait before another begins beside it, because only its connection may be stuck.
	// It is twice the longest that a login is known to take, so their number grows with the logarithm of the delay.
	waitLimit time.Duration
	// accepted is true if the last login succeeded. The server then has no reason to delay the next.
	accepted bool
	lastEnd  time.Time
}

type pendingLogin struct {
	conn  *recorder
	began time.Time
	// ended is closed when answer and err are set.
	ended  chan struct{}
	answer wire.Answer
	err    error
}

// gotReply reports whether the login has ended with a reply of the server, and not because its connection broke.
func (p *pendingLogin) gotReply() bool {
	select {
	case <-p.ended:
		var broken syscall.Errno
		return p.err == nil || (p.answer.Code != "" && !errors.As(p.err, &broken))
	default:
		return false
	}
}

const (
	// leastWaitLimit is MySQL's default connect_timeout.
	leastWaitLimit = 10 * time.Second
	// forgetAfter is how long the history of a server is kept that nobody asks.
	forgetAfter = 10 * time.Minute
)

// ask answers a question by the login that waits, or else by a new one.
func (l *logins) ask(ctx context.Context, dial Dial, q wire.Question, ask check) (wire.Answer, error) {
	target := loginTarget{q.Address, q.Port, q.TLS}
	if history, earlier := l.waiting(target); earlier != nil {
		// The caller dates the answer to this probe, so the old connection counts only with news from the host.
		switch answer, err := l.await(ctx, q, history, earlier); {
		case earlier.gotReply():
			return answer, err
		case ctx.Err() == nil: // the connection has broken, and there is time for another
		case hostAcknowledges(earlier.conn.Conn):
			return answer, err
		default:
			return wire.Answer{Name: q.Name, Outcome: wire.Silent, ServerAnswer: unconnected[wire.Silent]},
				fmt.Errorf("the host no longer answers on the connection of the last login: %w", ctx.Err())
		}
	}
	conn, answer, err := connect(ctx, dial, q)
	if err != nil {
		return answer, err
	}
	login := &pendingLogin{conn: conn, began: time.Now(), ended: make(chan struct{})}
	history := l.begin(target, login)
	go func() { // ends with the connection
		login.answer, login.err = converse(context.WithoutCancel(ctx), conn, q, ask)
		l.end(history, login)
	}()
	return l.await(ctx, q, history, login)
}

// waiting returns the login for which a probe has to wait, or nil.
func (l *logins) waiting(target loginTarget) (*loginHistory, *pendingLogin) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if h := l.servers[target]; h != nil && h.waiting != nil && time.Since(h.waiting.began) < max(h.waitLimit, leastWaitLimit) {
		return h, h.waiting
	}
	return nil, nil
}

func (l *logins) begin(target loginTarget, login *pendingLogin) *loginHistory {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := l.servers[target]
	if h == nil {
		maps.DeleteFunc(l.servers, func(_ loginTarget, h *loginHistory) bool {
			return h.waiting == nil && time.Since(h.lastEnd) > forgetAfter
		})
		h = &loginHistory{}
		l.servers[target] = h
	}
	if h.waiting != nil {
		h.waitLimit = max(h.waitLimit, 2*time.Since(h.waiting.began))
	}
	h.waiting = login
	return h
}

func (l *logins) end(h *loginHistory, login *pendingLogin) {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer close(login.ended)
	if h.waiting == login {
		h.waiting = nil
	}
	h.lastEnd = time.Now()
	if login.err == nil {
		h.waitLimit = 2 * time.Since(login.began)
		h.accepted = login.answer.State == wire.ServerAnswers
	}
}

// await returns the answer to a login, or what its absence means when ctx ends.
func (l *logins) await(ctx context.Context, q wire.Question, h *loginHistory, login *pendingLogin) (wire.Answer, error) {
	select {
	case <-login.ended:
		answer := login.answer
		answer.Name = q.Name
		return answer, login.err
	case <-ctx.Done():
	}
	breakWithHost(login.conn.Conn)
	l.mu.Lock()
	defer l.mu.Unlock()
	if !h.accepted && isGreeting(login.conn.heard()) {
		return wire.Answer{Name: q.Name, Outcome: wire.Answered, ServerAnswer: answered(wire.ServerRefusesOnlyUs, wire.CodeLoginDelayed)}, nil
	}
	return wire.Answer{Name: q.Name, Outcome: wire.Failed, ServerAnswer: answered(wire.ServerSilent, "")}, fmt.Errorf("%w: %w", ErrNoReply, ctx.Err())
}
