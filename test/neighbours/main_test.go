// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package neighbours tests Holdfast beside software that fails over by itself: Debian's Patroni and the real
// CloudNativePG, on a lab with the timings of Kubernetes. The environment variable HOLDFAST_E2E_LAB names a lab to use.
// It is created if needed, and stays up afterwards.
package neighbours

import (
	"context"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

// The lab has three hosts for databases, and two for the managers and the operator, which no case breaks.
const hosts = 5

var databaseHosts = []string{"host-1", "host-2", "host-3"}

// setupTimeout includes the builds of the lab's components with empty caches.
const setupTimeout = 30 * time.Minute

// shared is the cluster that all cases use, one after the other.
var shared struct {
	name string
	used bool
	*cluster.Cluster
}

func TestMain(m *testing.M) {
	var stays bool
	if shared.name, stays = os.LookupEnv("HOLDFAST_E2E_LAB"); !stays {
		shared.name = fmt.Sprintf("neighbours-%d", os.Getpid())
	}
	code := m.Run()
	printResults(os.Stdout)
	if shared.used && !stays {
		if err := cluster.TearDown(context.Background(), shared.Cluster, shared.name); err != nil {
			fmt.Fprintln(os.Stderr, "removing the lab:", err)
			code = 1
		}
	}
	os.Exit(code)
}

// setUp makes the shared cluster once: a lab with add-ons, Holdfast with agents and BMCs, and CloudNativePG.
var setUp = sync.OnceValue(func() error {
	ctx, cancel := context.WithTimeout(context.Background(), setupTimeout)
	defer cancel()
	shared.used = true
	l, err := openLab(ctx)
	if err != nil {
		return err
	}
	if err := setSchedulable(ctx, l, false); err != nil {
		return err
	}
	shared.Cluster, err = cluster.SetUp(ctx, cluster.Options{Lab: shared.name, Agents: true, WithoutLedger: true, FenceBudget: 50,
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
})

func openLab(ctx context.Context) (*lab.Lab, error) {
	l, err := lab.Open(shared.name)
	if err != nil {
		return lab.Up(ctx, lab.Options{Name: shared.name, Hosts: hosts, AddOns: true, Progress: os.Stderr})
	}
	if len(l.Hosts()) != hosts || !l.AddOns() || l.Timings() != lab.DefaultTimings {
		return nil, fmt.Errorf("lab %q was not made with --hosts %d --add-ons --timings default: remove it, or use another name", l.Name(), hosts)
	}
	return l, nil
}
