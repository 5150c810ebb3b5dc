// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
	"github.com/holdfast-dev/holdfast/test/measure/bench/figures"
	"github.com/holdfast-dev/holdfast/test/measure/bench/medik8s"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
)

// peerHosts are two with a manager of Holdfast, one with the guarded ledger, and one to lose.
const peerHosts = 4

// peerOptions are the flags of "bench peers".
type peerOptions struct {
	campaign.Options
	checkouts              medik8s.Checkouts
	n, documented, kubelet int
	seed                   uint64
	watch                  time.Duration
}

// comparePeers is the main function of "bench peers". It does not return.
func comparePeers() {
	var o peerOptions
	flags := flag.NewFlagSet("peers", flag.ContinueOnError)
	flags.StringVar(&o.checkouts.NHC, "nhc", "", "built checkout of medik8s' node-healthcheck-operator")
	flags.StringVar(&o.checkouts.FAR, "far", "", "built checkout of medik8s' fence-agents-remediation")
	flags.IntVar(&o.n, "n", 5, "losses of power with Holdfast, and as many with the fastest settings of NHC and FAR")
	flags.IntVar(&o.documented, "documented", 2, "losses of power with the documented settings of NHC and FAR, which take seven minutes each")
	flags.IntVar(&o.kubelet, "kubelet", 1, "dead kubelets with each of the three")
	flags.DurationVar(&o.watch, "watch", 7*time.Minute, "how long an application without kubelet is observed if nobody moves it")
	flags.Uint64Var(&o.seed, "seed", 1, "determines when the faults happen; rows with the same seed are one run")
	o.Flags(flags, "docs/results/bench-peers", "rows.csv and "+reportFile)
	campaign.Main(flags, func(ctx context.Context) error { return runPeers(ctx, o) })
}

func (o peerOptions) rows() string { return filepath.Join(o.Out, "rows.csv") }

// missing returns the cases that have no row yet.
func (o peerOptions) missing() ([]figures.PeerCase, error) {
	rows, err := figures.LoadPeers(o.rows(), o.seed)
	power := map[figures.Kind]int{figures.Holdfast: o.n, figures.Medik8sFastest: o.n, figures.Medik8sDocumented: o.documented}
	kubelet := map[figures.Kind]int{figures.Holdfast: o.kubelet, figures.Medik8sFastest: o.kubelet, figures.Medik8sDocumented: o.kubelet}
	return figures.MissingPeers(slices.Concat(figures.PeerCases(figures.PowerOff, power, o.seed), figures.PeerCases(figures.KillKubelet, kubelet, o.seed)), rows), err
}

func runPeers(ctx context.Context, o peerOptions) (err error) {
	if err := o.checkouts.Check(); err != nil {
		return err
	}
	commit, err := resume(o.seed, o.rows())
	if err != nil {
		return err
	}
	cases, err := o.missing()
	if err != nil {
		return err
	}
	if len(cases) == 0 {
		campaign.Logf("every row of seed %d exists; use another --seed for another run", o.seed)
		return o.summarise("")
	}
	load := loadAverage()
	campaign.Logf("%d cases, load average %s", len(cases), load)
	s, err := cluster.SetUp(ctx, cluster.Options{Lab: o.Lab, Hosts: peerHosts, Timings: lab.Timings(o.Timings), Progress: func(line string) { campaign.Logf("%s", line) }})
	defer func() { err = errors.Join(err, o.CleanUp(s)) }()
	if err != nil {
		return err
	}
	operators, err := medik8s.Start(ctx, s, o.checkouts)
	if err != nil {
		return err
	}
	p := &comparison{bench: &bench{cluster: s, commit: commit, runID: mono.Nanoseconds() / int64(time.Second)}, operators: operators, options: o}
	err = p.run(ctx, cases)
	return errors.Join(err, o.summarise(fmt.Sprintf("%s; load average %s at the start; %s, fence_ipmilan %s",
		p.environment(ctx), load, strings.Join(operators.Versions, ", "), fenceAgentVersion(ctx))))
}

// fenceAgentVersion returns the version of the fence agent that FAR calls.
func fenceAgentVersion(ctx context.Context) string {
	out, err := exec.CommandContext(context.WithoutCancel(ctx), "fence_ipmilan", "--version").Output()
	if err != nil {
		return "of an unknown version"
	}
	return strings.TrimSpace(string(out))
}

// summarise writes the report for the rows of the seed, see options.summarise.
func (o peerOptions) summarise(description string) error {
	rows, err := figures.LoadPeers(o.rows(), o.seed)
	if err != nil || len(rows) == 0 {
		return err
	}
	if description == "" {
		description = environmentIn(o.Out)
	}
	text, err := figures.PeersMarkdown(description, rows)
	if err != nil {
		return err
	}
	return writeReport(o.Out, text)
}
