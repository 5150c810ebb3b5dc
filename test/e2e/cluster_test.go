// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package e2e tests Holdfast as it is deployed: in the cluster of a lab, by config/default. Ordinary test runs use fast
// timings. make e2e runs all numbered cases with the timings of Kubernetes. The environment variable HOLDFAST_E2E_LAB
// names a lab to use. It is created if needed, and stays up afterwards.
package e2e

import (
	"context"
	"flag"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

// setupTimeout includes the builds of the lab's components with empty caches.
const setupTimeout = 30 * time.Minute

// shared is the cluster that all scenarios use, one after the other. The first scenario sets it up, and each one
// restores it.
var shared struct {
	name   string
	stays  bool
	raised bool
	*cluster.Cluster
	// otherApps are the other apps in the cluster.
	otherApps []*cluster.App
	err       error
}

func TestMain(m *testing.M) {
	flag.Parse()
	os.Exit(run(m))
}

func run(m *testing.M) int {
	if shared.name, shared.stays = os.LookupEnv("HOLDFAST_E2E_LAB"); !shared.stays {
		shared.name = fmt.Sprintf("e2e-%d", os.Getpid())
	}
	code := m.Run()
	if err := reportTimes(); err != nil {
		fmt.Fprintln(os.Stderr, "writing the table of times:", err)
		code = 1
	}
	switch {
	case !shared.raised:
	case shared.stays:
		shared.Detach()
	default:
		if err := cluster.TearDown(context.Background(), shared.Cluster, shared.name); err != nil {
			fmt.Fprintln(os.Stderr, "removing the test cluster:", err)
			code = 1
		}
	}
	return code
}

// sharedCluster returns the shared cluster, or fails the test. After a failed setup it is not tried again, because
// every scenario would fail for the same reason.
func sharedCluster(t *testing.T) *cluster.Cluster {
	t.Helper()
	if !shared.raised {
		shared.raised = true
		ctx, cancel := context.WithTimeout(context.Background(), setupTimeout)
		defer cancel()
		begin := time.Now()
		shared.Cluster, shared.err = cluster.SetUp(ctx, cluster.Options{Lab: shared.name, Kubernetes: *kubernetes, Timings: timings(), Site: lab.Site(*site), APIServers: 2, FenceBudget: 50, Agents: *full, FenceAgents: *full, Snapshots: *full && selected(restorePointCase, restorePointVariant),
			Progress: func(line string) { fmt.Fprintln(os.Stderr, line) }})
		if shared.err == nil && *full && shared.CanProbeApps() { // this loads their image; scenarios enable them again
			shared.err = shared.Cluster.SetAgents(ctx, false)
		}
		if shared.err != nil && shared.Cluster != nil {
			t.Log(shared.Diagnose(ctx))
		}
		t.Logf("test cluster set up in %s", time.Since(begin).Round(time.Second))
	}
	if shared.err != nil {
		t.Fatal("cannot set up the test cluster: ", shared.err)
	}
	return shared.Cluster
}
