// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package permit

import (
	"cmp"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// This file has the questions about signs of life that several acts share.

// silentSince reports whether no source has a sign of life of this boot since the instant.
func silentSince(s *evidence.Snapshot, since evidence.Instant) bool {
	rank, _ := s.LifeSince(since)
	return rank == evidence.RankNone
}

// bootHeardSince reports whether there is a sign of life that names this boot: the kubelet's status, or the witness agent's
// answer. The other signs may come from a next boot that has not registered yet.
func (c Case) bootHeardSince(since evidence.Instant) bool {
	sent := c.AsSent()
	_, agentHeard := sent.AgentHeardSince(since)
	statusOfBoot := sent.Node.StatusSeen && sent.SameBoot()
	return agentHeard || (statusOfBoot && sent.Node.StatusNotBefore >= since)
}

// silenceConfirmed requires that the node has been silent for so long, and that the silence is the node's and not the manager's.
// Another node must have been heard at a time when this one, if healthy, would have renewed its Lease too.
func (c Case) silenceConfirmed(atLeast time.Duration) error {
	renewalDue := c.LastLife() + evidence.Instant(c.leaseDuration()*5/16+c.Lease.Lag)
	otherHeard := c.Cluster.OtherHostSeen && c.Cluster.OtherHostNotBefore > renewalDue
	return all(
		need(c.SilentFor() >= atLeast, "the node has not been silent for long enough"),
		need(c.leaseLate(), "the kubelet's Lease is not late"),
		need(otherHeard, "no other node has been heard meanwhile"),
		need(c.PeerQuorum(), "too few witness agents have probed the node"),
		c.noWitnessHears(),
	)
}

func (c Case) noWitnessHears() error {
	_, heard := c.HeardByPeer()
	return need(!heard, "a witness agent hears the node")
}

// leaseLate reports whether the kubelet has missed a renewal of its Lease, and half of the time until the next.
func (c Case) leaseLate() bool {
	tooOld := c.Lease.Age > c.leaseDuration()*3/8+c.Lease.Lag
	return c.Lease.Read && (c.Lease.Missing || tooOld)
}

func (c Case) leaseDuration() time.Duration {
	return cmp.Or(c.Settings.LeaseDuration, ownDuration(c.Lease))
}

// ownDuration is the duration that a Lease names, or else the kubelet's default.
func ownDuration(lease evidence.Lease) time.Duration { return cmp.Or(lease.Duration, 40*time.Second) }
