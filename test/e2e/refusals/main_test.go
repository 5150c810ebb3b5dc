// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package refusals loses hosts in a lab whose API server refuses or delays writes. make test-refusals runs it.
package refusals

import (
	"context"
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

var (
	// With fast timings, kubelets give up their own heartbeats after 3 s.
	timings = flag.String("timings", string(lab.DefaultTimings), "the timings of Kubernetes in a new lab: fast or default")
	agents  = flag.Bool("agents", false, "run witness agents")
)

var shared cluster.Shared

func TestMain(m *testing.M) {
	flag.Parse()
	os.Exit(shared.Run("refusals", m.Run))
}

// setUp makes the cluster of all tests. Each test leaves it healthy.
func setUp(ctx context.Context) (err error) {
	shared.Cluster, err = cluster.SetUp(ctx, cluster.Options{Lab: shared.LabName, Timings: lab.Timings(*timings), Agents: *agents,
		FenceBudget: 50, Progress: func(line string) { fmt.Fprintln(os.Stderr, line) }})
	return err
}
