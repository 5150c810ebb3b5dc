// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"net"
	"regexp"

	"github.com/holdfast-dev/holdfast/agent/wire"
)

// newTalk returns a conversation that sends a text, and waits for the expected one. Without that any answer will do.
func newTalk(q wire.Question) (conversation, error) {
	send, err := unescape(q.Send)
	if err != nil {
		return nil, fmt.Errorf("send: %w", err)
	}
	expect, err := unescape(q.Expect)
	if err != nil {
		return nil, fmt.Errorf("expect: %w", err)
	}
	return func(conn net.Conn) (wire.ServerAnswer, error) {
		if len(send) > 0 {
			if _, err := conn.Write(send); err != nil {
				return wire.ServerAnswer{}, err
			}
		}
		return awaitText(conn, expect)
	}, nil
}

func awaitText(conn net.Conn, expect []byte) (wire.ServerAnswer, error) {
	var answer []byte
	piece := make([]byte, 4096)
	for {
		n, err := conn.Read(piece)
		answer = append(answer, piece[:n]...)
		switch {
		case len(answer) > 0 && bytes.Contains(answer, expect):
			return answered(wire.ServerAnswers, ""), nil
		case err != nil && len(answer) == 0:
			return wire.ServerAnswer{}, err
		case err != nil || len(answer) > maxMessage:
			const shown = 80 // as bytes, because the protocol may be a binary one
			return answered(wire.ServerAnswers, wire.CodeUnexpected), fmt.Errorf("the answer %q does not have the expected %q", answer[:min(shown, len(answer))], expect)
		}
	}
}

var (
	// validText is the rule of the CRD.
	validText = regexp.MustCompile(`^([^\\]|\\[rnt\\]|\\x[0-9A-Fa-f]{2})*$`)
	escapes   = regexp.MustCompile(`\\(x..|.)`)
	escaped   = map[byte]string{'r': "\r", 'n': "\n", 't': "\t", '\\': `\`}
)

// unescape replaces the escapes of valid text.
func unescape(text string) ([]byte, error) {
	if !validText.MatchString(text) {
		return nil, fmt.Errorf(`%q has a backslash that does not begin one of \r, \n, \t, \\ and \xFF: correct the escape`, text)
	}
	return escapes.ReplaceAllFunc([]byte(text), func(escape []byte) []byte {
		if plain, one := escaped[escape[1]]; one {
			return []byte(plain)
		}
		plain, _ := hex.DecodeString(string(escape[2:])) // two digits
		return plain
	}), nil
}
