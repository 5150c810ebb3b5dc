// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probes

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// StandbyTargets returns a function that lists the pods of all guarded apps, by app. A prober uses it while this
// process is not the leader.
func StandbyTargets(from client.Reader, clock *monotonic.Clock) func(context.Context) (map[string][]observation.Target, error) {
	return func(ctx context.Context) (map[string][]observation.Target, error) {
		apps, err := guardedapp.All(ctx, from, from)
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
func Targets(ctx context.Context, from client.Reader, app *guardedapp.App, clock *monotonic.Clock) []observation.Target {
	var out []observation.Target
	for i := range app.Pods {
		p := &app.Pods[i]
		if p.Status.PodIP == "" || p.Spec.NodeName == "" || placement.TerminalPhase(p) {
			continue
		}
		health, derived := app.Spec.Health, ""
		health.Probes, derived = Of(ctx, from, app, p)
		out = append(out, observation.Target{Derived: derived != "", App: app.Key(), Pod: p.Namespace + "/" + p.Name, UID: string(p.UID),
			Host: p.Spec.NodeName, IP: p.Status.PodIP, IPs: podfacts.IPs(p), Ports: NamedPorts(p.Spec), Health: WithoutIntercepted(p, health),
			Proxied: proxied(p, health.Probes), InMesh: inMesh(p, health.Probes), Unready: reportedUnready(p, health.Probes),
			Uptime: uptime(p, clock), Drivers: storage.DriversOf(ctx, from, p)})
	}
	return out
}

// reportedUnready reports whether the kubelet reports every container as not ready that may answer one of the probes.
func reportedUnready(p *corev1.Pod, probes []v1alpha1.Probe) bool {
	statuses := slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses)
	mayBeReady := func(c corev1.Container) bool {
		return !slices.ContainsFunc(statuses, func(s corev1.ContainerStatus) bool { return s.Name == c.Name && !s.Ready })
	}
	return !slices.ContainsFunc(probes, func(probe v1alpha1.Probe) bool {
		return slices.ContainsFunc(containersAt(p, PortNumber(p.Spec, probe.TargetPort())), mayBeReady)
	})
}

// containersAt returns the container that declares a port, or all if none does. A mesh's proxy only passes probes on.
func containersAt(p *corev1.Pod, port int32) []corev1.Container {
	all := slices.DeleteFunc(slices.Concat(podfacts.Sidecars(p.Spec), p.Spec.Containers), func(c corev1.Container) bool { return meshProxies[c.Name] != "" })
	for _, c := range all {
		if slices.ContainsFunc(c.Ports, func(declared corev1.ContainerPort) bool { return declared.ContainerPort == port }) {
			return []corev1.Container{c}
		}
	}
	return all
}

// uptime returns how long the youngest container has been running, by the wall clock. It only shortens the grace period
// after a start.
func uptime(p *corev1.Pod, clock *monotonic.Clock) time.Duration {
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
