// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && integration

package requests

import (
	"context"
	"errors"
	"flag"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/test/measure/scale/cluster"
)

var (
	namespaces = flag.Int("namespaces", 1, "how many namespaces the apps of TestFullNode are in")
	readsTake  = flag.Duration("reads-take", 0, "by how long TestFullNode delays each read of the manager")
)

// TestFullNode counts from the loss of a node until the last successor runs, and the writes of status until all apps show that.
func TestFullNode(t *testing.T) {
	const apps, maxRequestsEach, maxStatusesEach = 60, 25, 3
	c, delayReads := start(t, cluster.Size{Hosts: 10, Apps: apps, Tenants: *namespaces})
	ctx, cancel := context.WithTimeout(t.Context(), 6*time.Minute)
	defer cancel()
	_, _, host := c.App(0)
	if err := errors.Join(host.AddBMC(ctx), c.GuardAll(ctx)); err != nil {
		t.Fatal(err)
	}
	awaitApps(t, c, v1alpha1.ConditionReady)
	awaitApps(t, c, v1alpha1.ConditionObservable)
	countUntilQuiet(t, c, 2*time.Second)
	delayReads(*readsTake)
	began := time.Now()
	if err := c.MoveApps(ctx, 0, apps, plan.MaxReleases); err != nil {
		t.Fatal(err)
	}
	got := count(t, c)
	t.Logf("%d requests in %s: %s", got.Sum(), time.Since(began).Round(time.Second), got)
	awaitApps(t, c, v1alpha1.ConditionApplicationHealthy)
	const perNamespace = 4 // for its list of held pods, and for its dry runs
	if n, most := got.Sum(), apps*maxRequestsEach+(*namespaces-1)*perNamespace; n > most {
		t.Errorf("%d requests, want at most %d", n, most)
	}
	const statuses = "update guardedstatefulapps/status"
	if n := got[statuses] + count(t, c)[statuses]; n < apps || n > apps*maxStatusesEach {
		t.Errorf("%d writes of an app's status, want %d to %d", n, apps, apps*maxStatusesEach)
	}
}
