// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/inventory"
	"github.com/holdfast-dev/holdfast/controllers/observation"
	"github.com/holdfast-dev/holdfast/engine/placement"
)

// setProbeTargets tells the prober which pods to probe.
func (r *Reconciler) setProbeTargets(ctx context.Context, s *state) {
	r.Prober.SetTargets(key(&s.app), targets(ctx, r.Client, &s.guarded, r.Clock))
}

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
			out[apps[i].Key()] = targets(ctx, from, &apps[i], clock)
		}
		return out, nil
	}
}

// targets returns the app's pods that can be probed.
func targets(ctx context.Context, from client.Reader, app *inventory.App, clock *observation.Clock) []observation.Target {
	var out []observation.Target
	for i := range app.Pods {
		p := &app.Pods[i]
		if p.Status.PodIP == "" || p.Spec.NodeName == "" || placement.TerminalPhase(p) {
			continue
		}
		health, derived := app.Spec.Health, ""
		health.Probes, derived = probesOf(ctx, from, app, p)
		out = append(out, observation.Target{Derived: derived != "", App: app.Key(), Pod: p.Namespace + "/" + p.Name, UID: string(p.UID), Host: p.Spec.NodeName,
			IP: p.Status.PodIP, IPs: inventory.PodIPs(p), Ports: ports(p.Spec), Health: withoutIntercepted(p, health), Uptime: uptime(p, clock),
			Drivers: inventory.DriversOf(ctx, from, p)})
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

// ports returns the container ports that have a name, including those of native sidecars.
func ports(pod corev1.PodSpec) map[string]int32 {
	out := map[string]int32{}
	for _, c := range slices.Concat(inventory.Sidecars(pod), pod.Containers) {
		for _, p := range c.Ports {
			if p.Name != "" {
				out[p.Name] = p.ContainerPort
			}
		}
	}
	return out
}

// withoutIntercepted drops the probes that a mesh proxy would answer instead of the application.
func withoutIntercepted(p *corev1.Pod, h v1alpha1.Health) v1alpha1.Health {
	h.Probes = slices.DeleteFunc(slices.Clone(h.Probes), func(probe v1alpha1.Probe) bool { return interceptingProxy(p, probe) != "" })
	return h
}
