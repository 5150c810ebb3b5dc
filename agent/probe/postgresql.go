// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"

	"github.com/holdfast-dev/holdfast/agent/wire"
)

// checkPostgreSQL begins a login and stops when the server answers. PostgreSQL logs nothing then, if it has a rule for
// the client's address in pg_hba.conf.
func checkPostgreSQL(conn net.Conn) (said wire.ServerAnswer, err error) {
	if _, err := conn.Write([]byte{0, 0, 0, 8, 4, 0xD2, 0x16, 0x2F}); err != nil { // SSLRequest
		return said, err
	}
	answer := make([]byte, 1)
	if _, err := io.ReadFull(conn, answer); err != nil {
		return said, err
	}
	switch answer[0] {
	case 'S':
		return conversation(beginPostgreSQLLogin).afterTLS(conn)
	case 'N':
		return beginPostgreSQLLogin(conn)
	default:
		_, _ = conn.Read(make([]byte, 32)) // the rest tells which server it is
		return said, fmt.Errorf("%w: it answers %q to PostgreSQL's first request", errOtherProtocol, answer)
	}
}

func beginPostgreSQLLogin(conn net.Conn) (said wire.ServerAnswer, err error) {
	const login = "\x00\x03\x00\x00user\x00postgres\x00database\x00postgres\x00\x00"
	if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(login)+4)), login...)); err != nil { //nolint:gosec // a constant
		return said, err
	}
	kind, body, err := readPostgreSQL(conn)
	switch {
	case err != nil:
		return said, err
	case kind == 'R':
		if bytes.Equal(body, make([]byte, 4)) { // no password is needed; otherwise PostgreSQL would log the goodbye as an error
			_, _ = conn.Write([]byte{'X', 0, 0, 0, 4})
			_, _ = io.Copy(io.Discard, io.LimitReader(conn, maxMessage)) // it logs a client that leaves its settings unread
		}
		return answered(wire.ServerAnswers, ""), nil
	case kind == 'E':
		return postgreSQLError(body)
	default:
		return said, fmt.Errorf("%w: it answers with a message %q", errOtherProtocol, kind)
	}
}

// readPostgreSQL reads one message.
func readPostgreSQL(r io.Reader) (kind byte, body []byte, err error) {
	head := make([]byte, 5)
	if _, err := io.ReadFull(r, head); err != nil {
		return 0, nil, err
	}
	length := binary.BigEndian.Uint32(head[1:])
	if length < 4 || length > maxMessage {
		return 0, nil, fmt.Errorf("%w: a message has %d bytes", errOtherProtocol, length)
	}
	body = make([]byte, length-4)
	_, err = io.ReadFull(r, body)
	return head[0], body, err
}

// poolerError is the code of all errors of PgBouncer. Their words, which it does not translate, tell them apart.
const poolerError = "08P01"

// poolerTrouble matches the errors of a PgBouncer that stops, or does not reach its PostgreSQL.
var poolerTrouble = regexp.MustCompile(`server|timeout|shutting down|memory`)

// postgreSQLError returns what an error message says. It is no error if it concerns only this client or the number of
// clients.
func postgreSQLError(body []byte) (wire.ServerAnswer, error) {
	fields := map[byte]string{}
	for field := range bytes.SplitSeq(body, []byte{0}) {
		if len(field) > 0 {
			fields[field[0]] = string(field[1:])
		}
	}
	code, words := fields['C'], fields['M']
	state := wire.ServerAnswers
	switch {
	case strings.HasPrefix(code, "28"), strings.HasPrefix(code, "3D"):
		return answered(wire.ServerRefusesOnlyUs, code), nil
	case code == "53300", code == poolerError && strings.Contains(words, "no more connections"):
		return answered(wire.ServerFull, code), nil
	case code == poolerError && !poolerTrouble.MatchString(words):
		return answered(wire.ServerRefusesOnlyUs, code), nil
	case code == "57P03" && !strings.Contains(words, "shutting down"): // only the words, which may be translated, tell more
		state = wire.ServerRecovering
	case strings.HasPrefix(code, "57P"):
		state = wire.ServerStopping
	}
	return answered(state, code), fmt.Errorf("PostgreSQL says %s: %s", code, words)
}
