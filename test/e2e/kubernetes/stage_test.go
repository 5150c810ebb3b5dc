// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package kubernetes checks that nobody notices Holdfast while all nodes are healthy. Kubernetes' own end-to-end tests are
// the judge. make test-kubernetes runs it.
package kubernetes

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

var shared cluster.Shared

func TestMain(m *testing.M) { os.Exit(shared.Run("kubernetes", m.Run)) }

type stage struct{ *cluster.Stage }

func newStage(t *testing.T) stage {
	t.Helper()
	s := stage{shared.Stage(t, 2*time.Hour, setUp)}
	s.WaitLimit = 5 * time.Minute
	return s
}

// setUp keeps the timings of Kubernetes, so that the load of the tests makes no node look lost.
func setUp(ctx context.Context) (err error) {
	if !lab.IsUp(shared.LabName) {
		if _, err := lab.Up(ctx, lab.Options{Name: shared.LabName, Timings: lab.DefaultTimings, AddOns: true, Progress: os.Stderr}); err != nil {
			return err
		}
	}
	shared.Cluster, err = cluster.SetUp(ctx, cluster.Options{Lab: shared.LabName, WithoutLedger: true,
		Progress: func(line string) { fmt.Fprintln(os.Stderr, line) }})
	return err
}
