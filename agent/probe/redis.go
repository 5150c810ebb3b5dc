// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// redisStates has the states that Redis and Valkey tell by the first word of an error. With any other error they serve.
var redisStates = map[string]wire.ServerState{
	"BUSY":       wire.ServerAnswers, // a script has run for seconds, and no client is served until it ends
	"LOADING":    wire.ServerRecovering,
	"MASTERDOWN": wire.ServerRecovering,
	"MISCONF":    wire.ServerFull, // it cannot write to its disk
	"NOAUTH":     wire.ServerRefusesOnlyUs,
	"NOPERM":     wire.ServerRefusesOnlyUs,
	"DENIED":     wire.ServerRefusesOnlyUs,
}

// checkRedis sends a PING. A server with a password tells its state only after a login, so the probe tries its own user.
// Without that user, the refusal counts as an answer.
func checkRedis(conn net.Conn) (wire.ServerAnswer, error) {
	session := redisSession{conn, bufio.NewReader(foreign.Reader(conn, maxMessage))}
	said, err := session.ping()
	wantsLogin := said.Code == "NOAUTH" || said.Code == "NOPERM"
	if wantsLogin && session.logIn() {
		return session.ping()
	}
	return said, err
}

// redisRefusals has the addresses of the servers that have lately refused the login. They count and keep each attempt.
var redisRefusals sync.Map

const redisLoginPause = 5 * time.Minute

type redisSession struct {
	conn    net.Conn
	answers *bufio.Reader
}

func (s redisSession) ask(command string) (string, error) {
	if _, err := io.WriteString(s.conn, command+"\r\n"); err != nil {
		return "", err
	}
	line, err := s.answers.ReadString('\n')
	return strings.TrimSpace(line), err
}

func (s redisSession) logIn() bool {
	server := s.conn.RemoteAddr().String()
	if _, refused := redisRefusals.Load(server); refused {
		return false
	}
	if line, err := s.ask("AUTH " + user + " none"); err != nil || line != "+OK" { // a user with nopass takes any password
		redisRefusals.Store(server, true)
		time.AfterFunc(redisLoginPause, func() { redisRefusals.Delete(server) })
		return false
	}
	return true
}

func (s redisSession) ping() (said wire.ServerAnswer, err error) {
	line, err := s.ask("PING")
	if err != nil {
		return said, err
	}
	failure, failed := strings.CutPrefix(line, "-")
	switch {
	case line == "+PONG":
		return answered(wire.ServerAnswers, ""), nil
	case !failed:
		return said, fmt.Errorf("%w: it answers %q to PING", errOtherProtocol, foreign.Text(line))
	}
	code, words, _ := strings.Cut(failure, " ")
	state, known := redisStates[code]
	switch {
	case state == wire.ServerRecovering, code == "BUSY":
		return answered(state, code), fmt.Errorf("Redis says %s", failure) //nolint:staticcheck // a name
	case strings.HasPrefix(words, "max number of clients"):
		state = wire.ServerFull
	case !known:
		state = wire.ServerAnswers
	}
	return answered(state, code), nil
}
