// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/measure/bench/figures"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
)

// storageHosts are two with a manager, which are never lost, and three to lose: one with a BMC, one without, and one
// for the baselines. At most two are lost at a time.
const storageHosts = 5

// storageOptions are the flags of "bench storage".
type storageOptions struct {
	campaign.Options
	n, human      int
	seed          uint64
	censor, limit time.Duration
}

// measureStorage is the main function of "bench storage". It does not return.
func measureStorage() {
	var o storageOptions
	flags := flag.NewFlagSet("storage", flag.ContinueOnError)
	flags.IntVar(&o.n, "n", 5, "cases with Holdfast for each storage")
	flags.IntVar(&o.human, "human", 5, "cases of B2, each with a ledger on CephFS and one whose attacher is lost")
	flags.DurationVar(&o.censor, "censor", 8*time.Minute, "when a case is given up; 0 leaves out B0")
	flags.DurationVar(&o.limit, "for", 2*time.Hour, "when the run ends, whatever cases are missing")
	flags.Uint64Var(&o.seed, "seed", 1, "determines when hosts are lost; rows with the same seed are one run")
	o.Flags(flags, "docs/results/bench-storage", "rows.csv and "+reportFile)
	campaign.Main(flags, func(ctx context.Context) error { return runStorage(ctx, o) })
}

func (o storageOptions) rows() string { return filepath.Join(o.Out, "rows.csv") }

// storageCase is one loss of power, with a ledger for each storage.
type storageCase struct {
	figures.Case
	storages []figures.Storage
}

// missing returns the cases without a row, in two lanes that run side by side. In both, every cell of the table gets a
// case before any gets its second.
func (o storageOptions) missing(rows []figures.StorageRow) (holdfast, baselines []storageCase) {
	for n := range o.n {
		for i, storage := range []figures.Storage{figures.CephFS, figures.Detach, figures.Attacher} {
			c := figures.Cases(figures.WithAgents, o.n, o.seed+uint64(i))[n]
			c.Seed = o.seed
			holdfast = append(holdfast, storageCase{c, []figures.Storage{storage}})
		}
	}
	for _, c := range figures.Cases(figures.ManualTaint, o.human, o.seed) {
		baselines = append(baselines, storageCase{c, []figures.Storage{figures.CephFS, figures.Attacher}})
	}
	if o.censor > 0 {
		alone := storageCase{figures.Cases(figures.StatefulSet, 1, o.seed)[0], []figures.Storage{figures.Detach}}
		baselines = slices.Insert(baselines, min(1, len(baselines)), alone)
	}
	return withoutRows(holdfast, rows), withoutRows(baselines, rows)
}

// withoutRows removes the storages that have their rows, and the cases that have none left.
func withoutRows(cases []storageCase, rows []figures.StorageRow) (missing []storageCase) {
	for _, c := range cases {
		c.storages = slices.DeleteFunc(c.storages, func(storage figures.Storage) bool {
			return slices.ContainsFunc(rows, func(r figures.StorageRow) bool {
				return r.Kind == c.Kind && r.Number == c.Number && r.Storage == storage
			})
		})
		if len(c.storages) > 0 {
			missing = append(missing, c)
		}
	}
	return missing
}

func runStorage(ctx context.Context, o storageOptions) (err error) {
	commit, err := resume(o.seed, o.rows())
	if err != nil {
		return err
	}
	rows, err := figures.LoadStorage(o.rows(), o.seed)
	if err != nil {
		return err
	}
	holdfast, baselines := o.missing(rows)
	if len(holdfast)+len(baselines) == 0 {
		campaign.Logf("every row of seed %d exists; use another --seed for another run", o.seed)
		return o.summarise(environmentIn(o.Out))
	}
	ctx, cancel := context.WithTimeout(ctx, o.limit)
	defer cancel()
	b := &storageBench{bench: &bench{commit: commit, o: options{hung: o.n}}, options: o, attacher: make(chan struct{}, 1)}
	b.cluster, err = cluster.SetUp(ctx, cluster.Options{Lab: o.Lab, Hosts: storageHosts, Timings: lab.Timings(o.Timings), Agents: true, WithoutLedger: true,
		Storage: []string{lab.CephClass, lab.HostedClass}, FenceBudget: b.o.fenceBudget(), Progress: func(line string) { campaign.Logf("%s", line) }})
	defer func() { err = errors.Join(err, o.CleanUp(b.cluster)) }()
	if err != nil {
		return err
	}
	if err := b.assignHosts(ctx); err != nil {
		return err
	}
	var lanes sync.WaitGroup
	var failures [2]error
	for i, lane := range [][]storageCase{holdfast, baselines} {
		lanes.Go(func() { failures[i] = b.runLane(ctx, lane) })
	}
	lanes.Wait()
	return errors.Join(failures[0], failures[1], b.failed, o.summarise(b.environment(ctx)))
}

// runLane runs cases one after the other. It ends at the first failure, because that leaves a host in an unknown state.
func (b *storageBench) runLane(ctx context.Context, cases []storageCase) error {
	apps := map[string]*cluster.App{}
	for i, c := range cases {
		err := b.runCase(ctx, c, apps)
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			campaign.Logf("the time is over during %s case %d, with %d cases after it; another run plays what is missing", c.Kind, c.Number, len(cases)-i-1)
			return nil
		}
		if err != nil {
			err = fmt.Errorf("%s case %d on %v: %w", c.Kind, c.Number, c.storages, err)
			campaign.Logf("%s\n%s", err, b.cluster.Diagnose(ctx))
			return err
		}
	}
	return nil
}

// summarise writes the report for the rows of the seed.
func (o storageOptions) summarise(description string) error {
	rows, err := figures.LoadStorage(o.rows(), o.seed)
	if err != nil || len(rows) == 0 {
		return err
	}
	return writeReport(o.Out, figures.StorageMarkdown(description, rows))
}
