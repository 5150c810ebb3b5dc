// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/jsonl"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
	"github.com/holdfast-dev/holdfast/test/measure/bench/figures"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
)

const (
	// writeInterval is the time between two writes of the outage's application.
	writeInterval = 50 * time.Millisecond
	// observedAfter is how long the application is observed after the recovery, because a returning kubelet checks its
	// containers.
	observedAfter = time.Minute
)

// kubeletOutage is a running case in which the host of a guarded application has no kubelet.
type kubeletOutage struct {
	app  *cluster.App
	pod  *corev1.Pod
	host *lab.Host
	t0   mono.Stamp
	// interleavings and lost are the violations that the volume already had.
	interleavings, lost int
}

// beginOutage starts the application on a host of its own, and kills the kubelet there.
func (b *bench) beginOutage(ctx context.Context) error {
	a, err := b.cluster.StartApp(ctx, cluster.AppSpec{Name: "steady", Kind: "StatefulSet", Class: "enforcing", Interval: writeInterval.String()})
	if err != nil {
		return err
	}
	now, err := a.CurrentPod(ctx)
	if err != nil {
		return err
	}
	host, err := b.pickHost(ctx, figures.Case{}, a.Name, now.Spec.NodeName)
	if err != nil {
		return err
	}
	placed, err := b.cluster.MoveApps(ctx, host.Name(), a)
	if err != nil {
		return err
	}
	if err := errors.Join(b.awaitHealthy(ctx), a.AwaitReady(ctx)); err != nil {
		return err
	}
	before, err := a.CheckLedger(ctx)
	if err != nil {
		return err
	}
	since := mono.Nanoseconds()
	if err := host.KillKubelet(ctx); err != nil {
		return err
	}
	o := &kubeletOutage{app: a, pod: placed[0], host: host, interleavings: len(before.Interleavings), lost: len(before.LostAcks)}
	b.outage = o
	if o.t0, err = b.faultBegan("kill-kubelet", host.Name(), since); err != nil {
		return err
	}
	campaign.Logf("outage: %s has no kubelet for %s", host.Name(), b.o.outage)
	return nil
}

// endOutage waits for the end of the outage and starts the kubelet again. It appends the row after a healthy period.
func (b *bench) endOutage(ctx context.Context) error {
	o := b.outage
	if err := wait(ctx, b.o.outage-time.Duration(mono.Nanoseconds()-o.t0.Mono)); err != nil {
		return err
	}
	back, revive := mono.Nanoseconds(), o.host.StartKubelet
	if !o.host.Powered() { // the host was fenced, and the effect of that counts
		revive = o.host.PowerOn
	}
	if err := revive(ctx); err != nil {
		return err
	}
	b.outage = nil
	soon, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	returned := errors.Join(b.awaitHealthy(soon), b.cluster.AwaitNoOpenIncident(soon), o.app.AwaitReady(soon)) // the row counts, even if the recovery failed
	if err := wait(ctx, observedAfter); err != nil {
		return err
	}
	row, err := b.outageRow(ctx, o, back)
	if err != nil {
		return errors.Join(returned, err)
	}
	campaign.Logf("outage: kubelet dead for %s; longest pause %s, down for %s, %d restarts, %d acknowledged lines lost, no endpoint for at most %s", row.Length, row.Pause, row.Down, row.Restarts, row.Lost, row.Gap)
	return errors.Join(returned, figures.AppendOutage(b.o.outages(), row), o.app.Remove(ctx))
}

