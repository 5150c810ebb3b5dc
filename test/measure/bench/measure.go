// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/events"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
	"github.com/holdfast-dev/holdfast/test/measure/bench/figures"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
)

// runningCase is a case whose host is lost, or will be soon.
type runningCase struct {
	figures.Case
	// app is the application if it is guarded. clients have connections to it.
	app     *cluster.App
	clients []*cluster.Connection
	// confirmAfter is the confirmation time of its guard.
	confirmAfter time.Duration
	pod          *corev1.Pod // the application's pod before the fault
	volume       string
	host         string
	t0           mono.Stamp
	// leaseAge is the age of the host's lease at t0.
	leaseAge time.Duration
	// journal is the length of the array's log of writes at t0.
	journal int64
	// interleavings is how often the volume had two writers at once before.
	interleavings int
}

// write has the needed fields of a line in the array's log.
type write struct {
	Mono   int64  `json:"mono"`
	Volume string `json:"volume"`
	Host   string `json:"host"`
	Result string `json:"result"`
	Op     string `json:"op"`
}

func (b *bench) journalPath() string {
	return filepath.Join(b.cluster.Lab.StateDir(), "array", "writes.jsonl")
}

func (b *bench) journalSize() (int64, error) {
	stat, err := os.Stat(b.journalPath())
	if err != nil {
		return 0, err
	}
	return stat.Size(), nil
}

// measure waits for the application's first write on another host or the end of the time limit, and appends the row.
func (b *bench) measure(ctx context.Context, p runningCase, within time.Duration) error {
	row := figures.Row{Commit: b.commit, Case: p.Case, Timings: string(b.cluster.Lab.Timings()), T0: p.t0.Wall, LeaseAge: p.leaseAge, Host: p.host,
		Outcome: figures.Recovered, ConfirmAfter: p.confirmAfter, Clients: len(p.clients), Marks: map[figures.Mark]time.Duration{}}
	limit, cancel := context.WithTimeout(ctx, within-time.Duration(mono.Nanoseconds()-p.t0.Mono))
	defer cancel()
	first, err := b.firstWrite(limit, p)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, context.DeadlineExceeded):
		row.Outcome, row.CensoredAt = figures.Censored, within
	case err != nil:
		return err
	default:
		row.NewHost = first.Host
		row.Marks[figures.FirstWrite] = time.Duration(first.Mono - p.t0.Mono)
		b.markStart(ctx, p, row)
	}
	p.markClients(ctx, row)
	if err := b.markPath(p, row); err != nil {
		return err
	}
	found, err := b.cluster.CheckVolume(ctx, p.volume)
	if err != nil {
		return err
	}
	row.Interleavings = len(found.Interleavings) - p.interleavings
	return b.appendRow(row, p.volume, len(found.Interleavings))
}

// appendRow appends the row to the file and prints it. The volume has been checked before.
func (b *bench) appendRow(row figures.Row, volume string, quarrels int) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.interleavings[volume] = quarrels
	var way []string
	for _, m := range slices.Concat(figures.Marks, []figures.Mark{figures.EndpointOut}, figures.ConnectionMarks) {
		if d, ok := row.Marks[m]; ok {
			way = append(way, fmt.Sprintf("%s %.2f", m, d.Seconds()))
		}
	}
	campaign.Logf("%s case %d: %s; %s", row.Kind, row.Number, row.Outcome, strings.Join(way, ", "))
	return figures.Append(b.o.rows(), row)
}

