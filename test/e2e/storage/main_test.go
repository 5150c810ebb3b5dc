// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package storage tests Holdfast on Ceph, and with detaching as the proof. The environment variable HOLDFAST_E2E_LAB
// names a lab to use. It is created if needed, and stays up afterwards.
package storage

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

// shared is the cluster that all cases use, one after the other.
var shared struct {
	cluster.Shared
	// refuges have the managers and never fail. The other two hosts are fenced by their BMC, and by detaching.
	refuges             []*lab.Host
	withBMC, withoutBMC *lab.Host
}

var timings = flag.String("timings", string(lab.FastTimings), "the timings of a new lab: fast or default")

func TestMain(m *testing.M) { os.Exit(shared.Run("storage", m.Run)) }

func setUp(ctx context.Context) (err error) {
	shared.Cluster, err = cluster.SetUp(ctx, cluster.Options{Lab: shared.LabName, Hosts: 4, Storage: []string{lab.CephClass}, FenceBudget: 20, Databases: true,
		Timings: lab.Timings(*timings), WithoutLedger: true, Progress: func(line string) { fmt.Fprintln(os.Stderr, line) }})
	if err != nil {
		return err
	}
	refuges, others, err := shared.SplitHosts(ctx)
	if err != nil {
		return err
	}
	if len(others) < 2 {
		return fmt.Errorf("lab %q needs two hosts without a manager: remove it, or use another name", shared.LabName)
	}
	shared.refuges, shared.withBMC, shared.withoutBMC = refuges, others[0], others[1]
	// Holdfast tests the NetworkFenceClass only while an app is enforced. Without this one, each case would wait a minute for that.
	_, err = shared.StartApp(ctx, cluster.AppSpec{Name: "bystander", Kind: "StatefulSet", Class: "enforcing", Interval: "1s", Placement: cluster.Prefer(refuges[0], nil)})
	return errors.Join(err, shared.FenceByDetach(ctx, shared.withoutBMC), shared.Lab.PlaceAddons(ctx, parked()))
}

// parked keeps csi-addons off the hosts that fail.
func parked() lab.AddonsHosts {
	first, last := shared.refuges[0], shared.refuges[len(shared.refuges)-1]
	return lab.AddonsHosts{Controller: first, Leader: first, Standby: last}
}
