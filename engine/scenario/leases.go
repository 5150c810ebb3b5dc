// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/world"
)

// How the world is read.
const fromCache, live = false, true

// agentLeaseInterval is how often the manager reads the Leases of the peers.
const agentLeaseInterval = 500 * time.Millisecond

// watch gives the memory what the watches of Leases and Nodes deliver.
func (m *direct) watch() {
	if m.Cluster.APISilent {
		return
	}
	m.apiAnswered = m.Now
	m.readOwn(fromCache)
	if h := &m.Host; !h.NodeUnread && !h.Node.Missing {
		m.leases.ObserveBootID(h.Name, h.Node.BootID, m.now())
	}
	if m.readAgentLeases(fromCache); m.watchedOthers != m.Cluster.Version {
		m.watchedOthers = m.Cluster.Version
		m.readOthers(fromCache)
		for _, other := range m.Cluster.Others {
			m.leases.ObserveBootID(other.Name, other.Boot, m.now())
		}
	}
}

// readOwn reads the host's lease and its status.
func (m *direct) readOwn(isLive bool) {
	h, how := &m.Host, memory.Read{Asked: m.now(), Live: isLive}
	if m.LeaseReadable() && !h.LeaseDeleted {
		m.leases.ObserveRenewal(h.Name, world.Epoch.Add(h.Renewed), world.LeaseDuration, how)
	}
	if n := &h.Node; m.NodeReadable() && !n.Missing && n.Ready != evidence.ReadyUnread {
		m.leases.ObserveStatus(h.Name, memory.Status{BootID: n.BootID, Heartbeat: h.Heartbeat(), Unknown: n.Ready == evidence.ReadyUnknown}, how)
	}
}

func (m *direct) readOthers(isLive bool) {
	for _, other := range m.Cluster.Others {
		if !m.Cluster.APISilent {
			m.leases.ObserveRenewal(other.Name, world.Epoch.Add(other.Renewed), world.LeaseDuration, memory.Read{Asked: m.now(), Live: isLive})
		}
	}
}

// readAgentLeases reads the Leases of the peers, and that of the host's own agent, which it returns.
func (m *direct) readAgentLeases(isLive bool) evidence.AgentLease {
	if len(m.Peers) == 0 {
		return evidence.AgentLease{}
	}
	how, due := memory.Read{Asked: m.now(), Live: isLive}, !isLive || m.Now >= m.peersDueAt
	if due && isLive {
		m.peersDueAt = m.Now + agentLeaseInterval
	}
	if peer, write := m.PeerWrite(); due && !m.Cluster.APISilent {
		m.leases.ObserveAgent(peer, write, how, m.now())
	}
	write, exists := m.AgentWrite()
	if exists && m.LeaseReadable() {
		m.leases.ObserveAgent(m.Host.Name, write, how, m.now())
	}
	lease := m.leases.AgentLeaseAt(m.Host.Name, m.now())
	lease.Read, lease.Asked = isLive && m.LeaseReadable(), m.now()
	lease.Missing = lease.Read && !exists
	return lease
}

// glance returns a snapshot of only the Node, its maintenance and its lease.
func (m *direct) glance(isLive bool) (s evidence.Snapshot) {
	h, remembered := &m.Host, m.memory.Host(m.Host.Name)
	m.readOwn(isLive)
	s.Lease = m.leases.LeaseAt(h.Name, m.now())
	s.Lease.Read, s.Lease.Missing = m.LeaseReadable(), m.LeaseReadable() && h.LeaseDeleted
	if s.Lease.Read && !s.Lease.Missing {
		s.Lease.StoredAt = world.Epoch.Add(h.Renewed)
	}
	if s.Host, s.Node.At = remembered.Identify(evidence.Host{Node: h.Name}), m.now(); !m.NodeReadable() {
		return s
	}
	if s.Node.Read, s.Node.Missing = true, h.Node.Missing; !h.Node.Missing {
		s.Host, s.Node = remembered.Identify(m.CurrentHost()), h.Node
		s.Node.At, s.Node.Cordoned = m.now(), m.Unschedulable()
		s.Node.StatusSeen, s.Node.StatusNotBefore = m.leases.LastStatus(h.Name)
		if m.MaintenanceEnd > 0 {
			s.Maintenance = evidence.Maintenance{Set: true, Left: m.MaintenanceEnd - m.Now}
		}
	}
	s.Node, s.Maintenance = remembered.ObserveNode(s.Node, isLive), remembered.ObserveMaintenance(s.Maintenance, m.now())
	return s
}

// gatherCluster adds the observer's view of the other hosts.
func (r *round) gatherCluster() {
	s, truth := &r.Seen, &r.Cluster
	names, cordoned := make([]string, 0, len(truth.Others)), map[string]bool{}
	for _, other := range truth.Others {
		if names = append(names, other.Name); other.Cordoned {
			cordoned[other.Name] = true
		}
	}
	c, summary, nodes := r.memory.View(s.Host.Node, r.now()), r.leases.Summarize(names, r.Policy.LeaseLate, r.now()), len(names)
	if !r.Host.Node.Missing && !s.Journal.ProofRecorded {
		nodes++
	}
	r.late = r.leases.LateBeside(s.Host.Node, summary, cordoned, r.now())
	isLate := r.hasNode() && !s.Journal.ProofRecorded && r.Policy.LeaseLate(r.leases.LeaseAt(s.Host.Node, r.now()))
	c.CountLate(nodes, r.late, isLate)
	if isLate {
		c.NameAbsent(r.late)
	}
	c.APISilent, c.ObserverAge = r.Now-r.apiAnswered, r.Now-r.startedAt
	c.OtherHostSeen, c.OtherHostNotBefore = summary.OtherHostWrote(s.Host.Node, world.OwnHost)
	c.OwnHostNotBefore = r.leases.LeaseAt(world.OwnHost, r.now()).NotBefore
	if r.Policy.LeaseLate(s.Lease) {
		c.ObserverRebooted, c.Reboots = r.World.Leader.Rebooted, slices.DeleteFunc(slices.Clone(r.leases.Reboots()), r.Incidents.CausedReboot)
		c.ObserverCameLate = r.LeaderCameLate()
		c.ReachesOtherKubelet = c.ObserverCameLate && r.LeaderReachesOtherKubelet()
	}
	if r.hasNode() {
		c.ControlPlane = r.controlPlane(func(o world.Other) bool { return !r.Policy.LeaseLate(r.leases.LeaseAt(o.Name, r.now())) })
	}
	s.Cluster = c
}

func (m *direct) controlPlane(isUp func(world.Other) bool) evidence.ControlPlane {
	plane := evidence.ControlPlane{Members: m.Cluster.ControlPlane}
	for i, other := range m.Cluster.Others {
		if m.Cluster.RunsEtcd(i) && m.IsReady(other) && isUp(other) {
			plane.OthersUp++
		}
	}
	return plane
}