// outageRow checks the whole period by the array's log, the ledger, its client, the watch of its Service, and the
// container's status.
func (b *bench) outageRow(ctx context.Context, o *kubeletOutage, back int64) (figures.Outage, error) {
	until := mono.Nanoseconds()
	row := figures.Outage{Commit: b.commit, Seed: b.o.seed, Timings: string(b.cluster.Lab.Timings()), T0: o.t0.Wall, Host: o.host.Name(), Interval: writeInterval,
		Length: time.Duration(back - o.t0.Mono), After: time.Duration(until - back)}
	found, err := o.app.CheckLedger(ctx) // also flushes the array's log
	if err != nil {
		return row, err
	}
	row.Lost, row.Interleavings = len(found.LostAcks)-o.lost, len(found.Interleavings)-o.interleavings
	writes, err := b.writesTo(o.app.Volume(), o.t0.Mono, until)
	if err != nil {
		return row, err
	}
	row.Writes = len(writes)
	row.Pause, row.Down = figures.Pauses(writes, o.t0.Mono, until)
	row.PauseAfter, row.DownAfter = figures.Pauses(writes, back, until)
	acks, err := o.app.Acks(o.t0.Mono)
	if err != nil {
		return row, err
	}
	var at []int64
	for _, a := range acks {
		at = append(at, a.Mono)
	}
	row.Acked = len(at)
	row.LongestUnserved, _ = figures.Pauses(at, o.t0.Mono, until)
	var turns []figures.EndpointChange
	for _, c := range o.app.Endpoints.Changes() {
		turns = append(turns, figures.EndpointChange{Mono: c.Mono, Ready: len(c.Ready) > 0})
	}
	for i, turn := range turns[:max(0, len(turns)-1)] {
		if !turn.Ready && turn.Mono >= o.t0.Mono {
			campaign.Logf("outage: no endpoint for %s, from %s after the kubelet's death on", time.Duration(turns[i+1].Mono-turn.Mono), time.Duration(turn.Mono-o.t0.Mono))
		}
	}
	row.Gap, row.Gaps = figures.Gaps(turns, o.t0.Mono, until)
	row.GapAfter, _ = figures.Gaps(turns, back, until)
	row.Restarts, err = b.restarts(ctx, o.pod)
	return row, err
}

// writesTo returns the times at which the array accepted a write to the volume. It prints every pause longer than half
// the limit for downtime, with the number of writes to other volumes. If there were none, the machine itself may have
// stalled.
func (b *bench) writesTo(volume string, since, until int64) ([]int64, error) {
	var at []int64
	others := 0 // writes to other volumes since the last one to this volume
	err := jsonl.Scan(b.journalPath(), func(line []byte) error {
		var w write
		if err := json.Unmarshal(line, &w); err != nil {
			return fmt.Errorf("%w: %s", err, line)
		}
		if w.Result != "ok" || w.Op != "" || w.Mono < since || w.Mono > until {
			return nil
		}
		if w.Volume != volume {
			others++
			return nil
		}
		if n := len(at); n > 0 && time.Duration(w.Mono-at[n-1]) >= figures.MaxPause/2 {
			campaign.Logf("outage: no write for %s, from %s after the kubelet's death on; others wrote %d times meanwhile", time.Duration(w.Mono-at[n-1]), time.Duration(at[n-1]-since), others)
		}
		at, others = append(at, w.Mono), 0
		return nil
	})
	return at, err
}

// restarts returns how often the pod's container was restarted since then, by its status. A replaced pod counts as one
// more.
func (b *bench) restarts(ctx context.Context, before *corev1.Pod) (int, error) {
	var now corev1.Pod
	if err := b.cluster.Client.Get(ctx, client.ObjectKeyFromObject(before), &now); err != nil {
		return 0, err
	}
	if len(before.Status.ContainerStatuses) != 1 || len(now.Status.ContainerStatuses) != 1 {
		return 0, fmt.Errorf("%s has %d containers and had %d, want one", now.Name, len(now.Status.ContainerStatuses), len(before.Status.ContainerStatuses))
	}
	was, is := before.Status.ContainerStatuses[0], now.Status.ContainerStatuses[0]
	if now.UID != before.UID {
		return 1 + int(is.RestartCount), nil
	}
	n := int(is.RestartCount - was.RestartCount)
	if n == 0 && is.ContainerID != was.ContainerID {
		n = 1
	}
	return n, nil
}
