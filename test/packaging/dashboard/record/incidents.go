// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"slices"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
)

// visible is how long a state is kept, so that several scrapes see it.
const visible = 4 * cluster.ScrapeInterval

// causeIncidents lets a kubelet fail and return. Then the host loses its power while its BMC is dead, and is fenced
// once the BMC is back.
func causeIncidents(ctx context.Context, c *cluster.Cluster) error {
	name, err := c.FreeHost(ctx)
	if err != nil {
		return err
	}
	host, err := c.Lab.Host(name)
	if err != nil {
		return err
	}
	if _, err := c.MoveApps(ctx, name, c.App); err != nil {
		return err
	}
	for _, step := range []struct {
		what  string
		fault func(context.Context) error
		until func(context.Context) error
	}{
		{"nothing is wrong", nil, c.AwaitReady},
		{"the kubelet dies", host.KillKubelet, incidentAt(c, name, v1alpha1.StepHolding)},
		{"the kubelet is back", host.StartKubelet, noIncident(c)},
		{"the BMC dies", setBMC(host, bmc.Dead), deviceFailed(c, name)},
		{"the host loses its power", host.PowerOff, blocked(c, name)},
		{"the BMC is back", setBMC(host, bmc.Clear), incidentAt(c, name, v1alpha1.StepResolved)},
		{"the host is back", host.PowerOn, noIncident(c)},
	} {
		progress(step.what)
		if step.fault != nil {
			if err := step.fault(ctx); err != nil {
				return err
			}
		}
		if err := step.until(ctx); err != nil {
			return err
		}
		if err := await.Pause(ctx, visible); err != nil {
			return err
		}
	}
	return nil
}

func setBMC(host *lab.Host, mode bmc.Mode) func(context.Context) error {
	return func(ctx context.Context) error { return host.SetBMCMode(ctx, mode) }
}

func noIncident(c *cluster.Cluster) func(context.Context) error {
	return func(ctx context.Context) error { return c.AwaitNoOpenIncident(ctx) }
}

func incidentAt(c *cluster.Cluster, host string, step v1alpha1.IncidentStep) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := c.AwaitIncident(ctx, host, "step "+string(step), func(h *v1alpha1.HostIncident) bool { return h.Status.Step == step })
		return err
	}
}

func blocked(c *cluster.Cluster, host string) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := c.AwaitIncident(ctx, host, "a blocked incident", func(h *v1alpha1.HostIncident) bool {
			return !h.Status.Step.Over() && cluster.ConditionTrue(h.Status.Conditions, v1alpha1.ConditionBlocked)
		})
		return err
	}
}

func deviceFailed(c *cluster.Cluster, host string) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := c.AwaitProfile(ctx, "the device to be noticed", func(p *v1alpha1.FencingProfile) bool {
			return slices.ContainsFunc(p.Status.Readiness, func(h v1alpha1.HostReadiness) bool { return h.NodeName == host && h.Ready == "False" })
		})
		return err
	}
}
