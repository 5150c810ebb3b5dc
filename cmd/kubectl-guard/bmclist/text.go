// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package bmclist

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

// readText returns a file as UTF-8, with \n at the ends of its lines. guessed is true if the file does not say how
// characters beyond ASCII are encoded.
func readText(r io.Reader) (text string, guessed bool, err error) {
	raw, err := io.ReadAll(io.LimitReader(r, MaxBytes+1))
	if err != nil {
		return "", false, err
	}
	from := unicode.UTF8BOM
	switch zero := bytes.IndexByte(raw, 0); {
	case len(raw) > MaxBytes:
		return "", false, fmt.Errorf("it is larger than %d MiB: remove the columns that are not about BMCs", MaxBytes>>20)
	case bytes.HasPrefix(raw, []byte("PK\x03\x04")), bytes.HasPrefix(raw, []byte("\xd0\xcf\x11\xe0")):
		return "", false, errors.New("it is a workbook: save the sheet as CSV UTF-8")
	case zero >= 0 && zero%2 == 0 || bytes.HasPrefix(raw, []byte("\xfe\xff")):
		from = unicode.UTF16(unicode.BigEndian, unicode.UseBOM)
	case zero >= 0:
		from = unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)
	case !utf8.Valid(raw):
		from, guessed = charmap.Windows1252, true
	}
	if raw, err = from.NewDecoder().Bytes(raw); err != nil {
		return "", false, fmt.Errorf("it is not text: save it as CSV UTF-8 (%w)", err)
	}
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(raw)), guessed, nil
}

// trim removes spaces, and the invisible characters that pasting leaves.
func trim(cell string) string { return strings.Trim(cell, " \t\n\u00a0\u200b\ufeff") }
