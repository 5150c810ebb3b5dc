// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package foreign_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"
	"unicode"
	"unicode/utf8"

	"github.com/holdfast-dev/holdfast/internal/foreign"
)

func TestCut(t *testing.T) {
	for name, c := range map[string]struct {
		text    string
		secrets []string
		want    string
	}{
		"plain words stay":                   {"größer  als 3", nil, "größer  als 3"},
		"lines are joined":                   {"one\r\n\ttwo\n", nil, "one two"},
		"what cannot be printed is marked":   {"a\x00\x1b\xff\u202eb", nil, "a\ufffdb"},
		"both ends stay":                     {"cause " + strings.Repeat("x", 1<<20) + " remedy", nil, "cause xxxx…xxx remedy"},
		"a secret is hidden before the cut":  {"says: " + strings.Repeat("s3cret", 99) + " no", []string{"s3cret"}, "says: [hid…hidden] no"},
		"secrets overlap":                    {"by root-pw-1", []string{"root", "root-pw-1", ""}, "by [hidden]"},
		"a library has quoted the secret":    {fmt.Sprintf("%q", `a"b\c`), []string{`a"b\c`}, `"[hidden]"`},
		"a secret is longer than the result": {"key " + strings.Repeat("k", 500), []string{strings.Repeat("k", 500)}, "key [hidden]…[hidden]"},
	} {
		if got := foreign.Cut(c.text, 24, c.secrets...); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// secret shares no byte with the rest of a random text.
const secret = "QWERTZ"

func randomText(rng *rand.Rand) string {
	pieces := []string{secret, "a", "words ", "\n", "\x00", "\xff", "€", "\xe2\x82", "\u202e", strings.Repeat("b", 90)}
	var text strings.Builder
	for range rng.IntN(200) {
		text.WriteString(pieces[rng.IntN(len(pieces))])
	}
	return text.String()
}

func TestAnyTextIsCutOnce(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range 2000 {
		text, most := randomText(rng), 8+rng.IntN(500)
		got := foreign.Cut(text, most, secret)
		unprintable := !utf8.ValidString(got) || strings.ContainsFunc(got, func(r rune) bool { return !unicode.IsPrint(r) })
		if len(got) > most || unprintable || strings.ContainsAny(got, secret) || foreign.Cut(got, most) != got {
			t.Fatalf("%q in %d bytes is %q, and then %q", text, most, got, foreign.Cut(got, most))
		}
	}
}

func TestTailShowsNoPartOfASecret(t *testing.T) {
	rng := rand.New(rand.NewPCG(2, 2))
	for range 2000 {
		text, tail := randomText(rng)+"\nend", &foreign.Tail{Most: 4 + rng.IntN(300), Secrets: []string{secret}}
		if _, err := io.CopyBuffer(tail, struct{ io.Reader }{strings.NewReader(text)}, make([]byte, 1+rng.IntN(900))); err != nil {
			t.Fatal(err)
		}
		got := tail.String()
		if strings.ContainsAny(got, secret) || !strings.HasSuffix(got, "\nend") || len(got) > 2*tail.Most+8 || (tail.Err() != nil) != (len(text) > tail.Most) {
			t.Fatalf("the last %d bytes of %q are %q (%v)", tail.Most, text, got, tail.Err())
		}
	}
}

func TestIDsDifferAfterTheLimit(t *testing.T) {
	long := strings.Repeat("x", 1<<20)
	a, b := foreign.ID(long+"a", 100), foreign.ID(long+"b", 100)
	if a == b || a != foreign.ID(long+"a", 100) || len(a) != foreign.MaxID || foreign.ID(a, foreign.MaxID) != a {
		t.Errorf("the digests are %q and %q", a, b)
	}
}

func TestErrorKeepsItsKindsAndDropsLongCauses(t *testing.T) {
	long := errors.New(strings.Repeat("x", 1<<20))
	err := foreign.Error(fmt.Errorf("ask: %w", errors.Join(io.EOF, fmt.Errorf("%w: %w", long, context.Canceled))))
	if len(err.Error()) > foreign.MaxMessage || !errors.Is(err, io.EOF) || !errors.Is(err, context.Canceled) || errors.Is(err, long) {
		t.Errorf("the error has %d bytes: %#.80v", len(err.Error()), err)
	}
	if foreign.Error(nil) != nil {
		t.Error("no error has become one")
	}
}

func TestAnAnswerIsReadWholeOrNotAtAll(t *testing.T) {
	for _, by := range []func(io.Reader) io.Reader{iotest.OneByteReader, iotest.DataErrReader} {
		if got, err := foreign.ReadAll(by(strings.NewReader("Off")), 3); string(got) != "Off" || err != nil {
			t.Errorf("at the limit: %q, %v", got, err)
		}
		if got, err := foreign.ReadAll(by(strings.NewReader("Off?")), 3); got != nil || !errors.Is(err, foreign.ErrTooLarge) {
			t.Errorf("over the limit: %q, %v", got, err)
		}
	}
}

func TestListsAreLimited(t *testing.T) {
	times := strings.Repeat
	for name, c := range map[string]struct {
		read    func(io.Reader, int) ([]byte, error)
		text    string
		refused bool
	}{
		"two long lists":     {foreign.ReadJSON, "[" + times("["+times(`{"a":1,"b":2},`, 40_000)+"0],", 2) + "0]", false},
		"commas in a string": {foreign.ReadJSON, `["\"` + times(",[", 60_000) + `"]`, false},
		"a list":             {foreign.ReadJSON, `{"a":"\\","b":[` + times("{},", 60_000), true},
		"a map":              {foreign.ReadJSON, "]{" + times(`"a":1,`, 60_000), true},
		"nested lists":       {foreign.ReadJSON, times("[", 101), true},
		"many elements":      {foreign.ReadXML, "<a>" + times("<b><c/><c/></b>", 40_000) + "</a>", false},
		"no XML":             {foreign.ReadXML, "<<", false},
		"too many elements":  {foreign.ReadXML, "<a>" + times("<b/>", 60_000), true},
		"many attributes":    {foreign.ReadXML, "<a" + times(` b=">"`, 60_000) + "/>", true},
		"nested elements":    {foreign.ReadXML, times("<a>", 101), true},
	} {
		got, err := c.read(strings.NewReader(c.text), 2<<20)
		if errors.Is(err, foreign.ErrTooLarge) != c.refused || (string(got) == c.text) == c.refused {
			t.Errorf("%s: %d bytes, %v", name, len(got), err)
		}
	}
}
