// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probes

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/inventory"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

// StandbyTargets returns a function that lists the pods of all guarded apps, by app. A prober uses it while this
// process is not the leader.
func StandbyTargets(from client.Reader, clock *observation.Clock) func(context.Context) (map[string][]observation.Target, error) {
	return func(ctx context.Context) (map[string][]observation.Target, error) {
		apps, err := inventory.Apps(ctx, from, from)
		if err != nil {
			return nil, err
		}
		out := map[string][]observation.Target{}
		for i := range apps {
			out[apps[i].Key()] = Targets(ctx, from, &apps[i], clock)
		}
		return out, nil
	}
}

// Targets returns the app's pods that can be probed.
func Targets(ctx context.Context, from client.Reader, app *inventory.App, clock *observation.Clock) []observation.Target {
	var out []observation.Target
	for i := range app.Pods {
		p := &app.Pods[i]
		if p.Status.PodIP == "" || p.Spec.NodeName == "" || placement.TerminalPhase(p) {
			continue
		}
		health, derived := app.Spec.Health, ""
		health.Probes, derived = Of(ctx, from, app, p)
		out = append(out, observation.Target{Derived: derived != "", App: app.Key(), Pod: p.Namespace + "/" + p.Name, UID: string(p.UID),
			Host: p.Spec.NodeName, IP: p.Status.PodIP, IPs: inventory.PodIPs(p), Ports: NamedPorts(p.Spec), Health: WithoutIntercepted(p, health),
			Proxied: proxied(p, health.Probes),
			Uptime:  uptime(p, clock), Drivers: inventory.DriversOf(ctx, from, p)})
	}
	return out
}

// uptime returns how long the youngest container has been running, by the wall clock. It only shortens the grace period
// after a start.
func uptime(p *corev1.Pod, clock *observation.Clock) time.Duration {
	up := time.Duration(-1)
	for _, c := range p.Status.ContainerStatuses {
		if c.State.Running == nil {
			return 0
		}
		if d := clock.Since(c.State.Running.StartedAt.Time); up < 0 || d < up {
			up = d
		}
	}
	return max(0, up)
}
