// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

// Package failover tests Holdfast as it is deployed: in the cluster of a lab, by config/default. Ordinary test runs use fast
// timings. make e2e runs all numbered cases with the timings of Kubernetes. The environment variable HOLDFAST_E2E_LAB
// names a lab to use. It is created if needed, and stays up afterwards.
package failover

import (
	"context"
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

// shared is the cluster that all scenarios use, one after the other. The first scenario sets it up, and each one
// restores it.
var shared struct {
	cluster.Shared
	// otherApps are the other apps in the cluster.
	otherApps []*cluster.App
}

func TestMain(m *testing.M) {
	flag.Var(&chosenPart, "part", "run only a part of the selected variants, such as 2/5")
	flag.Parse()
	code := shared.Run("e2e", m.Run)
	for _, selector := range selectors() {
		if !matched[selector] {
			fmt.Fprintf(os.Stderr, "-cases: %q selects no variant: give the beginning of its name, or add -full\n", selector)
			code = 1
		}
	}
	if err := reportTimes(); err != nil {
		fmt.Fprintln(os.Stderr, "writing the table of times:", err)
		code = 1
	}
	os.Exit(code)
}

func setUp(ctx context.Context) (err error) {
	shared.otherApps = nil
	agents := *full || *withAgents
	shared.Cluster, err = cluster.SetUp(ctx, cluster.Options{Lab: shared.LabName, Kubernetes: *kubernetes, Timings: timings(), Site: lab.Site(*site), DualStack: *dualStack,
		APIServers: 2, FenceBudget: 50, Agents: agents, FenceAgents: *full, Databases: *full, Snapshots: *full && selected(restorePointCase, restorePointVariant),
		Progress: func(line string) { fmt.Fprintln(os.Stderr, line) }})
	if err == nil && agents && shared.CanProbeApps() { // this loads their image; scenarios enable them again
		err = shared.Cluster.SetAgents(ctx, false)
	}
	return err
}
