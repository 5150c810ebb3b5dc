// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import (
	"slices"
)

// Twin is another Node that may be the host's machine under a new name. It has the host's system UUID, and is no other
// instance of a trusted cloud. A clone may be that too, so a twin proves nothing by itself.
type Twin struct {
	Node, BootID string
	// Newer is true if its Node was created after the host's kubelet last renewed its lease. Otherwise both may have run at once.
	Newer bool
	// HasAddress is true if it has an address at which the host's port is probed.
	HasAddress bool
	// Lease is that of its kubelet.
	Lease Lease
}

// MayBeNextBoot reports whether the twin may be the boot that has followed the snapshot's.
func (s *Snapshot) MayBeNextBoot(t Twin) bool {
	otherBoot := t.BootID != "" && t.BootID != s.Host.BootID
	nodeUnchanged := s.SameHost() && s.SameBoot()
	return t.Newer && otherBoot && nodeUnchanged
}

// WithoutAnswersOf returns the snapshot without the signs of life that a twin gives at the host's address: the answers of
// ports, and refused connections. Those of the host's lease, status, agent and applications remain.
func (s Snapshot) WithoutAnswersOf(t Twin) Snapshot {
	if !t.HasAddress {
		return s
	}
	s.Port = Port{}
	s.Apps = slices.Clone(s.Apps)
	for i := range s.Apps {
		s.Apps[i].HasRefusal = false
	}
	s.AgentReports.Peers = slices.Clone(s.AgentReports.Peers)
	for i := range s.AgentReports.Peers {
		peer := &s.AgentReports.Peers[i]
		peer.Port = AnswerUnread
		peer.PortHeard = LifeSign{}
		peer.Apps = slices.Clone(peer.Apps)
		for j := range peer.Apps {
			if peer.Apps[j].Answer == RemoteRefused {
				peer.Apps[j].Answer = RemoteUnread
			}
		}
	}
	return s
}
