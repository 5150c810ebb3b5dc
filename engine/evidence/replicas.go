// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import (
	"slices"
	"time"
)

// LonghornDriver is the CSI driver of Longhorn. Its volumes have replicas on the hosts, and acknowledge a write that only one of
// them has.
const LonghornDriver = "driver.longhorn.io"

// Longhorn is what Longhorn has on the host. It is read only for an open incident without a proof.
type Longhorn struct {
	Replicas
	// Leases are those of the other hosts that have a good replica of one of the volumes.
	Leases map[string]Lease
	// Servers are the instance managers on the host, which run its replicas and serve its attached volumes.
	Servers []StoragePod
}

// Replicas is one reading of Longhorn's objects. It must not be changed.
type Replicas struct {
	// Namespace is Longhorn's own. It is empty if no replica was found.
	Namespace string
	// Unread says why the replicas are not known. Volumes then has only the attached ones.
	Unread string
	// Volumes are those that are attached to the host or have a replica there, sorted.
	Volumes []ReplicatedVolume
}

// WithLastingOf returns a reading that has failed, with what does not change during an incident from an earlier one. The failure then
// takes no pod out of its Services.
func (r Replicas) WithLastingOf(earlier Replicas) Replicas {
	r.Namespace = earlier.Namespace
	r.Volumes = slices.Clone(r.Volumes)
	for i := range r.Volumes {
		r.Volumes[i].Single = earlier.isSingle(r.Volumes[i].Name)
	}
	return r
}

// FailureRecordedWithin is how much later than the first write that a replica has missed Longhorn may record its failure. That took
// 11 s on a busy machine.
const FailureRecordedWithin = time.Minute

// ReplicatedVolume is one volume of Longhorn, as seen from the host.
type ReplicatedVolume struct {
	// Name is that of Longhorn's Volume.
	Name string
	// Attached is true if it is attached to this host, and InUse if it is attached to any.
	Guarded, Attached, InUse bool
	// Here is true if the host has a good replica. Others names the other hosts that have one.
	Here   bool
	Others []string
	// Single is true if it has one replica, and no further one that has failed or is being built.
	Single bool
	// StaleSince is when the newest of its failed replicas has failed. Longhorn goes back to that one if no good one is left. It is
	// zero without such a replica.
	StaleSince time.Time
	// Stale has the names of all those replicas.
	Stale []string
	// Patience is how long a write waits for the other replicas, before the one on the host acknowledges it alone.
	Patience time.Duration
}

// LeastPatience is the default and the minimum of Longhorn's setting engine-replica-timeout.
const LeastPatience = 8 * time.Second

// Describe names a volume as [Writer.Describe] does.
func (r Replicas) Describe(v ReplicatedVolume) string {
	return "volume " + r.Namespace + "/" + v.Name
}

// OnlyHere names a good replica that no other host is known to have, as the test says. It is empty if there is none.
func (r Replicas) OnlyHere(isOnly func(ReplicatedVolume) bool) string {
	if r.Unread != "" {
		return "replicas of Longhorn that cannot be read"
	}
	if i := slices.IndexFunc(r.Volumes, isOnly); i >= 0 {
		return "the only good replica of " + r.Describe(r.Volumes[i])
	}
	return ""
}

// HasNoOther reports whether the host has the volume's only good replica, while all other hosts are well.
func (v ReplicatedVolume) HasNoOther() bool { return v.Here && len(v.Others) == 0 }

// MayLagUnseen reports whether the volume's engine runs on the host, and can go on without a replica that is recorded as good.
func (r Replicas) MayLagUnseen(v ReplicatedVolume) bool {
	several := len(v.Others) > 1 || v.Here && len(v.Others) > 0
	return v.Attached && (several || r.Unread != "" && !v.Single)
}

// UnwatchedSince returns since when the records of such a volume are frozen, if the host may have written to it since. Longhorn
// does not watch the engines of a Node that is not Ready. The time is by the kubelet's clock, and zero if there is no such volume.
func (s *Snapshot) UnwatchedSince() time.Time {
	if !slices.ContainsFunc(s.Longhorn.Volumes, s.Longhorn.MayLagUnseen) {
		return time.Time{}
	}
	if !s.Journal.UnwatchedSince.IsZero() {
		return s.Journal.UnwatchedSince
	}
	runs := s.Journal.Step == StepHolding || slices.ContainsFunc(s.Apps, s.AppServes)
	if runs && s.Node.NotReady() && s.SameBoot() {
		return s.Lease.RenewedAt
	}
	return time.Time{}
}

// AddLeases sets Leases.
func (l *Longhorn) AddLeases(of func(host string) Lease) {
	for _, v := range l.Volumes {
		for _, host := range v.Others {
			if l.Leases == nil {
				l.Leases = map[string]Lease{}
			}
			l.Leases[host] = of(host)
		}
	}
}

// StoragePod is a pod of the storage.
type StoragePod struct {
	// Name is "namespace/name".
	Name string
	// Stays is true if it tolerates a Node that is not ready without limit.
	Stays, Terminating bool
}

// ServersStay reports whether Longhorn is known to go on serving the host's volumes while no kubelet reports. It gives up the
// host's replicas as soon as an instance manager is terminating, and nobody tells the volumes that still write to them.
func (l *Longhorn) ServersStay() bool {
	return len(l.Servers) > 0 && !slices.ContainsFunc(l.Servers, func(p StoragePod) bool { return !p.Stays || p.Terminating })
}

// MayDropReplica reports whether a volume of the pod is Longhorn's, and is not known to have a single replica. Its engine then goes on
// without a replica that it loses, and Longhorn records that only while the Node is Ready.
func (r Replicas) MayDropReplica(of []Volume) bool {
	return slices.ContainsFunc(of, func(v Volume) bool { return v.Driver == LonghornDriver && !r.isSingle(v.Handle) })
}

func (r Replicas) isSingle(volume string) bool {
	return slices.ContainsFunc(r.Volumes, func(v ReplicatedVolume) bool { return v.Name == volume && v.Single })
}

// OnLonghorn reports whether the pod has a volume of Longhorn.
func (w Writer) OnLonghorn() bool {
	return slices.ContainsFunc(w.Volumes, func(v Volume) bool { return v.Driver == LonghornDriver })
}
