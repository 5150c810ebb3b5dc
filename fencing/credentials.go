// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package fencing

import (
	"encoding/binary"
	"fmt"
	"strings"
	"unicode/utf16"
)

// Credentials of a device. Its formatted value never shows them.
type Credentials struct {
	Username string
	Password string
}

// ParseCredentials reads the keys username and password of a Secret. secret is its name, for errors.
func ParseCredentials(secret string, data map[string][]byte) (Credentials, error) {
	text := func(key string) string { return SecretText(data[key]) }
	for _, key := range []string{"username", "password"} {
		if text(key) == "" {
			return Credentials{}, fmt.Errorf("%w: Secret %s has no key %s", ErrSecretMalformed, secret, key)
		}
	}
	return Credentials{Username: text("username"), Password: text("password")}, nil
}

// String hides the credentials.
func (Credentials) String() string { return "[hidden]" }

// GoString hides the credentials.
func (Credentials) GoString() string { return "[hidden]" }

// Format hides the credentials from every verb.
func (Credentials) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte("[hidden]")) }

// MarshalJSON hides the credentials.
func (Credentials) MarshalJSON() ([]byte, error) { return []byte(`"[hidden]"`), nil }

// SecretText returns the text of a Secret's value without what editors and shells add to a file: a byte order mark, the
// UTF-16 encoding of Windows PowerShell, and line ends after the text. Blanks stay, because a password may have them.
func SecretText(data []byte) string {
	text := string(data)
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		if len(data) == 0 || len(data)%2 != 0 || order.Uint16(data) != '\ufeff' {
			continue
		}
		units := make([]uint16, len(data)/2)
		for i := range units {
			units[i] = order.Uint16(data[2*i:])
		}
		text = string(utf16.Decode(units))
	}
	return strings.TrimRight(strings.TrimPrefix(text, "\ufeff"), "\r\n")
}