// firstWrite follows the array's log until another host than the lost one has written to the volume.
func (b *bench) firstWrite(ctx context.Context, p runningCase) (write, error) {
	file, err := os.Open(b.journalPath())
	if err != nil {
		return write{}, err
	}
	defer file.Close()
	from := max(0, p.journal-64<<10) // the last line may be incomplete; lines before t0 do not count
	if _, err := file.Seek(from, io.SeekStart); err != nil {
		return write{}, err
	}
	lines := &logReader{from: bufio.NewReaderSize(file, 64<<10), partial: from > 0}
	var first write
	err = await.Every(ctx, 200*time.Millisecond, "a write to "+p.volume+" on another host than "+p.host, func() (bool, error) {
		return lines.find(p.volume, func(w write) bool {
			first = w
			return w.Mono > p.t0.Mono && w.Host != p.host && w.Result == "ok" && w.Op == ""
		})
	})
	return first, err
}

// logReader reads a growing file by lines.
type logReader struct {
	from    *bufio.Reader
	rest    []byte
	partial bool // the first line may be incomplete
}

// find searches the existing writes to the volume for the first one that matches.
func (t *logReader) find(volume string, wanted func(write) bool) (bool, error) {
	mark := []byte(`"volume":"` + volume + `"`)
	for {
		part, err := t.from.ReadSlice('\n')
		t.rest = append(t.rest, part...)
		switch {
		case errors.Is(err, io.EOF):
			return false, nil
		case errors.Is(err, bufio.ErrBufferFull):
			continue
		case err != nil:
			return false, err
		}
		line, whole := t.rest, !t.partial
		t.rest, t.partial = t.rest[:0], false
		if !whole || !bytes.Contains(line, mark) {
			continue
		}
		var w write
		if err := json.Unmarshal(line, &w); err != nil {
			return false, fmt.Errorf("%w: %s", err, line)
		}
		if wanted(w) {
			return true, nil
		}
	}
}

// markStart records when the successor's process started, by /proc. If the process has already ended there is no mark.
func (b *bench) markStart(ctx context.Context, p runningCase, row figures.Row) {
	var pods corev1.PodList
	if err := b.cluster.Client.List(ctx, &pods, client.InNamespace(p.pod.Namespace)); err != nil {
		return
	}
	for i := range pods.Items {
		next := &pods.Items[i]
		if next.UID == p.pod.UID || next.Labels["app"] != p.pod.Labels["app"] || next.Spec.NodeName != row.NewHost {
			continue
		}
		process, err := b.cluster.ProcessOf(next, "ledger")
		if err != nil {
			continue
		}
		row.Marks[figures.Started] = time.Duration(monoOfTicks(process.Start) - p.t0.Mono)
	}
}

// monoOfTicks converts /proc's start time, in hundredths of a second since boot, to CLOCK_MONOTONIC. The difference is
// the time that the machine was suspended.
func monoOfTicks(ticks uint64) int64 {
	var boot unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &boot); err != nil {
		panic("CLOCK_BOOTTIME cannot be read: " + err.Error()) // every Linux kernel has this clock
	}
	return int64(ticks)*int64(10*time.Millisecond) - (boot.Nano() - mono.Nanoseconds())
}

// markPath records the marks from the API's audit log, the BMC and the array.
func (b *bench) markPath(p runningCase, row figures.Row) error {
	mark := func(m figures.Mark, at int64) {
		if _, there := row.Marks[m]; !there && at >= p.t0.Mono {
			row.Marks[m] = time.Duration(at - p.t0.Mono)
		}
	}
	if p.Kind.ByHoldfast() {
		calls, err := b.cluster.BMCCalls(p.host, p.t0.Mono)
		if err != nil {
			return err
		}
		if offs := cluster.OffCommands(calls); len(offs) > 0 {
			mark(figures.Commanded, offs[0].Mono)
		}
	}
	volumes, err := b.cluster.Lab.Events(events.Filter{Since: p.t0.Mono, Sources: []events.Source{events.Volumes}})
	if err != nil {
		return err
	}
	for _, e := range volumes {
		switch v := e.Volume; {
		case v == nil || v.Volume != p.volume:
		case v.Event == "detach" && v.Host == p.host:
			mark(figures.Detached, e.Mono)
		case v.Event == "mount" && v.Host == row.NewHost:
			mark(figures.Mounted, e.Mono)
		}
	}
	asked, err := b.cluster.Requests(p.t0.Mono, events.Query{Match: func(r events.Request) bool { return r.Mutating() && r.Code < 300 }})
	for _, r := range asked {
		switch m, ok := markOf(p, r); {
		case !ok:
		case m == figures.Deleted:
			row.Marks[m] = time.Duration(r.Mono - p.t0.Mono) // a pod with a finalizer is gone after the last request
		case m == figures.Opened:
			mark(figures.Suspected, r.Received) // at the latest: endpoint and incident are written in any order
			mark(m, r.Mono)
		case m == figures.Suspected:
			mark(m, r.Received)
		default:
			mark(m, r.Mono)
		}
	}
	return err
}

