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

// TestFullNode counts from the loss of a node until the last successor runs, all apps show that, and the last Event is sent.
func TestFullNode(t *testing.T) {
	const apps, maxRequestsEach, maxStatusesEach = 60, 35, 5
	site := start(t, cluster.Size{Hosts: 10, Apps: apps, Tenants: *namespaces})
	c := site.Cluster
	ctx, cancel := context.WithTimeout(t.Context(), 6*time.Minute)
	defer cancel()
	_, _, host := c.App(0)
	if err := errors.Join(host.AddBMC(ctx), c.GuardAll(ctx)); err != nil {
		t.Fatal(err)
	}
	awaitApps(t, c, v1alpha1.ConditionReady)
	awaitApps(t, c, v1alpha1.ConditionObservable)
	countUntilQuiet(t, c, 2*time.Second)
	site.delayReads(*readsTake)
	began := time.Now()
	if err := c.MoveApps(ctx, 0, apps, plan.MaxReleases); err != nil {
		t.Fatal(err)
	}
	took := time.Since(began).Round(time.Second)
	awaitApps(t, c, v1alpha1.ConditionApplicationHealthy)
	got := countUntilQuiet(t, c, 3*time.Second+*readsTake)
	t.Logf("%d requests, and %s until the last successor ran: %s", got.Sum(), took, got)
	const perNamespace = 4 // for its list of held pods, and for its dry runs
	if n, most := got.Sum(), apps*maxRequestsEach+(*namespaces-1)*perNamespace; n > most {
		t.Errorf("%d requests, want at most %d", n, most)
	}
	const statuses = "update guardedstatefulapps/status"
	if n := got[statuses]; n < apps || n > apps*maxStatusesEach {
		t.Errorf("%d writes of an app's status, want %d to %d", n, apps, apps*maxStatusesEach)
	}
}
