// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package probe tries a question from the host that it runs on. The agents use it for the manager, and the manager uses
// it itself. See docs/guides/witness-agents.md.
package probe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"syscall"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/holdfast-dev/holdfast/agent/rpc"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// ErrNoReply is wrapped if the connection was accepted and no answer came in time. Then only the host's kernel is known
// to be alive.
var ErrNoReply = errors.New("the connection was accepted, and then no answer came")

// Dial opens a connection, as net.Dialer does.
type Dial func(ctx context.Context, network, address string) (net.Conn, error)

// check asks on an open connection. It returns no error if the answer is the expected one. It may leave out the state
// if the connection failed.
type check func(context.Context, net.Conn) (wire.ServerAnswer, error)

// Ask puts one question to an address, over one connection, until ctx ends. The error is nil only if the outcome is
// Answered. Ask refuses a question to an agent. The answer has no Age. Only a login to MySQL goes on after ctx has ended:
// see [logins].
func Ask(ctx context.Context, dial Dial, q wire.Question) (wire.Answer, error) {
	ask, err := checkFor(q)
	if err != nil {
		return wire.Answer{Name: q.Name, Outcome: wire.NotAsked}, err
	}
	if q.Database == wire.MySQL {
		return mysqlLogins.ask(ctx, dial, q, ask)
	}
	conn, answer, err := connect(ctx, dial, q)
	if err != nil {
		return answer, err
	}
	return converse(ctx, conn, q, ask)
}

// connect opens the connection for a question. If that fails, it returns the answer.
func connect(ctx context.Context, dial Dial, q wire.Question) (*recorder, wire.Answer, error) {
	conn, err := dial(ctx, "tcp", net.JoinHostPort(q.Address, strconv.Itoa(int(q.Port))))
	if err != nil {
		return nil, wire.Answer{Name: q.Name, Outcome: Outcome(err), ServerAnswer: unconnected[Outcome(err)]}, err
	}
	return &recorder{Conn: conn, limited: foreign.Reader(conn, maxConversation)}, wire.Answer{}, nil
}

// converse runs a check on a connection, and closes it.
func converse(ctx context.Context, received *recorder, q wire.Question, ask check) (answer wire.Answer, err error) {
	answer = wire.Answer{Name: q.Name, Outcome: wire.Answered}
	if answer.ServerAnswer, err = ask(ctx, received); err != nil {
		answer.Outcome = wire.Failed
	}
	_ = received.Close() // the check may have closed it
	if other := otherProtocol(received.heard(), q); other != nil && err != nil && answer.State == "" {
		answer.ServerAnswer, err = answered(wire.ServerAnswers, wire.CodeUnexpected), other
	}
	answer.ServerAnswer = received.complete(answer.ServerAnswer, err)
	answer.Certificate, _ = received.certificate.Load().(string)
	if isTimeout(err) && !received.oversized() {
		err = fmt.Errorf("%w: %w", ErrNoReply, err)
	}
	return answer, foreign.Error(err, credentialsOf(q)...)
}

// Outcome classifies the error of an attempt to connect. Linux gives ENETUNREACH if this host or a router lacks a route,
// EACCES for IPv6's "administratively prohibited", and EINVAL for a blackhole route.
func Outcome(err error) wire.Outcome {
	switch {
	case err == nil:
		return wire.Answered
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.ECONNRESET):
		return wire.Refused
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.EHOSTDOWN):
		return wire.Unreachable
	case errors.Is(err, syscall.ENETUNREACH), errors.Is(err, syscall.EACCES), errors.Is(err, syscall.EINVAL):
		return wire.NoRoute
	case isTimeout(err):
		return wire.Silent
	default:
		return wire.NotAsked
	}
}

// isTimeout reports whether err is a timeout.
func isTimeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, syscall.ETIMEDOUT)
}

// checkFor returns the check to run on the open connection.
func checkFor(q wire.Question) (check, error) {
	if _, err := netip.ParseAddr(q.Address); err != nil {
		return nil, fmt.Errorf("address: %q is not an IP address", q.Address)
	}
	sends := q.Send != "" || q.Expect != ""
	switch {
	case q.Agent != "":
		return nil, errors.New("agent: agents are asked by gossip, not over a connection")
	case q.GRPC != nil && (q.HTTP != nil || q.TLS):
		return nil, errors.New("grpc: it cannot be combined with http or tls; ask two questions")
	case sends && (q.HTTP != nil || q.GRPC != nil || q.Database != ""):
		return nil, errors.New("send: send and expect cannot be combined with another protocol; ask two questions")
	case sends:
		talk, err := newTalk(q)
		if err == nil && q.TLS {
			return overTLS(talk.until), nil
		}
		return talk.until, err
	case q.Database != "":
		ask, known := databases[q.Database]
		if !known || q.HTTP != nil || q.GRPC != nil {
			return nil, fmt.Errorf("database: %q is unknown, or combined with another protocol", q.Database)
		}
		return ask(q.TLS), nil
	case q.GRPC != nil:
		return func(ctx context.Context, conn net.Conn) (wire.ServerAnswer, error) {
			return checkGRPC(ctx, conn, *q.GRPC)
		}, nil
	case q.HTTP != nil:
		request, err := newHTTPRequest(q)
		if err != nil {
			return nil, err
		}
		return func(ctx context.Context, conn net.Conn) (wire.ServerAnswer, error) {
			return checkHTTP(request.WithContext(ctx), conn)
		}, nil
	case q.TLS:
		return checkTLS, nil
	default:
		return func(context.Context, net.Conn) (wire.ServerAnswer, error) {
			return wire.ServerAnswer{State: wire.ServerAnswers, Code: wire.CodeTCP}, nil
		}, nil
	}
}

// Check validates a question. It fails if Ask would refuse the question on any network. The error names the field.
func Check(q wire.Question) error {
	_, err := checkFor(q)
	return err
}

func checkGRPC(ctx context.Context, conn net.Conn, service string) (wire.ServerAnswer, error) {
	client, err := rpc.Over(conn, conn.RemoteAddr().String())
	if err != nil {
		return wire.ServerAnswer{}, err
	}
	defer client.Close()
	answer, err := health.NewHealthClient(client).Check(ctx, &health.HealthCheckRequest{Service: service}, grpc.MaxCallRecvMsgSize(maxMessage))
	if err != nil {
		return grpcError(ctx, err)
	}
	said := answered(wire.ServerAnswers, answer.GetStatus().String())
	if answer.GetStatus() != health.HealthCheckResponse_SERVING {
		return said, fmt.Errorf("gRPC health status %s", answer.GetStatus())
	}
	return said, nil
}

// grpcError completes the error of a call.
func grpcError(ctx context.Context, err error) (said wire.ServerAnswer, _ error) {
	switch code := status.Code(err); {
	case ctx.Err() != nil:
		return said, fmt.Errorf("%w: %w", ctx.Err(), err)
	case code == codes.Unavailable: // most often the client's own word for a failed connection
		return said, err
	default:
		return answered(wire.ServerAnswers, code.String()), err
	}
}
