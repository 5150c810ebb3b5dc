// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package neighbours

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab/netns"
)

// queryTimeout bounds a connection with its query.
const queryTimeout = 5 * time.Second

// readOnly is the SQLSTATE of a write to a server that only reads.
const readOnly = "25006"

// serverError is an error that PostgreSQL sent.
type serverError struct{ code, message string }

func (e serverError) Error() string { return e.code + " " + e.message }

func isReadOnly(err error) bool {
	var refusal serverError
	return errors.As(err, &refusal) && refusal.code == readOnly
}

// server is the address of a PostgreSQL that trusts the user app. The tests need so little of the protocol that a
// driver is not worth a dependency.
type server struct {
	dial    netns.DialFunc
	address string
}

// query opens a connection, runs the statement, and returns the first column of its rows. Without an error, the server
// has acknowledged the commit.
func (s server) query(ctx context.Context, statement string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	conn, err := s.dial(ctx, "tcp", net.JoinHostPort(s.address, "5432"))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	answers := bufio.NewReader(conn)
	const version3 = "\x00\x03\x00\x00"
	if _, err := exchange(conn, answers, message("", version3+"user\x00app\x00database\x00app\x00\x00")); err != nil {
		return nil, err
	}
	rows, err := exchange(conn, answers, message("Q", statement+"\x00"))
	_, _ = conn.Write(message("X", "")) // a farewell, which only keeps the server's log quiet
	return rows, err
}

func message(kind, body string) []byte {
	return append(binary.BigEndian.AppendUint32([]byte(kind), uint32(4+len(body))), body...)
}

// exchange sends a message, and reads the answers until the server is ready for the next one.
//
// It also reads on after an error. Closing a socket with unread data sends a reset, which conntrack sometimes ignores. A later
// connection from that port would then reach the same server, although it has left the Service.
func exchange(conn io.Writer, answers io.Reader, request []byte) ([]string, error) {
	if _, err := conn.Write(request); err != nil {
		return nil, err
	}
	var rows []string
	var refusal error
	for {
		var head [5]byte
		if _, err := io.ReadFull(answers, head[:]); err != nil {
			return nil, cmp.Or(refusal, err)
		}
		body := make([]byte, binary.BigEndian.Uint32(head[1:])-4)
		if _, err := io.ReadFull(answers, body); err != nil {
			return nil, cmp.Or(refusal, err)
		}
		switch head[0] {
		case 'R':
			if method := binary.BigEndian.Uint32(body); method != 0 {
				return nil, fmt.Errorf("the server asks for authentication of kind %d: let pg_hba.conf trust the user app", method)
			}
		case 'D': // the number of columns, then the length and the text of each
			rows = append(rows, string(body[6:6+max(0, int32(binary.BigEndian.Uint32(body[2:])))]))
		case 'E':
			refusal = parseError(body)
		case 'Z':
			return rows, refusal
		}
	}
}

func parseError(body []byte) serverError {
	var e serverError
	for field := range bytes.SplitSeq(body, []byte{0}) {
		if code, ok := bytes.CutPrefix(field, []byte("C")); ok {
			e.code = string(code)
		}
		if text, ok := bytes.CutPrefix(field, []byte("M")); ok {
			e.message = string(text)
		}
	}
	return e
}