// markOf returns the mark of a successful request, if it has one.
func markOf(p runningCase, r events.Request) (figures.Mark, bool) {
	name, stock := p.pod.Labels["app"], !p.Kind.ByHoldfast()
	switch {
	case r.Resource == "pods" && r.Subresource == "binding" && r.Namespace == p.pod.Namespace && (r.Name == p.pod.Name || strings.HasPrefix(r.Name, name+"-")):
		return figures.Bound, true
	case r.Resource == "pods" && r.Namespace == p.pod.Namespace && r.Name == p.pod.Name && r.Subresource == "" && returnedObject(r).UID == string(p.pod.UID):
		return figures.Deleted, r.Verb == "delete" || r.Verb == "patch" && !stock && returnedObject(r).DeletionTimestamp != nil
	case stock && r.Resource == "nodes" && r.Name == p.host && returnedObject(r).ready() == corev1.ConditionUnknown && r.Subresource == "status":
		return figures.Suspected, true
	case p.Kind == figures.ManualTaint && r.Resource == "nodes" && r.Name == p.host && bytes.Contains(r.Sent, []byte(v1alpha1.TaintOutOfService)):
		return figures.Proven, true
	case stock || !cluster.ByHoldfast(r):
		return "", false
	case r.Resource == "pods" && r.Subresource == "status" && r.Name == p.pod.Name && bytes.Contains(r.Sent, []byte("HoldfastStopsServing")):
		return figures.Suspected, true
	case r.Resource == "hostincidents" && r.Verb == "create" && bytes.Contains(r.Sent, []byte(`"`+p.host+`"`)):
		return figures.Opened, true
	case r.Resource == "hostincidents" && r.Subresource == "status" && returnedObject(r).proves(p.host):
		return figures.Proven, true
	}
	return "", false
}

// object has the fields of an object that the marks need.
type object struct {
	UID               string
	DeletionTimestamp *time.Time
	node              string
	proof             bool
	conditions        []corev1.NodeCondition
}

// returnedObject parses the object that a request returned. It is empty if that fails.
func returnedObject(r events.Request) object {
	var o struct {
		Metadata struct {
			UID               string     `json:"uid"`
			DeletionTimestamp *time.Time `json:"deletionTimestamp"`
		} `json:"metadata"`
		Spec struct {
			NodeName string `json:"nodeName"`
		} `json:"spec"`
		Status struct {
			Proof      *json.RawMessage       `json:"proof"`
			Conditions []corev1.NodeCondition `json:"conditions"`
		} `json:"status"`
	}
	_ = json.Unmarshal(r.Returned, &o) // a Status or an empty answer has no mark
	return object{o.Metadata.UID, o.Metadata.DeletionTimestamp, o.Spec.NodeName, o.Status.Proof != nil, o.Status.Conditions}
}

func (o object) ready() corev1.ConditionStatus {
	i := slices.IndexFunc(o.conditions, func(c corev1.NodeCondition) bool { return c.Type == corev1.NodeReady })
	if i < 0 {
		return ""
	}
	return o.conditions[i].Status
}

func (o object) proves(host string) bool { return o.proof && o.node == host }
