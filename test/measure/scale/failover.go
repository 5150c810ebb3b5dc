// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
	"github.com/holdfast-dev/holdfast/test/measure/scale/cluster"
)

// maxGrowth is how many times the requests for each app may grow from a host with few apps to one with many.
const maxGrowth = 1.5

// cost is what a failover has cost the manager for each app.
type cost struct{ requests, cpuMillis float64 }

// measureFailover loses a host with few apps and then one with many, and follows each through the fence and the release to
// its return. Only the crowded cluster has this step.
func (s *session) measureFailover(ctx context.Context) error {
	few, err := s.failOver(ctx, 0, cluster.FewApps)
	if err != nil {
		return err
	}
	many, err := s.failOver(ctx, cluster.FewApps, cluster.ManyApps)
	if err != nil {
		return err
	}
	if err := s.recordAll(map[measure]float64{fewRequests: few.requests, manyRequests: many.requests, fewCPU: few.cpuMillis, manyCPU: many.cpuMillis}); err != nil {
		return err
	}
	if many.requests > maxGrowth*few.requests {
		return fmt.Errorf("%.1f requests for each of %d apps, and %.1f for each of %d", many.requests, cluster.ManyApps, few.requests, cluster.FewApps)
	}
	return nil
}

// failOver loses the host of n apps, of which the first has the given number.
func (s *session) failOver(ctx context.Context, first, n int) (cost, error) {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	_, _, host := s.App(first)
	if err := host.AddBMC(ctx); err != nil {
		return cost{}, err
	}
	if err := s.awaitApps(ctx, "the fence device to be ready", first, n, v1alpha1.ConditionFencingReady); err != nil {
		return cost{}, err
	}
	if _, err := s.NewRequests(); err != nil {
		return cost{}, err
	}
	before, err := s.manager.CPUTime()
	if err != nil {
		return cost{}, err
	}
	if err := s.MoveApps(ctx, first, n, 1); err != nil {
		return cost{}, err
	}
	if err := s.awaitApps(ctx, "the successors to serve", first, n, v1alpha1.ConditionApplicationHealthy); err != nil {
		return cost{}, err
	}
	if err := s.bringBack(ctx, host); err != nil {
		return cost{}, err
	}
	asked, err := s.requestsUntilQuiet(ctx)
	if err != nil {
		return cost{}, err
	}
	after, err := s.manager.CPUTime()
	campaign.Logf("%d apps have moved; requests: %s", n, asked)
	return cost{float64(asked.Sum()) / float64(n), float64((after - before).Milliseconds()) / float64(n)}, err
}

// requestsUntilQuiet returns the new requests, when the manager has sent the events that wait for its rate limit.
func (s *session) requestsUntilQuiet(ctx context.Context) (cluster.Requests, error) {
	all := cluster.Requests{}
	err := s.awaitEvery(ctx, 2*time.Second, "the last event", func() (bool, error) {
		asked, err := s.NewRequests()
		for kind, n := range asked {
			all[kind] += n
		}
		return asked["create events"]+asked["patch events"] == 0, err
	})
	return all, err
}

// bringBack boots a host, and waits until no incident is open.
func (s *session) bringBack(ctx context.Context, host *cluster.Host) error {
	if err := host.Boot(ctx); err != nil {
		return err
	}
	return s.awaitEvery(ctx, time.Second, "the incident to close", func() (bool, error) {
		var incidents v1alpha1.HostIncidentList
		err := s.Admin.List(ctx, &incidents)
		return err == nil && !slices.ContainsFunc(incidents.Items, func(h v1alpha1.HostIncident) bool { return !h.Status.Step.Over() }), err
	})
}

// awaitApps waits until a condition is true for n apps.
func (s *session) awaitApps(ctx context.Context, what string, first, n int, condition string) error {
	next := first
	return s.awaitEvery(ctx, time.Second, what, func() (bool, error) {
		for ; next < first+n; next++ {
			namespace, name, _ := s.App(next)
			var app v1alpha1.GuardedStatefulApp
			err := s.Admin.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, &app)
			if err != nil || !meta.IsStatusConditionTrue(app.Status.Conditions, condition) {
				return false, err
			}
		}
		return true, nil
	})
}
