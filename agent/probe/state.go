// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"errors"
	"io"
	"net"
	"regexp"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// unconnected has the state of a server that accepted no connection. Without an outcome nothing is known.
var unconnected = map[wire.Outcome]wire.ServerAnswer{
	wire.Refused:     {State: wire.ServerClosed},
	wire.Silent:      {State: wire.ServerSilent, Code: wire.CodeNoConnection},
	wire.Unreachable: {State: wire.ServerSilent, Code: wire.CodeNoConnection},
}

const (
	// maxMessage is more than any server says before a login.
	maxMessage = 64 << 10
	// maxConversation limits all that a probe reads, whatever its protocol. It has room for certificates, headers and a body.
	maxConversation = 4 * maxMessage
)

// recorder limits what is read from a server, and keeps its first bytes.
type recorder struct {
	net.Conn
	limited  io.Reader
	received atomic.Int64
	// reading is held during a Read, and broken is set once a write has found the connection closed.
	reading sync.Mutex
	broken  atomic.Bool

	mu    sync.Mutex
	first []byte
	// expired is set if the server showed an expired certificate.
	expired atomic.Bool
	// certificate is the digest of the server's certificate, as a string.
	certificate atomic.Value
}

// enough is how many of the server's first bytes are kept.
const enough = 32

func (r *recorder) Read(into []byte) (int, error) {
	r.reading.Lock()
	defer r.reading.Unlock()
	n, err := r.limited.Read(into)
	r.received.Add(int64(n))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.first = append(r.first, into[:min(n, enough-len(r.first))]...)
	return n, err
}

func (r *recorder) Write(data []byte) (int, error) {
	n, err := r.Conn.Write(data)
	if isClosed(err) {
		r.broken.Store(true)
	}
	return n, err
}

// Close first reads what a server has said before it hung up. A client whose write fails may never get to that.
func (r *recorder) Close() error {
	if r.broken.Load() && len(r.heard()) == 0 {
		_, _ = r.Read(make([]byte, enough)) // it returns at once, and the write's error is the one that counts
	}
	return r.Conn.Close()
}

func (r *recorder) heard() []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.first
}

// oversized reports whether the server has sent more than any answer has. It is not silent then, however the probe ends.
func (r *recorder) oversized() bool { return r.received.Load() > maxMessage }

// validCode matches the codes that may be shown. They come from whatever process has the port.
var validCode = regexp.MustCompile(`^[A-Za-z0-9_]{0,40}$`)

// complete finds the state by the way in which the connection ended, if the check could not tell it.
func (r *recorder) complete(said wire.ServerAnswer, err error) wire.ServerAnswer {
	switch {
	case err == nil && r.expired.Load() && said.State != wire.ServerFull:
		said.Code = wire.CodeCertificateExpired
	case said.State != "":
	case r.oversized(), errors.Is(err, foreign.ErrTooLarge):
		said = wire.ServerAnswer{State: wire.ServerAnswers, Code: wire.CodeUnexpected}
	case isTimeout(err):
		said.State = wire.ServerSilent
	case len(r.heard()) == 0, isClosed(err):
		said.State = wire.ServerClosed
	default:
		said = wire.ServerAnswer{State: wire.ServerAnswers, Code: wire.CodeUnexpected}
	}
	if !validCode.MatchString(said.Code) {
		said.Code = wire.CodeUnexpected
	}
	return said
}

// isClosed reports whether err means that the server closed the connection.
func isClosed(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}
