// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Command chaos applies random faults to the host of a guarded ledger, between everyday work, under managers that keep
// running unless a flag says otherwise. It compares Holdfast's verdict at the deadline with test/model/scenario/matrix.csv, which was written independently
// of the code, and checks that the ledger comes back. Rows are appended as they are measured, and a repeated run only
// runs the missing cases. docs/results/chaos/README.md has the method. It needs root.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
	"github.com/holdfast-dev/holdfast/test/measure/results"
	"github.com/holdfast-dev/holdfast/test/model/matrix"
)

// hosts is the number of hosts: the faulty one and four others.
const hosts = 5

// fenceBudget is the maximum of a GuardConfig. A case uses one command, and few take less than a minute.
const fenceBudget = 100

// ledger writes slowly. Its file and the array's log grow with every case, and its volume has room for about 500 cases.
var ledger = cluster.AppSpec{Name: cluster.LedgerName, Kind: "StatefulSet", Class: "enforcing", Interval: "100ms"}

// options are the flags.
type options struct {
	campaign.Options
	seed, from, n uint64
	only          int64
	// losesLeader has the leading manager lost in every case.
	losesLeader bool
}

func main() {
	var o options
	flags := flag.NewFlagSet("chaos", flag.ContinueOnError)
	flags.Uint64Var(&o.seed, "seed", 1, "seed of the cases")
	flags.Uint64Var(&o.n, "n", 200, "number of cases")
	flags.Uint64Var(&o.from, "from", 0, "the number of the first case, so that two labs can share a run")
	flags.Int64Var(&o.only, "case", -1, "run only this case, even if it has a row")
	flags.BoolVar(&o.losesLeader, "managers", false, "also kill the leading manager, freeze it or cut it off from the API, at a random step of each incident")
	o.Flags(flags, "docs/results/chaos", "rows.csv")
	campaign.Main(flags, func(ctx context.Context) error { return run(ctx, o) })
}

func (o options) rows() string {
	if o.losesLeader {
		return filepath.Join(o.Out, "managers.csv")
	}
	return filepath.Join(o.Out, "rows.csv")
}

// missing returns the numbers of the cases that have no row of this commit.
func (o options) missing(commit string) ([]uint64, error) {
	if o.only >= 0 {
		return []uint64{uint64(o.only)}, nil
	}
	lines, err := results.Read(o.rows())
	if err != nil {
		return nil, err
	}
	done := map[string]bool{}
	for _, line := range lines {
		if line[0] == commit && line[1] == strconv.FormatUint(o.seed, 10) {
			done[line[2]] = true
		}
	}
	var missing []uint64
	for n := o.from; n < o.n; n++ {
		if !done[strconv.FormatUint(n, 10)] {
			missing = append(missing, n)
		}
	}
	return missing, nil
}

func run(ctx context.Context, o options) error {
	text, err := os.ReadFile("test/model/scenario/matrix.csv")
	if err != nil {
		return fmt.Errorf("run this in the directory of go.mod: %w", err)
	}
	table, err := matrix.Parse(string(text))
	if err != nil {
		return fmt.Errorf("test/model/scenario/matrix.csv: %w", err)
	}
	commit, err := results.Commit(".")
	if err != nil {
		return err
	}
	missing, err := o.missing(commit)
	if err != nil || len(missing) == 0 {
		campaign.Logf("every case of seed %d has a row of %s; use another --seed for another run", o.seed, commit)
		return err
	}
	campaign.Logf("seed %d: %d cases, %d of them without a row of %s", o.seed, o.n, len(missing), commit)
	p := &runner{o: o, table: table, commit: commit}
	if err := p.runOnLab(ctx, missing); err != nil {
		return err
	}
	if p.failed > 0 {
		return fmt.Errorf("%d of %d cases failed: %s", p.failed, len(missing), o.rows())
	}
	return nil
}

// runOnLab runs cases on the running lab, or on a new one.
func (p *runner) runOnLab(ctx context.Context, cases []uint64) (err error) {
	s, err := cluster.SetUp(ctx, cluster.Options{Lab: p.o.Lab, Hosts: hosts, Timings: lab.Timings(p.o.Timings), Agents: true, FenceBudget: fenceBudget,
		WithoutLedger: true, RaceDetector: true, Progress: func(line string) { campaign.Logf("%s", line) }})
	defer func() { err = errors.Join(err, p.o.CleanUp(s)) }()
	if err != nil {
		return err
	}
	p.cluster = s
	if s.App, err = s.StartApp(ctx, ledger); err == nil {
		err = p.runAll(ctx, cases)
	}
	if err != nil {
		campaign.Logf("%s", s.Diagnose(ctx))
	}
	return err
}
