// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"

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

// checkRedis sends a PING. Any answer of a Redis or Valkey that serves others counts, such as that a password is needed.
func checkRedis(conn net.Conn) (said wire.ServerAnswer, err error) {
	if _, err := io.WriteString(conn, "PING\r\n"); err != nil {
		return said, err
	}
	line, err := bufio.NewReader(foreign.Reader(conn, maxMessage)).ReadString('\n')
	if err != nil {
		return said, err
	}
	line = strings.TrimSpace(line)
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
