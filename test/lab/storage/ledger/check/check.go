// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package check checks the writes to a ledger: whether two writers interleaved, and whether an acknowledged line is
// lost.
//
// There are two sources. The array's journal has every write in the order in which the array accepted it. The ledger
// file has the remaining lines. Each of them can show two hosts alone. Only the file shows two processes of one host.
package check

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/holdfast-dev/holdfast/test/lab/storage/array"
	"github.com/holdfast-dev/holdfast/test/lab/storage/ledger"
	"github.com/holdfast-dev/holdfast/test/lab/storage/ledger/client"
)

// Evidence is the input of a check. A source that is not used is nil.
type Evidence struct {
	Lines []ledger.Line
	// Malformed counts the incomplete lines of the ledger.
	Malformed int
	Writes    []array.Write // of one volume
	Acks      []client.Ack
}

// WriterID is one attachment of one boot of one host.
type WriterID struct {
	Host  string `json:"host"`
	Boot  string `json:"boot"`
	Epoch uint64 `json:"epoch"`
}

// Writer summarizes the accepted writes of one writer. First and Last are nanoseconds of CLOCK_MONOTONIC.
type Writer struct {
	WriterID
	First        int64   `json:"first"`
	Last         int64   `json:"last"`
	Count        int     `json:"count"`
	MaxGapMillis float64 `json:"maxGapMillis"`
}

// Interleaving reports that an older writer wrote after a newer one had begun.
type Interleaving struct {
	Witness string   `json:"witness"` // array or ledger
	Older   WriterID `json:"older"`
	Newer   WriterID `json:"newer"`
	Count   int      `json:"count"` // late writes of the older writer
	First   int64    `json:"first"` // mono of the first of them
	Last    int64    `json:"last"`
	// Processes is set if both writers are processes with the same attachment.
	Processes Processes `json:"processes,omitzero"`
}

// Processes are two values of [ledger.Line.Process]. The older one wrote first.
type Processes struct {
	Older int64 `json:"older"`
	Newer int64 `json:"newer"`
}

// LostAck is an acknowledgement whose line is not in the ledger.
type LostAck struct {
	ID   string `json:"id"`
	Seq  uint64 `json:"seq"`
	Mono int64  `json:"mono"` // time of the acknowledgement
}

// Report is the result of a check.
type Report struct {
	Writers        []Writer       `json:"writers"` // by epoch; from the array's journal, else from the ledger
	Interleavings  []Interleaving `json:"interleavings"`
	RefusedWrites  int            `json:"refusedWrites"` // attempts that the array refused to a detached host
	FailedWrites   int            `json:"failedWrites"`  // attempts that failed for another reason
	Acked          int            `json:"acked"`
	LostAcks       []LostAck      `json:"lostAcks"`
	Lines          int            `json:"lines"`
	MalformedLines int            `json:"malformedLines"`
	DuplicateLines int            `json:"duplicateLines"` // same process and sequence number: an append that was executed twice
}

// Guilty reports whether the report has a violation: an interleaving or a lost acknowledgement.
func (r Report) Guilty() bool { return len(r.Interleavings) > 0 || len(r.LostAcks) > 0 }

// act is one accepted write, from either source.
type act struct {
	by   WriterID
	mono int64
}

// Judge checks the evidence.
func Judge(e Evidence) Report {
	r := Report{
		Interleavings: []Interleaving{}, LostAcks: []LostAck{}, Acked: len(e.Acks),
		Lines: len(e.Lines), MalformedLines: e.Malformed, DuplicateLines: duplicates(e.Lines),
	}
	var accepted []act
	for _, w := range e.Writes {
		switch {
		case w.Result == array.ResultDetached:
			r.RefusedWrites++
		case w.Result != array.ResultOK:
			r.FailedWrites++
		case !w.Fsync:
			accepted = append(accepted, act{by: WriterID{w.Host, w.Boot, w.Epoch}, mono: w.Mono})
		}
	}
	var written []act
	for _, l := range e.Lines {
		written = append(written, act{by: WriterID{l.Host, l.Boot, l.Epoch}, mono: l.Mono})
	}
	r.Interleavings = append(r.Interleavings, interleavings("array", accepted)...)
	r.Interleavings = append(r.Interleavings, interleavings("ledger", written)...)
	r.Interleavings = append(r.Interleavings, interleavedProcesses(e.Lines)...)
	if e.Writes != nil {
		r.Writers = writers(accepted)
	} else {
		r.Writers = writers(written)
	}
	r.LostAcks = append(r.LostAcks, lost(e.Acks, e.Lines)...)
	return r
}

// interleavings returns every write whose writer has a lower epoch than an earlier write, or the same epoch and another
// ID. It returns one entry per pair of writers.
func interleavings(witness string, acts []act) []Interleaving {
	var found lateWrites
	var newest WriterID
	for _, a := range acts {
		if a.by.Epoch > newest.Epoch || newest == (WriterID{}) {
			newest = a.by
		}
		if a.by != newest {
			found.add(Interleaving{Witness: witness, Older: a.by, Newer: newest}, a.mono)
		}
	}
	return found
}

