// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/engine/world"
)

// Forecast returns the input of a forecast, from what the manager knows now. That must be the direct one.
func (s *Simulation) Forecast() forecast.Host {
	r := s.leading().(*direct).gather(fromCache, "")
	seen, absent := &r.Seen, 0
	for _, other := range s.Cluster.Others {
		if other.Absent {
			absent++
		}
	}
	heard := slices.ContainsFunc(seen.Apps, func(a evidence.App) bool { return a.Exclusive && seen.WasReachable(a.Replied) })
	h := forecast.Host{
		Name: s.Host.Name, ProviderID: s.Cloud.ProviderID, Policy: r.Policy, Budget: r.Budget, Maintenance: seen.Maintenance,
		Nodes: 1 + max(len(s.Cluster.Others), len(s.Peers)+absent), Late: r.late, ResetWithin: seen.AgentLease.ResetWithin,
		Unobservable: len(s.Peers) == 0 && !seen.WasReachable(seen.Port.ProbeHistory) && !heard,
	}
	h.Replicas = s.ReadReplicas()
	h.NotReady = seen.Node.NotReady()
	if local := s.LocalVolume(); local != "" {
		h.LocalVolumes = []string{local}
	}
	if s.Blocklist.SidecarLeads {
		h.CSIAddons = forecast.SidecarWait(world.DefaultDriver, world.SidecarLease)
	}
	for _, p := range s.Pods {
		h.Pods = append(h.Pods, forecast.Pod{App: p.App, Name: p.Name, NoOtherHost: p.WhyNoOtherHost(), LooseClaim: p.LooseClaim,
			SuccessorRefusal: p.SuccessorRefusal, Volumes: p.Volumes,
			Orphan: p.IsOrphan(), SnapshotWithin: p.RestorePointWithin, StartsWithin: world.DetachTime + world.StartTime + world.ProbeEvery})
	}
	for _, d := range s.Devices {
		m := forecast.Method{Name: d.Method, Timeout: d.Timeout(), Settle: d.Settle(), Erases: d.Erases, Reboots: d.Reboots}
		if d.Apart {
			m.Location = forecast.Apart
		}
		if d.Blocklists {
			m.Blocklists, h.BootID, h.Storage = true, seen.Host.BootID, r.storageByPodName()
		} else if d.Detaches {
			m.Detaches, h.Attachments = d.CoversDrivers, seen.Attachments
		} else if d.Identity != evidence.IdentityMatches || d.Refuted || s.Reading(d).State != evidence.PowerOn {
			m.Problem = "it is not ready"
		}
		h.Methods = append(h.Methods, m)
	}
	return h
}

// storageByPodName names the pods of the mounts as a forecast does.
func (r *round) storageByPodName() evidence.Storage {
	storage := r.storageClients(r.Seen.Host.BootID)
	for i := range storage.Mappings {
		mounts := slices.Clone(storage.Mappings[i].Mounts)
		for j, m := range mounts {
			if p := r.Pod(m.Pod); p != nil {
				mounts[j].Pod = p.Name
			}
		}
		storage.Mappings[i].Mounts = mounts
	}
	return storage
}
