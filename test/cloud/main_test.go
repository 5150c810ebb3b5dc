// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package cloud tests Holdfast without a FencingProfile on machines that the real cloud controller, Karpenter and
// Cluster API own, on a lab with the timings of Kubernetes. The environment variable HOLDFAST_E2E_LAB names a lab to
// use. It is created if needed, and stays up afterwards.
package cloud

import (
	"context"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

// setupTimeout includes the builds of the lab's components with empty caches.
const setupTimeout = 30 * time.Minute

// shared is the cluster that all cases use, one after the other. Its first three hosts have the managers and never
// fail. Each case launches the instance that it breaks.
var shared struct {
	name string
	used bool
	*cluster.Cluster
}

func TestMain(m *testing.M) {
	var stays bool
	if shared.name, stays = os.LookupEnv("HOLDFAST_E2E_LAB"); !stays {
		shared.name = fmt.Sprintf("cloud-%d", os.Getpid())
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

var setUp = sync.OnceValue(func() (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), setupTimeout)
	defer cancel()
	shared.used = true
	shared.Cluster, err = cluster.SetUp(ctx, cluster.Options{Lab: shared.name, Site: lab.CloudSite, Timings: lab.DefaultTimings,
		Agents: true, WithoutLedger: true, Progress: func(line string) { fmt.Fprintln(os.Stderr, line) }})
	if err != nil {
		return err
	}
	if shared.Lab.Timings() != lab.DefaultTimings {
		return fmt.Errorf("lab %q was not made with --timings default: remove it, or use another name", shared.name)
	}
	// No case waits until its Node is ten minutes old.
	_, err = shared.Kubectl(ctx, "patch", "guardconfig", v1alpha1.GuardConfigName, "--type=merge", "-p", `{"spec":{"providers":{"minNodeAgeSeconds":1}}}`)
	return err
})
