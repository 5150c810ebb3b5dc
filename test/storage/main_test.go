// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package storage tests Holdfast on Ceph, and with detaching as the proof. The environment variable HOLDFAST_E2E_LAB
// names a lab to use. It is created if needed, and stays up afterwards.
package storage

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

// setupTimeout includes the builds of the lab's components with empty caches.
const setupTimeout = 30 * time.Minute

// shared is the cluster that all cases use, one after the other.
var shared struct {
	name string
	used bool
	*cluster.Cluster
	// refuges have the managers and never fail. The other two hosts are fenced by their BMC, and by detaching.
	refuges             []*lab.Host
	withBMC, withoutBMC *lab.Host
}

func TestMain(m *testing.M) {
	var stays bool
	if shared.name, stays = os.LookupEnv("HOLDFAST_E2E_LAB"); !stays {
		shared.name = fmt.Sprintf("storage-%d", os.Getpid())
	}
	code := m.Run()
	if shared.used && !stays {
		if err := cluster.TearDown(context.Background(), shared.Cluster, shared.name); err != nil {
			fmt.Fprintln(os.Stderr, "removing the lab:", err)
			code = 1
		}
	}
	os.Exit(code)
}

var setUp = sync.OnceValue(func() (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), setupTimeout)
	defer cancel()
	shared.used = true
	shared.Cluster, err = cluster.SetUp(ctx, cluster.Options{Lab: shared.name, Hosts: 4, Storage: []string{lab.CephClass}, FenceBudget: 20,
		WithoutLedger: true, Progress: func(line string) { fmt.Fprintln(os.Stderr, line) }})
	if err != nil {
		return err
	}
	refuges, others, err := shared.SplitHosts(ctx)
	if err != nil {
		return err
	}
	if len(others) < 2 {
		return fmt.Errorf("lab %q needs two hosts without a manager: remove it, or use another name", shared.name)
	}
	shared.refuges, shared.withBMC, shared.withoutBMC = refuges, others[0], others[1]
	return shared.FenceByDetach(ctx, shared.withoutBMC)
})
