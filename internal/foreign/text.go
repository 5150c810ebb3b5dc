// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package foreign bounds what others send: how much of an answer is read, and how much of its text is kept. Call it where
// the bytes enter, so that the code behind the border can treat them like its own.
package foreign

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	// MaxText limits the bytes that a message quotes of somebody else.
	MaxText = 400
	// MaxMessage limits a message with such quotes and its remedy. An Event may have that many bytes.
	MaxMessage = 1024

	hidden, gap = "[hidden]", "…"
)

// Text returns somebody else's words for a message, as Cut does with MaxText.
func Text(text string, secrets ...string) string { return Cut(text, MaxText, secrets...) }

// Cut returns text as one line of printable UTF-8 without the secrets, in at most that many bytes. It leaves out the
// middle, because a cause or a remedy often comes last. Its cost does not grow with the text.
func Cut(text string, most int, secrets ...string) string {
	if len(text) <= 2*most {
		text = printable(hide(text, 0, len(text), secrets))
	} else {
		text = printable(hide(text, 0, most, secrets) + gap + hide(text, len(text)-most, len(text), secrets))
	}
	if len(text) <= most {
		return text
	}
	half := (most - len(gap)) / 2
	return strings.ToValidUTF8(text[:half], "") + gap + strings.ToValidUTF8(text[len(text)-half:], "")
}

// hide returns a part of the text. It also hides secrets that overlap each other or the ends of the part, and those that
// a library has quoted with %q.
func hide(text string, from, to int, secrets []string) string {
	if len(secrets) == 0 {
		return text[from:to]
	}
	covered := make([]bool, to-from)
	for _, secret := range secrets {
		quoted := strconv.Quote(secret)
		for _, form := range []string{secret, quoted[1 : len(quoted)-1]} {
			for at, end := max(0, from-len(form)), min(len(text), to+len(form)); form != ""; at++ {
				next := strings.Index(text[at:end], form)
				if next < 0 {
					break
				}
				at += next
				for i := max(at, from); i < min(at+len(form), to); i++ {
					covered[i-from] = true
				}
			}
		}
	}
	var out strings.Builder
	for i := range covered {
		if !covered[i] {
			out.WriteByte(text[from+i])
		} else if i == 0 || !covered[i-1] {
			out.WriteString(hidden)
		}
	}
	return out.String()
}

// printable replaces line breaks and tabs by a space, and each run of what cannot be printed by U+FFFD.
func printable(text string) string {
	last := ' '
	return strings.TrimSpace(strings.Map(func(r rune) rune {
		before := last
		switch {
		case unicode.IsPrint(r) && r != utf8.RuneError:
			last = r
			return r
		case unicode.IsSpace(r):
			last = ' '
		default:
			last = utf8.RuneError
		}
		if last == before {
			return -1
		}
		return last
	}, text))
}

// MaxID is the length of the digest that ID returns. A HostIncident holds IDs of that length.
const MaxID = 64

// ID returns an identity, or its digest if it has more than that many bytes. Unlike their beginnings, the digests of two
// identities are equal only if the identities are.
func ID(id string, most int) string {
	if len(id) <= most {
		return strings.Clone(id) // it may be a part of a large answer
	}
	sum := sha256.Sum256([]byte(id))
	return ("sha256-" + hex.EncodeToString(sum[:]))[:MaxID]
}
