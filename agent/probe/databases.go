// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
)

// databases has the checks that speak to a database without a password, with TLS or without. Each returns no error if the server would serve
// its clients: also if it refuses only this one, or has as many connections as it allows. Each reads to the end of what
// the server has to say, because some servers count or log clients that hang up early.
var databases = map[wire.Database]func(secure bool) check{
	// PostgreSQL says itself whether it wants TLS.
	wire.PostgreSQL: func(bool) check { return conversation(checkPostgreSQL).until },
	// MySQL begins without TLS.
	wire.MySQL: func(secure bool) check {
		return conversation(func(conn net.Conn) (wire.ServerAnswer, error) { return checkMySQL(conn, secure) }).until
	},
	wire.Redis:   direct(conversation(checkRedis).until),
	wire.MongoDB: direct(conversation(checkMongoDB).until),
	wire.Kafka:   direct(conversation(checkKafka).until),
	wire.Etcd:    direct(checkEtcd, "h2"),
}

// user is the name under which a probe logs in, always without a secret.
const user = "holdfast-probe"

// direct is for servers whose TLS begins with the connection.
func direct(ask check, protocols ...string) func(secure bool) check {
	return func(secure bool) check {
		if secure {
			return overTLS(ask, protocols...)
		}
		return ask
	}
}

// conversation is a check that reads and writes until the connection's deadline.
type conversation func(net.Conn) (wire.ServerAnswer, error)

// until is a check: it ends the conversation with ctx.
func (talk conversation) until(ctx context.Context, conn net.Conn) (wire.ServerAnswer, error) {
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) }) // in the past: reads and writes end
	defer stop()
	said, err := talk(conn)
	switch {
	case said.State != "": // it answered, if only in part
		return said, err
	case err != nil && ctx.Err() != nil:
		return said, fmt.Errorf("%w: %w", ctx.Err(), err)
	case isClosed(err) && !errors.Is(err, errHungUp):
		return said, fmt.Errorf("%w: %w", errHungUp, err)
	default:
		return said, err
	}
}

// errOtherProtocol means that a process answers, and is not the expected server.
var errOtherProtocol = errors.New("the port does not speak the protocol of the probe: correct the port, or the type or tls of the probe")

// errHungUp has two causes that look the same. A full MongoDB hangs up, and so does a full Redis with TLS.
var errHungUp = errors.New("the server hung up without an answer: if the probe has passed before, the server may have no free connection; " +
	"otherwise correct the port, or the type or tls of the probe")

// answered returns a state that the server gave with a code.
func answered(state wire.ServerState, code string) wire.ServerAnswer {
	return wire.ServerAnswer{State: state, Code: code}
}
