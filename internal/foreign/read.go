// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package foreign

import (
	"errors"
	"fmt"
	"io"
)

// MaxHeader limits the headers of an HTTP or gRPC answer, and its trailers.
const MaxHeader = 64 << 10

// ErrTooLarge means that somebody has answered, and that nothing is known of what it said.
var ErrTooLarge = errors.New("the answer exceeds a limit")

// Reader returns a reader that fails with ErrTooLarge if r has more than that many bytes. With io.LimitReader, the first
// part of such an answer would pass for all of it, or its end for a closed connection.
func Reader(r io.Reader, most int) io.Reader { return &reader{r: r, most: most} }

type reader struct {
	r          io.Reader
	most, read int
}

func (l *reader) Read(into []byte) (n int, err error) {
	if l.read <= l.most {
		n, err = l.r.Read(into[:min(len(into), l.most-l.read+1)])
	}
	if l.read += n; l.read > l.most {
		return max(0, n-1), fmt.Errorf("%w: it is larger than %d bytes", ErrTooLarge, l.most)
	}
	return n, err
}

// ReadAll returns all of an answer of at most that many bytes, or none of it.
func ReadAll(r io.Reader, most int) ([]byte, error) {
	answer, err := io.ReadAll(Reader(r, most))
	if err != nil {
		return nil, err
	}
	return answer, nil
}

// Tail is a writer that keeps the end of a program's output. It never fails, because the program must run to its end.
type Tail struct {
	// Most is how many bytes are kept.
	Most int
	// Secrets are hidden in them.
	Secrets []string

	kept    []byte
	written int64
}

// Write implements io.Writer.
func (t *Tail) Write(p []byte) (int, error) {
	need := t.Most
	for _, secret := range t.Secrets {
		need = max(need, t.Most+4*len(secret)) // one may begin before the part that is kept, and %q makes it longer
	}
	t.written += int64(len(p))
	if t.kept = append(t.kept, p[max(0, len(p)-need):]...); len(t.kept) > 2*need {
		t.kept = t.kept[:copy(t.kept, t.kept[len(t.kept)-need:])]
	}
	return len(p), nil
}

// String returns what is kept, with its line breaks.
func (t *Tail) String() string {
	return hide(string(t.kept), max(0, len(t.kept)-t.Most), len(t.kept), t.Secrets)
}

// Err returns an error that wraps ErrTooLarge if the beginning of the output was dropped.
func (t *Tail) Err() error {
	if t.written <= int64(t.Most) {
		return nil
	}
	return fmt.Errorf("%w: it is larger than %d bytes", ErrTooLarge, t.Most)
}
