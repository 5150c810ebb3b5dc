// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab/storage/stamp"
	"github.com/holdfast-dev/holdfast/test/lab/storage/wire"
)

const (
	// freshFor is how long the ledger is ready after a successful append.
	freshFor = time.Second
	// retryEvery is the time between attempts while appends fail.
	retryEvery = 100 * time.Millisecond
	// tailBytes is more than the length of any line.
	tailBytes = 1024
)

// Config has the file and the timing of a Writer.
type Config struct {
	Path     string        // the ledger's file, on a volume of the array
	Interval time.Duration // between lines without a client
	Host     string        // if not empty, the mount must belong to this host at the array
	// OwnEpoch is for a volume that is not the array's. The writer then signs with Host, and its epoch is the microsecond
	// of its start on the monotonic clock, so a successor has a higher one.
	OwnEpoch bool
}

// Writer appends to one file, from one goroutine. It repeats a failed append on the same path, never on another one,
// until it ends. It takes no lock, so nothing but the cluster keeps a second process from the file.
type Writer struct {
	config   Config
	requests chan request
	started  time.Duration // on the monotonic clock

	file *os.File // used by Run only, like next
	next Line     // the writer, and the next sequence number

	mu    sync.Mutex
	state Status
	last  time.Time // time of the last successful append
}

// Status is the answer to GET /status.
type Status struct {
	Ready bool   `json:"ready"`
	Host  string `json:"host"`
	Boot  string `json:"boot"`
	Epoch uint64 `json:"epoch"`
	Seq   uint64 `json:"seq"` // last written sequence number
	Error string `json:"error,omitempty"`
}

type request struct {
	ctx    context.Context // the client's timeout applies to its request
	id     string
	answer chan<- Receipt
}

// Receipt acknowledges a line: it is in the file, and fsync has returned.
type Receipt struct {
	Seq   uint64 `json:"seq"`
	ID    string `json:"id"`
	Host  string `json:"host"`
	Epoch uint64 `json:"epoch"`
}

// NewWriter returns a writer. It opens the file in Run.
func NewWriter(config Config) *Writer {
	return &Writer{config: config, requests: make(chan request), started: time.Duration(stamp.Now().Mono), state: Status{Error: "nothing was appended yet"}}
}

// Append writes a line for a client and returns once it is safe, or with the error of ctx.
func (w *Writer) Append(ctx context.Context, id string) (Receipt, error) {
	if err := CheckID(id); err != nil {
		return Receipt{}, err
	}
	answer := make(chan Receipt, 1)
	select {
	case w.requests <- request{ctx: ctx, id: id, answer: answer}:
	case <-ctx.Done():
		return Receipt{}, ctx.Err()
	}
	select {
	case r := <-answer:
		return r, nil
	case <-ctx.Done():
		return Receipt{}, ctx.Err()
	}
}

// Status returns the state of the writer.
func (w *Writer) Status() Status {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.state
	s.Ready = !w.last.IsZero() && time.Since(w.last) <= freshFor
	if !s.Ready && s.Error == "" {
		s.Error = fmt.Sprintf("the running append has been waiting since %s ago", time.Since(w.last).Round(time.Millisecond))
	}
	return s
}

// Run appends a line every Interval, and one for each client, until ctx is done.
func (w *Writer) Run(ctx context.Context) {
	defer w.close()
	pace := time.NewTicker(w.config.Interval)
	defer pace.Stop()
	for {
		var asked *request
		select {
		case <-ctx.Done():
			return
		case <-pace.C:
		case r := <-w.requests:
			asked = &r
		}
		if err := w.step(asked); err != nil {
			w.failed(err)
			if !pause(ctx) {
				return
			}
		}
	}
}

// pause waits before the next attempt. It returns false if ctx is done.
func pause(ctx context.Context) bool {
	t := time.NewTimer(retryEvery)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}

