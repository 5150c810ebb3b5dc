// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Command bench measures how long an application is down after the loss of its host: with Holdfast, with stock
// Kubernetes, and with a person who reacts at once. It also checks that the application is not down when only the
// kubelet dies, and measures the resources that Holdfast uses. Everything runs in one lab and one run. Rows are
// appended as they are measured, and a repeated run of the same commit only measures the missing ones. docs/results/README.md describes
// the rows. "bench peers" compares Holdfast with medik8s' operators instead, and "bench storage" measures failovers on
// storage that waits for a lost host. "bench full" loses a node with many apps. It needs root.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/measure/bench/figures"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
	"github.com/holdfast-dev/holdfast/test/measure/results"
)

// options are the flags.
type options struct {
	campaign.Options
	n, witnessed, hung, unattached, human, stock int
	seed                                         uint64
	censor, outage, quiet                        time.Duration
}

func main() {
	if len(os.Args) > 1 && os.Args[1] == "peers" {
		os.Args = slices.Delete(os.Args, 1, 2)
		comparePeers()
	}
	if len(os.Args) > 1 && os.Args[1] == "storage" {
		os.Args = slices.Delete(os.Args, 1, 2)
		measureStorage()
	}
	if len(os.Args) > 1 && os.Args[1] == "full" {
		os.Args = slices.Delete(os.Args, 1, 2)
		measureFullNode()
	}
	var o options
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.IntVar(&o.n, "n", 10, "cases of P1: Holdfast in API-only mode")
	flags.IntVar(&o.witnessed, "witnessed", 10, "cases of P1w: P1 with an agent on every host")
	flags.IntVar(&o.hung, "hung", 4, "cases of P2w: the host hangs with its power on, and an agent on every host")
	flags.DurationVar(&o.outage, "outage", time.Hour, "how long one kubelet is dead while the other cases run; 0 leaves that out")
	flags.DurationVar(&o.quiet, "quiet", time.Minute, "how long programs are measured at rest")
	flags.IntVar(&o.unattached, "unattached", 3, "cases of P1n: the same with a volume that needs no attaching")
	flags.IntVar(&o.human, "human", 3, "cases of B2: the out-of-service taint as soon as the Node is Unknown")
	flags.IntVar(&o.stock, "stock", 2, "cases of B0 and of B1 each: a stock StatefulSet, a stock Deployment")
	flags.Uint64Var(&o.seed, "seed", 1, "determines when hosts are lost, and which; rows with the same seed are one run")
	flags.DurationVar(&o.censor, "censor", 780*time.Second, "when cases of B0 and B1 are stopped")
	o.Flags(flags, "docs/results/bench-failover", "rows.csv, outages.csv, usage.csv and "+reportFile)
	campaign.Main(flags, func(ctx context.Context) error { return run(ctx, o) })
}

// missingCases are the measurements that have no row yet.
type missingCases struct {
	cases map[figures.Kind][]figures.Case
	// outage is the dead kubelet. usage is the measurement of the programs.
	outage, usage bool
}

// needsAgents reports whether a missing measurement needs agents on all hosts.
func (w missingCases) needsAgents() bool {
	for k, cases := range w.cases {
		if k.HasAgents() && len(cases) > 0 {
			return true
		}
	}
	return w.outage || w.usage
}

func (w missingCases) needsNoAgents() bool {
	return len(w.cases[figures.WithoutAgents])+len(w.cases[figures.WithoutAttach])+len(w.cases[figures.ManualTaint]) > 0
}

func (o options) missing() (missingCases, error) {
	rows, err := figures.Load(o.rows())
	if err != nil {
		return missingCases{}, err
	}
	w := missingCases{cases: map[figures.Kind][]figures.Case{}}
	for k, n := range map[figures.Kind]int{figures.WithoutAgents: o.n, figures.WithAgents: o.witnessed, figures.Hung: o.hung,
		figures.WithoutAttach: o.unattached, figures.ManualTaint: o.human, figures.Deployment: o.stock, figures.StatefulSet: o.stock} {
		if missing := figures.Missing(figures.Cases(k, n, o.seed), rows); len(missing) > 0 {
			w.cases[k] = missing
		}
	}
	outages, err := figures.LoadOutages(o.outages(), o.seed)
	if err != nil {
		return w, err
	}
	usages, err := figures.LoadUsages(o.usages(), o.seed)
	w.outage = o.outage > 0 && len(outages) == 0
	w.usage = o.measuresUsage() && len(usages) == 0
	return w, err
}

func (w missingCases) nothing() bool { return len(w.cases) == 0 && !w.outage && !w.usage }

func (o options) rows() string    { return filepath.Join(o.Out, "rows.csv") }
func (o options) outages() string { return filepath.Join(o.Out, "outages.csv") }
func (o options) usages() string  { return filepath.Join(o.Out, "usage.csv") }

// hosts returns the number of hosts that a new lab needs. The hosts that are silent at the same time (the lost one,
// that of a stock pair, that of the dead kubelet) must be less than half. Two hosts have managers, and one the ledger.
func (o options) hosts() int { return max(5, 2*o.maxSilent()+1) }

