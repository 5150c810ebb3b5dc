// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package neighbours tests Holdfast beside software that fails over by itself: Debian's Patroni and the real
// CloudNativePG, on a lab with the timings of Kubernetes. The environment variable HOLDFAST_E2E_LAB names a lab to use.
// It is created if needed, and stays up afterwards.
package neighbours

import (
	"context"
	"fmt"
	"os"
	"testing"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

// The lab has three hosts for databases, and two for the managers and the operator, which no case breaks.
const hosts = 5

var databaseHosts = []string{"host-1", "host-2", "host-3"}

// shared is the cluster that all cases use, one after the other.
var shared cluster.Shared

func TestMain(m *testing.M) {
	code := shared.Run("neighbours", m.Run)
	printResults(os.Stdout)
	os.Exit(code)
}

// setUp makes the shared cluster: a lab with add-ons, Holdfast with agents and BMCs, and CloudNativePG.
func setUp(ctx context.Context) error {
	l, err := openLab(ctx)
	if err != nil {
		return err
	}
	if err := setSchedulable(ctx, l, false); err != nil {
		return err
	}
	shared.Cluster, err = cluster.SetUp(ctx, cluster.Options{Lab: shared.LabName, Agents: true, WithoutLedger: true, FenceBudget: 50,
		Progress: func(line string) { fmt.Fprintln(os.Stderr, line) }})
	if err != nil {
		return err
	}
	if err := loadImages(ctx, shared.Cluster); err != nil {
		return err
	}
	if err := installCloudNativePG(ctx, shared.Cluster); err != nil {
		return err
	}
	return setSchedulable(ctx, l, true)
}

func openLab(ctx context.Context) (*lab.Lab, error) {
	l, err := lab.Open(shared.LabName)
	if err != nil || !lab.IsUp(shared.LabName) {
		return lab.Up(ctx, lab.Options{Name: shared.LabName, Hosts: hosts, AddOns: true, Progress: os.Stderr})
	}
	if len(l.Hosts()) != hosts || !l.AddOns() || l.Timings() != lab.DefaultTimings {
		return nil, fmt.Errorf("lab %q was not made with --hosts %d --add-ons --timings default: remove it, or use another name", l.Name(), hosts)
	}
	return l, nil
}
