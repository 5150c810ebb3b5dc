// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
	"github.com/holdfast-dev/holdfast/test/measure/results"
)

// The rates of the CSI attacher, in requests a second: its default, and one at which it is no longer the slowest part.
const (
	defaultAttacherRate = 5
	raisedAttacherRate  = 100
)

// fullOptions are the flags of "bench full".
type fullOptions struct {
	campaign.Options
	n, apps int
	// onlyRaised leaves out the setups with the attacher's default rate.
	onlyRaised bool
	// beside is an earlier commit, whose manager is measured in a second lab.
	beside string
}

// measureFullNode is the main function of "bench full". It does not return.
func measureFullNode() {
	var o fullOptions
	flags := flag.NewFlagSet("full", flag.ContinueOnError)
	flags.IntVar(&o.n, "n", 3, "cases of each setup")
	flags.IntVar(&o.apps, "apps", 60, "apps on the full node; 1 measures only the lone app")
	flags.BoolVar(&o.onlyRaised, "raised", false, "measure the full node only with the raised rate of the attacher")
	flags.StringVar(&o.beside, "beside", "", "an earlier commit, whose manager is measured too")
	o.Flags(flags, "docs/results/bench-failover", "full-node.csv")
	timings := flags.Lookup("timings")
	o.Timings, timings.DefValue, timings.Usage = string(lab.FastTimings), string(lab.FastTimings), "timings of a new lab: default or fast"
	campaign.Main(flags, func(ctx context.Context) error { return runFullNode(ctx, o) })
}

// mover is who moves the pods of a lost node.
type mover string

const (
	byHoldfast mover = "holdfast"
	// byTaint is the out-of-service taint, set in the moment of the loss.
	byTaint mover = "taint"
)

// fullSetup is one row of the table of results.
type fullSetup struct {
	apps, attacherRate int
	by                 mover
}

// setups returns the setups in their order. Holdfast's come last, because for a minute after each, Kubernetes still tries to evict
// the lost pods by name, and would delete their successors once nothing guards them.
func (o fullOptions) setups() []fullSetup {
	lone := fullSetup{1, defaultAttacherRate, byHoldfast}
	if o.apps == 1 {
		return []fullSetup{lone}
	}
	if o.onlyRaised {
		return []fullSetup{{o.apps, raisedAttacherRate, byTaint}, {o.apps, raisedAttacherRate, byHoldfast}}
	}
	return []fullSetup{lone, {o.apps, defaultAttacherRate, byTaint}, {o.apps, raisedAttacherRate, byTaint},
		{o.apps, raisedAttacherRate, byHoldfast}, {o.apps, defaultAttacherRate, byHoldfast}}
}

// moves are the times after the fault at which the first and the last old pod were gone, and at which the first and the
// last successor were ready.
type moves [4]time.Duration

var fullHeader = []string{"commit", "apps", "attacher_qps", "by", "case",
	"first_gone", "last_gone", "first_ready", "last_ready", "readings", "requests", "cpu_per_app"}

// fullFigures are those of one case, in the order of the header.
type fullFigures [7]float64

func figuresOf(m moves, c releaseCost, apps int) fullFigures {
	return fullFigures{m[0].Seconds(), m[1].Seconds(), m[2].Seconds(), m[3].Seconds(), float64(c.readings), float64(c.requests), c.cpu.Seconds() / float64(apps)}
}

func (f fullFigures) columns() (out []string) {
	for _, figure := range f {
		out = append(out, strconv.FormatFloat(figure, 'g', 3, 64))
	}
	out[5] = strconv.Itoa(int(f[5])) // there may be over a thousand requests
	return out
}

// medianFigures returns the median of each figure.
func medianFigures(cases []fullFigures) (median fullFigures) {
	for i := range median {
		sorted := slices.SortedFunc(slices.Values(cases), func(a, b fullFigures) int { return cmp.Compare(a[i], b[i]) })
		median[i] = sorted[len(sorted)/2][i]
	}
	return median
}

// runFullNode measures all setups, and replaces the rows of an earlier run.
func runFullNode(ctx context.Context, o fullOptions) error {
	if o.n < 1 || o.apps < 1 {
		return errors.New("-n and -apps must be 1 or more")
	}
	commit, err := results.Commit(".")
	if err != nil {
		return err
	}
	if o.Keep && o.beside != "" {
		return errors.New("-beside needs a second lab, so leave out -keep")
	}
	if err := os.RemoveAll(o.rows()); err != nil {
		return err
	}
	if err := o.runLab(ctx, commit, "", o.setups()); err != nil || o.beside == "" {
		return err
	}
	dir, err := os.MkdirTemp("", "bench")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	source := filepath.Join(dir, "earlier")
	if commit, err = results.Unpack(ctx, o.beside, source); err != nil {
		return err
	}
	return o.runLab(ctx, commit, source, slices.DeleteFunc(o.setups(), func(s fullSetup) bool { return s.by != byHoldfast }))
}

func (o fullOptions) rows() string { return filepath.Join(o.Out, "full-node.csv") }

// runLab measures setups in one lab, with the manager of a directory. That is empty for this checkout.
func (o fullOptions) runLab(ctx context.Context, commit, source string, setups []fullSetup) (err error) {
	b := &fullBench{bench: &bench{commit: commit}}
	b.cluster, err = cluster.SetUp(ctx, cluster.Options{Lab: o.Lab, Hosts: fullHosts, Timings: lab.Timings(o.Timings), WithoutLedger: true,
		Source: source, Progress: func(line string) { campaign.Logf("%s", line) }})
	defer func() { err = errors.Join(err, o.CleanUp(b.cluster)) }()
	if err != nil {
		return err
	}
	for _, s := range setups {
		if err := b.runSetup(ctx, s, o.n, o.rows()); err != nil {
			campaign.Logf("%s", b.cluster.Diagnose(ctx))
			return err
		}
	}
	campaign.Logf("%d CPUs, load average %s at the end", runtime.NumCPU(), loadAverage())
	return nil
}

// runSetup runs n cases, and prints their medians.
func (b *fullBench) runSetup(ctx context.Context, s fullSetup, n int, rows string) error {
	if err := errors.Join(b.cluster.Lab.SetAttacherRate(ctx, s.attacherRate), b.addApps(ctx, s.apps)); err != nil {
		return err
	}
	var measured []fullFigures
	for number := range n {
		m, err := b.runCase(ctx, s.by)
		if err != nil {
			return fmt.Errorf("%+v, case %d: %w", s, number, err)
		}
		measured = append(measured, m)
		row := append([]string{b.commit, strconv.Itoa(s.apps), strconv.Itoa(s.attacherRate), string(s.by), strconv.Itoa(number)}, m.columns()...)
		campaign.Logf("%v", row)
		if err := results.Append(rows, fullHeader, row); err != nil {
			return err
		}
	}
	campaign.Logf("medians of %+v: %v = %v", s, fullHeader[5:], medianFigures(measured).columns())
	return nil
}
