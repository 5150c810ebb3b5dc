// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package cloud tests Holdfast without a FencingProfile on machines that the real cloud controller, Karpenter and
// Cluster API own, on a lab with the timings of Kubernetes. The environment variable HOLDFAST_E2E_LAB names a lab to
// use. It is created if needed, and stays up afterwards.
package cloud

import (
	"context"
	"fmt"
	"os"
	"testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

// shared is the cluster that all cases use, one after the other. Three hosts have the managers, and fail only
// in the first case. Each case launches the instance that it breaks.
var shared cluster.Shared

func TestMain(m *testing.M) {
	code := shared.Run("cloud", m.Run)
	printResults(os.Stdout)
	os.Exit(code)
}

func setUp(ctx context.Context) (err error) {
	shared.Cluster, err = cluster.SetUp(ctx, cluster.Options{Lab: shared.LabName, Site: lab.CloudSite, Timings: lab.DefaultTimings,
		Agents: true, WithoutLedger: true, Progress: func(line string) { fmt.Fprintln(os.Stderr, line) }})
	if err != nil {
		return err
	}
	if shared.Lab.Timings() != lab.DefaultTimings {
		return fmt.Errorf("lab %q was not made with --timings default: remove it, or use another name", shared.LabName)
	}
	// No case waits until its Node is ten minutes old.
	_, err = shared.Kubectl(ctx, "patch", "guardconfig", v1alpha1.GuardConfigName, "--type=merge", "-p", `{"spec":{"providers":{"minNodeAgeSeconds":1}}}`)
	return err
}