// step appends one line, for a client or for the ledger itself. The client gets the receipt after fsync. If that fails
// it gets no answer, and its request times out.
func (w *Writer) step(asked *request) error {
	if asked != nil && asked.ctx.Err() != nil {
		return nil // the client no longer waits
	}
	if w.file == nil {
		if err := w.open(); err != nil {
			return err
		}
	}
	line := w.next
	line.Mono = stamp.Now().Mono
	if asked != nil {
		line.ID = asked.id
	}
	if err := w.append(line, asked != nil); err != nil {
		w.close()
		return err
	}
	w.next.Seq++
	w.succeeded()
	if asked != nil {
		asked.answer <- Receipt{Seq: line.Seq, ID: line.ID, Host: line.Host, Epoch: line.Epoch}
	}
	return nil
}

func (w *Writer) append(line Line, fsync bool) error {
	if _, err := w.file.WriteString(line.String() + "\n"); err != nil || !fsync {
		return err
	}
	return w.file.Sync()
}

// identity returns the host, boot and epoch with which the writer signs its lines.
func (w *Writer) identity() (me wire.SessionRecord, err error) {
	if w.config.OwnEpoch {
		return wire.SessionRecord{Host: cmp.Or(w.config.Host, "-"), Boot: "-", Epoch: uint64(w.started.Microseconds())}, nil //nolint:gosec // not negative
	}
	b, err := os.ReadFile(filepath.Join(filepath.Dir(w.config.Path), ".array", "session"))
	if err != nil {
		return me, fmt.Errorf("%w: the ledger's directory must be a volume of the array", err)
	}
	if err := json.Unmarshal(b, &me); err != nil {
		return me, fmt.Errorf("the array's session record: %w", err)
	}
	if w.config.Host != "" && w.config.Host != me.Host {
		return me, fmt.Errorf("this runs on host %q, but the array knows the mount as host %q: start the CSI node plugin with --host %s", w.config.Host, me.Host, w.config.Host)
	}
	return me, nil
}

// open opens the file and continues after its last line.
func (w *Writer) open() error {
	me, err := w.identity()
	if err != nil {
		return err
	}
	f, err := os.OpenFile(w.config.Path, os.O_RDWR|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	seq, err := resume(f)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	w.file = f
	w.next = Line{Host: me.Host, Boot: me.Boot, Epoch: me.Epoch, Process: w.started.Nanoseconds(), Seq: seq}
	slog.Info("appending", "path", w.config.Path, "host", me.Host, "boot", me.Boot, "epoch", me.Epoch, "process", w.next.Process, "seq", seq)
	return nil
}

// resume returns the sequence number after the last line, and ends an incomplete line.
func resume(f *os.File) (uint64, error) {
	st, err := f.Stat()
	if err != nil {
		return 0, err
	}
	tail := make([]byte, min(st.Size(), tailBytes))
	if _, err := f.ReadAt(tail, st.Size()-int64(len(tail))); err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	text := string(tail)
	if text != "" && !strings.HasSuffix(text, "\n") {
		if _, err := f.WriteString("\n"); err != nil {
			return 0, err
		}
	}
	lines := strings.Split(text, "\n")
	for i := len(lines) - 2; i >= 0; i-- { // the text after the last newline is incomplete
		if last, err := ParseLine(lines[i]); err == nil {
			return last.Seq + 1, nil
		}
	}
	return 1, nil
}

func (w *Writer) close() {
	if w.file != nil {
		_ = w.file.Close() // write and fsync have reported all errors that matter
		w.file = nil
	}
}

func (w *Writer) succeeded() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.last = time.Now()
	w.state = Status{Host: w.next.Host, Boot: w.next.Boot, Epoch: w.next.Epoch, Seq: w.next.Seq - 1}
}

func (w *Writer) failed(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.state.Error != err.Error() {
		slog.Error("the append failed, trying on", "path", w.config.Path, "err", err)
	}
	w.state.Error = err.Error()
}
