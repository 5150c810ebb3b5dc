// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import (
	"slices"
	"time"
)

// Cluster is the observer's view of the other hosts, by which it checks itself.
type Cluster struct {
	// PinsBefore and PinsAfter count this leader's pins on the hosts whose names come before and after that of this one.
	PinsBefore, PinsAfter int
	// Hosts counts the Nodes that should report. StaleHosts counts those of them whose lease is late, as seen by the
	// observer. [Cluster.CountLate] sets both.
	Hosts      int
	StaleHosts int
	// Absent names the other hosts that do not report, also those that are in neither count. It is set only while the lease of
	// the host in question is late, and only if they are few.
	Absent []string
	// APISilent is how long no live read of the observer was answered.
	APISilent time.Duration
	// OtherHostSeen is true when the observer has seen another host write through the API: its kubelet renewed its
	// lease, or its agent wrote its own. Neither the host in question nor the observer's own counts. OtherHostNotBefore
	// is then the last instant at which the latest such write had not yet happened.
	OtherHostSeen      bool
	OtherHostNotBefore Instant
	// OwnHostNotBefore is the same instant for the observer's own host. It is zero if no write of that host was seen,
	// or if it is the host in question.
	OwnHostNotBefore Instant
	// ObservedFor is how long the observer's own view has been good: since its start, or since the last check of this host that
	// found the view bad. Silence before that says nothing about the host.
	ObservedFor time.Duration
	// ConnectedFor is like ObservedFor, but only an API that did not answer makes it start anew.
	ConnectedFor time.Duration
	// Reboots are the latest reboots of other hosts, except those that Holdfast caused.
	Reboots []Reboot
	// ObserverRebooted is true if the observer's own host has rebooted since an observer on it last saw the lease of
	// the host in question renewed.
	ObserverRebooted bool
	// ObserverCameLate is true if no observer on this one's host has recorded the last reports of the host in question. ReachesOtherKubelet
	// is true if a kubelet answers the observer that is neither that host's nor its own. It is set only for one that came late.
	ObserverCameLate, ReachesOtherKubelet bool
	// ObserverAge is how long ago the observer's process has started.
	ObserverAge time.Duration
	// ControlPlane is the zero value unless the host in question is a member of the control plane.
	ControlPlane ControlPlane
}

// LateHost is another host whose lease is late.
type LateHost struct {
	Name string
	// Earlier is how long before the host in question it last renewed its lease. It is negative if it did so later.
	Earlier time.Duration
	// Explained is true if the reason is known: the host is proven off, in maintenance, or cordoned as for a drill.
	Explained bool
}

// AwayForLong is how much earlier than the host in question another host must have fallen silent for the two to have
// no common cause in the observer's view: the observer heard the one for all that time while the other was away.
const AwayForLong = 2 * time.Minute

// CountLate sets Hosts and StaleHosts from the number of all Nodes, the other hosts whose leases are late, and whether
// that of the host in question is. A host that is off on purpose, or has been away for long, is in neither count.
func (c *Cluster) CountLate(nodes int, others []LateHost, late bool) {
	c.Hosts, c.StaleHosts = nodes, 0
	for _, h := range others {
		if h.Explained || h.Earlier >= AwayForLong {
			c.Hosts--
		} else {
			c.StaleHosts++
		}
	}
	if late {
		c.StaleHosts++
	}
}

// namedAbsent limits [Cluster.Absent]. If more hosts are absent, the cause is likely one that they share.
const namedAbsent = 2

// NameAbsent sets Absent from the other hosts that are late, and those that are proven off.
func (c *Cluster) NameAbsent(late []LateHost, provenOff ...string) {
	if len(late)+len(provenOff) > namedAbsent {
		return
	}
	names := slices.Clone(provenOff)
	for _, h := range late {
		names = append(names, h.Name)
	}
	slices.Sort(names)
	c.Absent = names
}

// Reboot is the reboot of another host, as the observer saw it.
type Reboot struct {
	Host, OldBoot string
	// SilentSince is when the last renewal of its lease in the old boot was seen, and BackAt when its Node first showed
	// the new boot.
	SilentSince, BackAt Instant
}

const (
	// fellSilentTogether is the longest time between the last lease renewals of two hosts that lost power together.
	fellSilentTogether = 30 * time.Second
	// OutageAtLeast is how long after the last renewal of the host in question another host must have come back. The
	// host in question cannot have been running then, unless its kubelet missed a renewal.
	OutageAtLeast = 15 * time.Second
)

// CommonOutage reports whether the host has not been heard since an outage after which other hosts have rebooted. It
// returns one of those hosts, and how long ago the first was back. An outage of the network or the API does not count:
// hosts do not have to boot after it.
func (s *Snapshot) CommonOutage() (witness string, ago time.Duration, found bool) {
	if s.Cluster.ObserverRebooted && !s.Lease.Moved {
		return "the manager's own node", s.Cluster.ObserverAge, true
	}
	last := s.Lease.RenewalSeen()
	for _, r := range s.Cluster.Reboots {
		together := r.SilentSince.Sub(last).Abs() <= fellSilentTogether && r.BackAt.Sub(last) > OutageAtLeast
		if together && r.Host != s.Host.Node && s.At.Sub(r.BackAt) >= ago {
			witness, ago, found = r.Host, s.At.Sub(r.BackAt), true
		}
	}
	return witness, ago, found
}

// ControlPlane counts the hosts that run etcd.
type ControlPlane struct {
	// Members includes the host in question. OthersUp counts the other members that are Ready and have no incident.
	Members, OthersUp int
}

// NeedsHost reports whether etcd would lose its quorum without the host in question.
func (c ControlPlane) NeedsHost() bool { return c.Members > 0 && c.OthersUp <= c.Members/2 }