func (o options) maxSilent() int {
	n := 1
	if o.stock > 0 {
		n++
	}
	if o.outage > 0 {
		n++
	}
	return n
}

// fenceBudget returns the budget of Off commands: Holdfast's default and one for each host that hangs. A host without
// power uses none. Half as many again are for repeated commands.
func (o options) fenceBudget() int32 {
	return int32(2 + o.hung + (o.hung+1)/2) //nolint:gosec // a small number
}

// tables returns the files that this run writes to.
func (o options) tables() []string {
	tables := []string{o.rows()}
	if o.measuresUsage() {
		tables = append(tables, o.usages())
	}
	if o.outage > 0 {
		tables = append(tables, o.outages())
	}
	return tables
}

// measuresUsage reports whether a case has agents, without which the programs are not measured.
func (o options) measuresUsage() bool { return o.witnessed+o.hung > 0 }

// resume returns the commit to measure, and leaves only its rows of the seed in the tables.
func resume(seed uint64, tables ...string) (commit string, err error) {
	commit, err = results.Commit(".")
	for _, table := range tables {
		if err == nil {
			err = results.DropOutdated(table, commit, seed)
		}
	}
	return commit, err
}

func run(ctx context.Context, o options) (err error) {
	commit, err := resume(o.seed, o.tables()...)
	if err != nil {
		return err
	}
	w, err := o.missing()
	if err != nil {
		return err
	}
	if w.nothing() {
		campaign.Logf("every row of seed %d exists; use another --seed for another run", o.seed)
		return o.summarise("")
	}
	if err := os.MkdirAll(o.Out, 0o755); err != nil {
		return err
	}
	s, err := cluster.SetUp(ctx, cluster.Options{Lab: o.Lab, Hosts: o.hosts(), Timings: lab.Timings(o.Timings), Agents: w.needsAgents(), FenceBudget: o.fenceBudget(),
		Progress: func(line string) { campaign.Logf("%s", line) }})
	defer func() { err = errors.Join(err, o.CleanUp(s)) }()
	if err != nil {
		return err
	}
	b := &bench{cluster: s, o: o, commit: commit}
	err = b.run(ctx, w)
	if err != nil {
		campaign.Logf("%s", s.Diagnose(ctx))
	}
	return errors.Join(err, o.summarise(b.environment(ctx)))
}

// summarise writes the report for the rows of the seed. Without a new description of the lab it keeps the one in the
// existing report.
func (o options) summarise(description string) error {
	all, err := figures.Load(o.rows())
	if err != nil {
		return err
	}
	run := figures.Run{Seed: o.seed, Rows: figures.OfSeed(all, o.seed)}
	if run.Outages, err = figures.LoadOutages(o.outages(), o.seed); err != nil {
		return err
	}
	if run.Usages, err = figures.LoadUsages(o.usages(), o.seed); err != nil {
		return err
	}
	if description == "" {
		description = environmentIn(o.Out)
	}
	return writeReport(o.Out, figures.Markdown(description, run))
}

// reportFile is the generated report. README.md beside it is a page of the manual, and is written by hand.
const reportFile = "report.md"

func writeReport(dir, text string) error {
	path := filepath.Join(dir, reportFile)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		return err
	}
	campaign.Logf("the report is in %s", path)
	return nil
}

// environmentIn returns the description of the lab in the last report, or else in the manual's page.
func environmentIn(dir string) string {
	for _, name := range []string{reportFile, "README.md"} {
		text, _ := os.ReadFile(filepath.Join(dir, name)) // a missing file has no description
		for line := range strings.Lines(string(text)) {
			if description, ok := strings.CutPrefix(line, figures.EnvironmentPrefix); ok {
				return strings.TrimSpace(description)
			}
		}
	}
	return "not recorded"
}

// environment describes the machine and the lab.
func (b *bench) environment(ctx context.Context) string {
	var u unix.Utsname
	kernel := "unknown kernel"
	if unix.Uname(&u) == nil {
		kernel = "Linux " + unix.ByteSliceToString(u.Release[:])
	}
	version := "Kubernetes of an unknown version"
	soon, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	if node, err := b.cluster.AwaitNode(soon, b.cluster.Lab.Hosts()[0].Name(), "its version", anyNode); err == nil {
		version = "Kubernetes " + node.Status.NodeInfo.KubeletVersion
	}
	return fmt.Sprintf("%d CPUs, %s, load average %s at the end; a lab of %d hosts with real kubelets and BMCs (ipmi_sim), %s with %s timings; Holdfast with %d replicas and a budget of %d Off commands an hour",
		runtime.NumCPU(), kernel, loadAverage(), len(b.cluster.Lab.Hosts()), version, b.cluster.Lab.Timings(), cluster.Replicas, b.o.fenceBudget())
}

// loadAverage returns that of the last minute.
func loadAverage() string {
	load, _ := os.ReadFile("/proc/loadavg") // empty if the kernel does not report it
	average, _, _ := strings.Cut(string(load), " ")
	return average
}
