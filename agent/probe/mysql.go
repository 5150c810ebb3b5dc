// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strconv"

	"github.com/holdfast-dev/holdfast/agent/wire"
)

// mysqlStates has the errors of MySQL and MariaDB that tell the state of the server.
var mysqlStates = map[uint16]wire.ServerState{
	1040: wire.ServerFull, // or stopping
	1053: wire.ServerStopping,
	1129: wire.ServerRefusesOnlyUs, // too many clients of this address hung up early
	1130: wire.ServerRefusesOnlyUs, // no user may log in from this address
	3032: wire.ServerRefusesOnlyUs, // offline_mode, which an administrator sets on purpose: it must not lead to a fence
}

// checkMySQL reads the greeting, and completes a login. A client that hangs up after the greeting would count against its
// address, until the server locks that out.
func checkMySQL(conn net.Conn, secure bool) (said wire.ServerAnswer, err error) {
	greeting, _, err := readMySQL(conn)
	if err != nil {
		return said, err
	}
	switch {
	case isMySQLError(greeting):
		return mysqlError(greeting, wire.ServerAnswers)
	case len(greeting) == 0 || greeting[0] != 10:
		return said, fmt.Errorf("%w: its greeting is not that of MySQL", errOtherProtocol)
	}
	return login(conn, secure && offersTLS(greeting))
}

// isGreeting reports whether the first bytes of a server are those of MySQL's greeting.
func isGreeting(first []byte) bool { return len(first) > 4 && first[3] == 0 && first[4] == 10 }

// login logs in as the user holdfast-probe without a password. The server may have such a user, which needs no rights,
// or refuse the login: both show that it serves. It counts each refusal, and may log or delay it.
func login(conn net.Conn, secure bool) (said wire.ServerAnswer, err error) {
	// Protocol 4.1, secure connection and authentication plugin; then the largest packet and the character set.
	flags := uint32(1<<9 | 1<<15 | 1<<19)
	if secure {
		flags |= mysqlTLS
	}
	packet := binary.LittleEndian.AppendUint32(nil, flags)
	packet = append(binary.LittleEndian.AppendUint32(packet, maxMessage), 33)
	packet = append(packet, make([]byte, 23)...)
	if !secure {
		return finishLogin(conn, packet, 1)
	}
	if err := writeMySQL(conn, packet, 1); err != nil { // TLS begins after this part, which then comes again
		return said, err
	}
	return conversation(func(conn net.Conn) (wire.ServerAnswer, error) { return finishLogin(conn, packet, 2) }).afterTLS(conn)
}

// finishLogin sends the settings with the user's name, reads the answer, and ends the session if there is one.
func finishLogin(conn net.Conn, settings []byte, number byte) (said wire.ServerAnswer, err error) {
	if err := writeMySQL(conn, append(settings, user+"\x00\x00mysql_native_password\x00"...), number); err != nil {
		return said, err
	}
	answer, number, err := readMySQL(conn)
	if err == nil && len(answer) > 0 && answer[0] == 0xFE { // another way to log in
		if err = writeMySQL(conn, nil, number+1); err == nil {
			answer, _, err = readMySQL(conn)
		}
	}
	switch {
	case err != nil:
		return said, err
	case isMySQLError(answer):
		return mysqlError(answer, wire.ServerRefusesOnlyUs)
	case len(answer) > 0 && answer[0] == 0: // logged in
		err = writeMySQL(conn, []byte{1}, 0) // COM_QUIT
	}
	return answered(wire.ServerAnswers, ""), err
}

// mysqlTLS is the flag of clients and servers that can change to TLS.
const mysqlTLS = 1 << 11

// offersTLS reads the flags in a greeting. They follow the version, the connection's number, 8 random bytes and a zero.
func offersTLS(greeting []byte) bool {
	_, rest, _ := bytes.Cut(greeting, []byte{0})
	const before = 4 + 8 + 1
	return len(rest) >= before+2 && binary.LittleEndian.Uint16(rest[before:])&mysqlTLS != 0
}

// readMySQL reads one packet and its number.
func readMySQL(r io.Reader) (body []byte, number byte, err error) {
	head := make([]byte, 4)
	if _, err := io.ReadFull(r, head); err != nil {
		return nil, 0, err
	}
	length := uint32(head[0]) | uint32(head[1])<<8 | uint32(head[2])<<16
	if length > maxMessage {
		return nil, 0, fmt.Errorf("%w: a packet has %d bytes", errOtherProtocol, length)
	}
	body = make([]byte, length)
	_, err = io.ReadFull(r, body)
	return body, head[3], err
}

func writeMySQL(w io.Writer, body []byte, number byte) error {
	n := len(body) // at most some hundred bytes
	_, err := w.Write(append([]byte{byte(n), byte(n >> 8), 0, number}, body...))
	return err
}

func isMySQLError(packet []byte) bool { return len(packet) >= 3 && packet[0] == 0xFF }

// mysqlError returns what an error packet says. other is the state for errors that do not tell it. It is no error if the
// server serves others.
func mysqlError(packet []byte, other wire.ServerState) (wire.ServerAnswer, error) {
	number := binary.LittleEndian.Uint16(packet[1:])
	state, known := mysqlStates[number]
	if !known {
		state = other
	}
	said := answered(state, strconv.Itoa(int(number)))
	if state == wire.ServerFull || state == wire.ServerRefusesOnlyUs {
		return said, nil
	}
	return said, fmt.Errorf("MySQL says %d: %s", number, packet[3:])
}
