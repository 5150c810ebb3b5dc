// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/forecast"
)

// Forecast returns the input of a forecast, from what the observer knows now.
func (w *Simulation) Forecast() forecast.Host {
	s := w.Snapshot()
	h := forecast.Host{Name: w.host.name, ProviderID: w.cloud.providerID, Policy: w.policy(), Budget: w.budgetNow(), Nodes: max(w.cluster.hosts, 1+len(w.peers)+len(w.cluster.absent)), Late: w.lateHosts(), Maintenance: s.Maintenance, ResetWithin: s.AgentLease.ResetWithin,
		Unobservable: len(w.peers) == 0 && !s.WasReachable(s.Port.ProbeHistory) && !slices.ContainsFunc(s.Apps, func(a evidence.App) bool { return a.Exclusive && s.WasReachable(a.Replied) })}
	for _, p := range w.pods {
		h.Pods = append(h.Pods, forecast.Pod{App: p.App, Name: p.Name, NoOtherHost: p.NoOtherHost, Volumes: p.Volumes, SnapshotWithin: p.restorePointWithin, StartsWithin: detachTime + startTime + 2*time.Second})
	}
	for i, d := range w.devices {
		timeout := max(callDeadline, 2*d.duration) // a slower device is not ready
		m := forecast.Method{Name: d.Method, Timeout: timeout, Settle: max(settleTime, timeout)}
		if d.Detaches {
			m.Detaches, h.Attachments = d.CoversDrivers, s.Attachments
		} else if p := s.Power[i]; p.Identity != evidence.IdentityMatches || p.State != evidence.PowerOn && !p.BeingRead {
			m.Problem = "it is not ready"
		}
		h.Methods = append(h.Methods, m)
	}
	return h
}
