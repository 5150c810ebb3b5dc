// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Command scale measures the manager's resource use and speed in clusters of 100, 1,000 and 2,500 hosts. etcd,
// kube-apiserver and the manager are real, and the hosts are simulated (test/measure/scale/cluster). Each size runs in its own
// namespaces, and ends with them. Rows are appended to docs/results/scale. figures.go describes them. It needs
// root.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/test/measure/campaign"
	"github.com/holdfast-dev/holdfast/test/measure/results"
	"github.com/holdfast-dev/holdfast/test/measure/scale/cluster"
)

// sizes are the sizes with targets.
var sizes = []cluster.Size{{Hosts: 100, Pods: 1000, Apps: 20}, {Hosts: 1000, Pods: 10000, Apps: 200}, {Hosts: 5000, Pods: 50000, Apps: 2000}}

// sameApps has ten times the hosts of the smallest size and the same number of apps. Only the manager at rest is
// measured there.
var sameApps = cluster.Size{Hosts: 1000, Pods: 10000, Apps: 20}

// options are the flags.
type options struct {
	hosts, steps, manager, plugin, witness, controllerManager, profiles, out, beside string

	rest time.Duration
	peer int
}

func main() {
	if inside := os.Getenv(sessionVariable); inside != "" {
		campaign.Main(flag.NewFlagSet("scale", flag.ContinueOnError), func(ctx context.Context) error { return runIsolated(ctx, inside) })
	}
	var o options
	flags := flag.NewFlagSet("scale", flag.ContinueOnError)
	flags.StringVar(&o.hosts, "hosts", "100,1000,2500", "sizes of clusters, by their number of hosts; 5000 needs more than two cores; other sizes than 100, 1000 and 5000 have ten pods per host, an app on every fifth host, and no targets")
	flags.StringVar(&o.steps, "steps", strings.Join(stepNames(), ","), "measurements to run; the order is always this")
	flags.DurationVar(&o.rest, "rest", 30*time.Second, "how long the cluster is watched at rest")
	flags.StringVar(&o.manager, "manager", "", "the manager's binary; empty builds cmd/manager")
	flags.StringVar(&o.beside, "beside", "", "an earlier commit, whose manager is measured before this one at each size; both run with this checkout's manifests")
	flags.StringVar(&o.profiles, "profiles", "", "directory for profiles of the processor and the heap after each step; this uses a special build of the manager, whose figures do not count")
	flags.IntVar(&o.peer, "peer", 1000, "the size at which kube-controller-manager is measured too")
	flags.StringVar(&o.out, "out", "docs/results/scale", "directory of rows.csv")
	campaign.Main(flags, func(ctx context.Context) error { return runSessions(ctx, o) })
}

func runSessions(ctx context.Context, o options) error {
	all, err := parseSizes(o.hosts)
	if err != nil {
		return err
	}
	if o.beside != "" && o.profiles != "" {
		return errors.New("-beside and -profiles exclude each other, because the figures of a profiled manager do not count")
	}
	chosen := strings.Split(o.steps, ",")
	for _, name := range chosen {
		if !slices.Contains(stepNames(), name) {
			return fmt.Errorf("-steps %s: there is no step %q; there are %s", o.steps, name, strings.Join(stepNames(), ", "))
		}
	}
	rows, err := filepath.Abs(filepath.Join(o.out, "rows.csv"))
	if err != nil {
		return err
	}
	commit, err := results.Commit(".")
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "holdfast-scale-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := o.build(ctx, dir); err != nil {
		return err
	}
	managers := []builtManager{{commit: commit, binary: o.manager, plugin: o.plugin}}
	if o.beside != "" {
		earlier, err := buildEarlier(ctx, o.beside, dir)
		if err != nil {
			return err
		}
		managers = slices.Insert(managers, 0, earlier)
	}
	session := sessionOptions{
		Rest: o.rest, Peer: o.peer, Witness: o.witness, ControllerManager: o.controllerManager, Profiles: o.profiles,
		Rows: rows, Run: time.Now().UTC().Format(time.RFC3339),
	}
	if session.Steps = slices.DeleteFunc(slices.Clone(chosen), hasOwnCluster); len(session.Steps) == 0 {
		all = nil
	}
	for _, size := range loadSizes {
		if slices.Contains(chosen, size.Load) {
			all = append(all, size)
		}
	}
	return session.runAll(ctx, withComparison(all), managers, dir)
}

// runAll runs a session for each size and manager, one after the other, and prints the results.
func (o sessionOptions) runAll(ctx context.Context, sizes []cluster.Size, managers []builtManager, dir string) (failed error) {
	for _, size := range sizes {
		one := o
		switch one.Size = size; {
		case size == sameApps:
			one.Steps = []string{"guard", "rest"}
		case size.Load == "rule":
			one.Steps = []string{size.Load}
		case size.Load != "":
			one.Steps = []string{"guard", size.Load}
		}
		for _, m := range managers {
			one.Commit, one.Manager, one.Plugin = m.commit, m.binary, m.plugin
			failed = errors.Join(failed, isolate(ctx, one, dir))
		}
	}
	for _, m := range managers {
		measured, err := valuesOf(o.Rows, o.Run, m.commit)
		fmt.Printf("\nThe manager of %s:\n%s", m.commit, measured.table(sizes))
		failed = errors.Join(failed, err)
	}
	return failed
}

func parseSizes(list string) (all []cluster.Size, err error) {
	for text := range strings.SplitSeq(list, ",") {
		hosts, err := strconv.Atoi(text)
		if err != nil || hosts < 20 {
			return nil, fmt.Errorf("-hosts %s: %q is not a number of at least 20 hosts", list, text)
		}
		size := cluster.Size{Hosts: hosts, Pods: 10 * hosts, Apps: hosts / 5}
		if i := slices.IndexFunc(sizes, func(s cluster.Size) bool { return s.Hosts == hosts }); i >= 0 {
			size = sizes[i]
		}
		all = append(all, size)
	}
	return all, nil
}
