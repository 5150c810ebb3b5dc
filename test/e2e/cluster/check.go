// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
	"github.com/holdfast-dev/holdfast/test/lab/events"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/lab/jsonl"
)

// LedgerReport is the result of ledger-check, which compares the array's log, the ledger's file and the client's
// acknowledgements.
type LedgerReport struct {
	Writers []struct {
		Host         string  `json:"host"`
		Boot         string  `json:"boot"`
		Epoch        uint64  `json:"epoch"`
		Count        int     `json:"count"`
		MaxGapMillis float64 `json:"maxGapMillis"`
	} `json:"writers"`
	Interleavings []json.RawMessage `json:"interleavings"`
	LostAcks      []json.RawMessage `json:"lostAcks"`
	RefusedWrites int               `json:"refusedWrites"`
	Acked         int               `json:"acked"`
	Lines         int               `json:"lines"`
}

// Violation returns an error for lost lines or two writers, or nil.
func (j LedgerReport) Violation() error {
	var err error
	if len(j.LostAcks) > 0 {
		err = fmt.Errorf("%d of %d acknowledged lines are lost, the first is %s", len(j.LostAcks), j.Acked, j.LostAcks[0])
	}
	if len(j.Interleavings) > 0 {
		err = errors.Join(err, fmt.Errorf("two writers at once: %s", j.Interleavings[0]))
	}
	if j.Acked == 0 || j.Lines == 0 {
		err = errors.Join(err, fmt.Errorf("nothing to check: %d lines, %d acknowledged", j.Lines, j.Acked))
	}
	return err
}

// CheckLedger runs ledger-check on all data that the app ever wrote. Ceph has no log of writes, so there the
// ledger's file and the acknowledgements are the only witnesses.
func (a *App) CheckLedger(ctx context.Context) (LedgerReport, error) {
	if a.Class == lab.CephClass {
		return a.checkOnCeph(ctx)
	}
	return a.cluster.checkArray(ctx, "--volume", a.Volume(), "--acks", a.acks)
}

// CheckVolume runs ledger-check on all data that was ever written to a volume, by any app. It does not know the
// acknowledgements.
func (s *Cluster) CheckVolume(ctx context.Context, volume string) (LedgerReport, error) {
	return s.checkArray(ctx, "--volume", volume)
}

// checkArray runs ledger-check on the array's own records.
func (s *Cluster) checkArray(ctx context.Context, of ...string) (LedgerReport, error) {
	if err := s.FlushArray(ctx); err != nil {
		return LedgerReport{}, err
	}
	return s.runLedgerCheck(ctx, append([]string{"--array-dir", filepath.Join(s.Lab.StateDir(), "array")}, of...)...)
}

func (s *Cluster) runLedgerCheck(ctx context.Context, args ...string) (LedgerReport, error) {
	var j LedgerReport
	var errs bytes.Buffer
	cmd := exec.CommandContext(ctx, s.programs.check, args...)
	cmd.Stderr = &errs
	out, err := cmd.Output()
	var exit *exec.ExitError
	if err != nil && (!errors.As(err, &exit) || exit.ExitCode() != 1) {
		return j, fmt.Errorf("ledger-check: %w: %s", err, errs.String())
	}
	if err := json.Unmarshal(out, &j); err != nil {
		return j, err
	}
	if (err != nil) != (len(j.LostAcks)+len(j.Interleavings) > 0) {
		return j, fmt.Errorf("ledger-check: exit code and report disagree: %s", out)
	}
	return j, nil
}

// FlushArray makes the array write its log, which may be 50 ms late.
func (s *Cluster) FlushArray(ctx context.Context) error {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", s.Lab.ArrayControl())
	}
	array := &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}, Timeout: 10 * time.Second}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://array/flush", nil)
	if err != nil {
		return err
	}
	response, err := array.Do(request)
	if err != nil {
		return fmt.Errorf("flush the array's log: %w", err)
	}
	if err := response.Body.Close(); err != nil || response.StatusCode/100 != 2 {
		return fmt.Errorf("flush the array's log: %s, %w", response.Status, err)
	}
	return nil
}