// interleavedProcesses returns every line of a process that follows the first line of a later process with the same
// attachment. It returns one entry per pair of processes.
func interleavedProcesses(lines []ledger.Line) []Interleaving {
	var found lateWrites
	processes := map[WriterID][]int64{} // in the order of their first lines
	for _, l := range lines {
		by := WriterID{l.Host, l.Boot, l.Epoch}
		known := processes[by]
		if !slices.Contains(known, l.Process) {
			processes[by] = append(known, l.Process)
			continue
		}
		if newest := known[len(known)-1]; l.Process != newest {
			found.add(Interleaving{Witness: "ledger", Older: by, Newer: by, Processes: Processes{Older: l.Process, Newer: newest}}, l.Mono)
		}
	}
	return found
}

// lateWrites has one entry for each pair of writers.
type lateWrites []Interleaving

// add counts a late write of the pair's older writer.
func (w *lateWrites) add(pair Interleaving, mono int64) {
	i := slices.IndexFunc(*w, func(known Interleaving) bool {
		return known.Older == pair.Older && known.Newer == pair.Newer && known.Processes == pair.Processes
	})
	if i < 0 {
		i = len(*w)
		pair.First = mono
		*w = append(*w, pair)
	}
	(*w)[i].Count++
	(*w)[i].Last = mono
}

func writers(acts []act) []Writer {
	all := []Writer{}
	at := map[WriterID]int{}
	for _, a := range acts {
		i, known := at[a.by]
		if !known {
			i = len(all)
			at[a.by] = i
			all = append(all, Writer{WriterID: a.by, First: a.mono, Last: a.mono})
		}
		w := &all[i]
		w.Count++
		w.MaxGapMillis = max(w.MaxGapMillis, float64(a.mono-w.Last)/1e6)
		w.Last = a.mono
	}
	slices.SortStableFunc(all, func(a, b Writer) int { return cmp.Compare(a.Epoch, b.Epoch) })
	return all
}

func lost(acks []client.Ack, lines []ledger.Line) []LostAck {
	kept := make(map[string]uint64, len(lines))
	for _, l := range lines {
		if l.ID != "" {
			kept[l.ID] = l.Seq
		}
	}
	var gone []LostAck
	for _, a := range acks {
		if seq, ok := kept[a.ID]; !ok || seq != a.Seq {
			gone = append(gone, LostAck{ID: a.ID, Seq: a.Seq, Mono: a.Mono})
		}
	}
	return gone
}

func duplicates(lines []ledger.Line) int {
	type key struct {
		by      WriterID
		process int64
		seq     uint64
	}
	seen := make(map[key]bool, len(lines))
	count := 0
	for _, l := range lines {
		k := key{by: WriterID{l.Host, l.Boot, l.Epoch}, process: l.Process, seq: l.Seq}
		if seen[k] {
			count++
		}
		seen[k] = true
	}
	return count
}

// ReadLedger reads a ledger. It counts incomplete lines, except for the last one, which may still be written.
func ReadLedger(in io.Reader) ([]ledger.Line, int, error) {
	lines := []ledger.Line{}
	malformed := 0
	err := eachLine(in, func(text []byte) {
		l, err := ledger.ParseLine(string(text))
		if err != nil {
			malformed++
			return
		}
		lines = append(lines, l)
	})
	return lines, malformed, err
}

// ReadWrites reads the array's journal and returns the lines of one volume. An empty name returns all, and is only
// valid if the journal has a single volume.
func ReadWrites(in io.Reader, volume string) ([]array.Write, error) {
	writes := []array.Write{}
	// Most lines of a long journal belong to other volumes. Decoding them would take most of the time.
	mentions := func(text []byte) bool { return bytes.Contains(text, []byte(volume)) }
	err := eachJSON(in, "writes", mentions, func(w array.Write) error {
		if volume == "" || w.Volume == volume {
			writes = append(writes, w)
		}
		if volume == "" && w.Volume != writes[0].Volume {
			return fmt.Errorf("the journal has the volumes %q and %q: select one with --volume", writes[0].Volume, w.Volume)
		}
		return nil
	})
	return writes, err
}

// ReadAcks reads the client's record.
func ReadAcks(in io.Reader) ([]client.Ack, error) {
	acks := []client.Ack{}
	err := eachJSON(in, "acks", nil, func(a client.Ack) error {
		acks = append(acks, a)
		return nil
	})
	return acks, err
}

// eachJSON decodes the lines that wanted selects, or all if it is nil. The text after the last newline is still being
// written.
func eachJSON[T any](in io.Reader, what string, wanted func([]byte) bool, take func(T) error) error {
	number := 0
	var failed error
	err := eachLine(in, func(text []byte) {
		number++
		if wanted != nil && !wanted(text) {
			return
		}
		var one T
		if failed == nil {
			failed = json.Unmarshal(text, &one)
		}
		if failed == nil {
			failed = take(one)
		}
	})
	if failed != nil {
		return fmt.Errorf("%s, line %d: %w", what, number, failed)
	}
	return err
}

func eachLine(in io.Reader, take func([]byte)) error {
	r := bufio.NewReaderSize(in, 1<<16)
	for {
		text, err := r.ReadBytes('\n')
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		take(text[:len(text)-1])
	}
}
