// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
	"github.com/holdfast-dev/holdfast/test/measure/bench/figures"
	"github.com/holdfast-dev/holdfast/test/measure/bench/medik8s"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
)

const (
	// serverBootTime is how long a real host is away after FAR has rebooted it. A host of the lab would be back before
	// FAR has finished, and its pod would go on there.
	serverBootTime = 3 * time.Minute
	// peerTimeout bounds a case in which the host loses power. The documented settings need six minutes.
	peerTimeout = 10 * time.Minute
)

// settings are those of medik8s' operators. Holdfast has none.
var settings = map[figures.Kind]medik8s.Settings{figures.Medik8sFastest: medik8s.Fastest, figures.Medik8sDocumented: medik8s.Documented}

// comparison runs the cases of "bench peers".
type comparison struct {
	*bench
	operators *medik8s.Operators
	options   peerOptions
}

// run runs the cases one after the other. A failed case is reported and skipped, and the next run repeats it.
func (p *comparison) run(ctx context.Context, cases []figures.PeerCase) error {
	for _, c := range cases {
		if err := p.attempt(ctx, c.String(), func(ctx context.Context) error { return p.runCase(ctx, c) }); err != nil {
			return errors.Join(err, p.skipped)
		}
	}
	return p.skipped
}

// runCase applies the fault to a host with an application that only the case's system looks after.
func (p *comparison) runCase(ctx context.Context, c figures.PeerCase) (err error) {
	r, host, err := p.place(ctx, c)
	if err != nil {
		return err
	}
	boot, err := host.BootID()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.restore(ctx, r, host, boot)) }()
	if err := host.SetBootTime(serverBootTime); err != nil {
		return err
	}
	if by, ok := settings[c.Kind]; ok {
		if err := p.operators.Watch(ctx, by); err != nil {
			return err
		}
	}
	if err := p.awaitFaultTime(ctx, c.Case, host.Name()); err != nil {
		return err
	}
	do := host.PowerOff
	if c.Fault == figures.KillKubelet {
		do = host.KillKubelet
	}
	failed, err := p.applyNamed(ctx, c.Fault, do, host, r)
	if err != nil {
		return err
	}
	return p.observe(ctx, c, failed[0])
}

// place returns the application on a host that may be lost: the guarded ledger for Holdfast, and a copy without guard
// for medik8s.
func (p *comparison) place(ctx context.Context, c figures.PeerCase) (runningCase, *lab.Host, error) {
	if c.Kind == figures.Holdfast {
		return p.prepare(ctx, p.cluster.App, c.Case)
	}
	if err := p.awaitHealthy(ctx); err != nil {
		return runningCase{}, nil, err
	}
	host, err := p.pickHost(ctx, c.Case, "", "")
	if err != nil {
		return runningCase{}, nil, err
	}
	p.runID++ // part of the application's name
	pod, err := p.startStock(ctx, c.Case, host.Name())
	if err != nil {
		return runningCase{}, nil, err
	}
	return runningCase{Case: c.Case, pod: pod, volume: pod.Labels["app"]}, host, nil
}

// observe waits until another host writes, or the time is over, and appends the row.
func (p *comparison) observe(ctx context.Context, c figures.PeerCase, r runningCase) error {
	row := figures.PeerRow{Commit: p.commit, PeerCase: c, T0: r.t0.Wall, LeaseAge: r.leaseAge, Host: r.host}
	within := peerTimeout
	if c.Fault == figures.KillKubelet {
		within = p.options.watch
	}
	limit, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	first, err := p.firstWrite(limit, r)
	until := first.Mono
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, context.DeadlineExceeded):
		until = mono.Nanoseconds()
	case err != nil:
		return err
	default:
		row.NewHost = first.Host
	}
	writers, err := p.cluster.VolumeWriters(ctx, r.volume, r.t0.Mono, until)
	if err != nil {
		return err
	}
	row.Observed, row.Pause = time.Duration(until-r.t0.Mono), longestPause(writers, r.t0.Mono, until)
	calls, err := p.cluster.BMCCalls(r.host, r.t0.Mono)
	if err != nil {
		return err
	}
	if offs := cluster.OffCommands(calls); len(offs) > 0 {
		row.SwitchedOff = time.Duration(offs[0].Mono - r.t0.Mono)
	}
	found, err := p.cluster.CheckVolume(ctx, r.volume)
	if err != nil {
		return err
	}
	row.Interleavings = len(found.Interleavings) - r.interleavings
	next := "nobody else"
	if row.NewHost != "" {
		next = row.NewHost
	}
	campaign.Logf("%s: nobody wrote for %.1f s; after %.0f s %s had taken over", c, row.Pause.Seconds(), row.Observed.Seconds(), next)
	return figures.AppendPeer(p.options.rows(), row)
}

// longestPause returns the longest time between two writes of anybody. Writers are in order.
func longestPause(writers []cluster.Writer, since, until int64) time.Duration {
	last, longest := since, time.Duration(0)
	for _, w := range writers {
		longest = max(longest, time.Duration(w.First-last), w.MaxGap)
		last = w.Last
	}
	return max(longest, time.Duration(until-last))
}

// restore undoes the fault and what the system did to the host, and ends the work of medik8s' operators. boot is the
// host's boot before the fault.
func (p *comparison) restore(ctx context.Context, r runningCase, host *lab.Host, boot string) error {
	now, err := host.BootID()
	if err != nil {
		return err
	}
	if now != boot { // FAR has switched it on, and it may still be booting for minutes
		if err := host.PowerOff(ctx); err != nil {
			return err
		}
	}
	if err := host.SetBootTime(0); err != nil {
		return err
	}
	if err := host.PowerOn(ctx); err != nil {
		return err
	}
	if err := host.StartKubelet(ctx); err != nil {
		return err
	}
	if r.app != nil {
		return p.restoreHost(ctx, host)
	}
	if err := p.stopStock(ctx, r.pod); err != nil {
		return err
	}
	return errors.Join(p.restoreHost(ctx, host), p.operators.Unwatch(ctx))
}