// Writer is the writes of one writer in a period, by the array's log.
type Writer struct {
	Host  string
	Boot  string
	Epoch uint64
	// Count is the number of successful writes. First and Last are their times, CLOCK_MONOTONIC in nanoseconds.
	Count       int
	First, Last int64
	// MaxGap is the longest time between two writes.
	MaxGap time.Duration
}

// Writers returns the writers to the app's volume, see Cluster.VolumeWriters.
func (a *App) Writers(ctx context.Context, since, until int64) ([]Writer, error) {
	return a.cluster.VolumeWriters(ctx, a.Volume(), since, until)
}

// VolumeWriters returns the writers to a volume between two moments, in the order of their first writes. Writes that the
// array refused do not count.
func (s *Cluster) VolumeWriters(ctx context.Context, volume string, since, until int64) ([]Writer, error) {
	if err := s.FlushArray(ctx); err != nil {
		return nil, err
	}
	type write struct {
		Mono   int64  `json:"mono"`
		Volume string `json:"volume"`
		Host   string `json:"host"`
		Boot   string `json:"boot"`
		Epoch  uint64 `json:"epoch"`
		Result string `json:"result"`
		Op     string `json:"op"`
	}
	var writers []Writer
	err := jsonl.Scan(filepath.Join(s.Lab.StateDir(), "array", "writes.jsonl"), func(line []byte) error {
		w, err := decode[write](line)
		if err != nil || w.Volume != volume || w.Result != "ok" || w.Op != "" || w.Mono < since || w.Mono > until {
			return err
		}
		i := slices.IndexFunc(writers, func(k Writer) bool { return k.Host == w.Host && k.Boot == w.Boot && k.Epoch == w.Epoch })
		if i < 0 {
			writers = append(writers, Writer{Host: w.Host, Boot: w.Boot, Epoch: w.Epoch, First: w.Mono, Last: w.Mono})
			i = len(writers) - 1
		}
		k := &writers[i]
		k.Count, k.MaxGap, k.Last = k.Count+1, max(k.MaxGap, time.Duration(w.Mono-k.Last)), w.Mono
		return nil
	})
	return writers, err
}

func decode[T any](line []byte) (T, error) {
	var v T
	if err := json.Unmarshal(line, &v); err != nil {
		return v, fmt.Errorf("%w: %s", err, line)
	}
	return v, nil
}

// BMCCalls returns the calls of the host's BMC since a moment, in order.
func (s *Cluster) BMCCalls(host string, since int64) ([]bmc.Call, error) {
	var calls []bmc.Call
	err := jsonl.Scan(filepath.Join(s.Lab.StateDir(), "bmc", host, "calls.jsonl"), func(line []byte) error {
		c, err := decode[bmc.Call](line)
		if err == nil && c.Mono >= since {
			calls = append(calls, c)
		}
		return err
	})
	return calls, err
}

// OffCommands selects the Off commands.
func OffCommands(calls []bmc.Call) []bmc.Call {
	return slices.DeleteFunc(slices.Clone(calls), func(c bmc.Call) bool { return c.Op != "set" || c.Value != "off" })
}

// PowerLosses counts how often the host lost its power since a moment, for any reason. An Off command to a host without
// power does not count.
func (s *Cluster) PowerLosses(host string, since int64) (int, error) {
	found, err := s.Lab.Events(events.Filter{Since: since, Sources: []events.Source{events.Faults}})
	n := 0
	for _, e := range found {
		if e.Fault != nil && e.Fault.Fault == "power-off" && e.Fault.Target == host && e.Fault.State == fault.Applied {
			n++
		}
	}
	return n, err
}

// Requests returns the API requests since a moment for which q is true.
func (s *Cluster) Requests(since int64, q events.Query) ([]events.Request, error) {
	q.Since = since
	return s.Lab.Requests(q)
}

// ByHoldfast reports whether Holdfast made the request.
func ByHoldfast(r events.Request) bool {
	return strings.HasPrefix(r.User, "system:serviceaccount:"+HoldfastNamespace+":")
}
