// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"fmt"
	"time"
)

// BudgetWindow is the default window of the fence budget.
const BudgetWindow = time.Hour

// OwnHost is the host on which the manager runs.
const OwnHost = "other-0"

// Cluster is the true state of the other hosts and the control plane.
type Cluster struct {
	// Others begin with the manager's own host, which is the last to fail. Version changes with any of them.
	Others  []Other
	Version int
	// Twin is one of them, or the zero value.
	Twin Twin
	// othersSilent: no renewal of another host reaches the API. APISilent: the API does not answer the manager. down: the
	// whole room has no power.
	othersSilent, APISilent, down bool
	// renewedAt is when the other hosts last renewed their leases.
	renewedAt time.Duration
	// FencedAt says when other hosts were switched off.
	FencedAt []time.Duration
	// ControlPlane is the number of hosts that run etcd, if this host is one.
	ControlPlane int
	// TolerantSince is since when the pods of the host tolerate a Node that is not Ready. collectedAt is the last run of
	// the pod garbage collector.
	TolerantSince, collectedAt time.Duration
	// marksPodsAt is when the node controller repeats its writes to the host's pods, or zero.
	marksPodsAt time.Duration
	// markedPods: it has sent those writes since the Node was last Ready.
	markedPods bool
}

// Other is another host.
type Other struct {
	Name, Boot string
	// Renewed is the time in its lease. An Absent host does not renew that. One that is off on purpose is Cordoned.
	Renewed          time.Duration
	Absent, Cordoned bool
}

// RunsEtcd reports whether the other host with this index is of the control plane. Those are the first to fail.
func (c *Cluster) RunsEtcd(i int) bool {
	return i > 0 && i < c.ControlPlane || i == 0 && c.ControlPlane > len(c.Others)
}

// resize sets the number of all hosts.
func (w *World) resize(hosts int) {
	c := &w.Cluster
	for i := len(c.Others); i < hosts-1; i++ {
		c.Others = append(c.Others, Other{Name: fmt.Sprint("other-", i), Boot: "b1", Renewed: c.renewedAt})
	}
	c.Others = c.Others[:max(0, hosts-1)]
	c.Version++
}

// stopOthers has n more hosts fall silent, as far as there are hosts beside the manager's own.
func (w *World) stopOthers(n int, onPurpose bool) {
	c := &w.Cluster
	for i := 1; i < len(c.Others) && n > 0; i++ {
		if other := &c.Others[i]; !other.Absent {
			other.Absent, other.Cordoned, n = true, onPurpose, n-1
		}
	}
	c.Version++
}

// returnOthers brings the other hosts back, in new boots or in the same.
func (w *World) returnOthers(rebooted bool) {
	c := &w.Cluster
	for i := range c.Others {
		other := &c.Others[i]
		if other.Absent && rebooted {
			other.Boot += "-again"
		}
		if other.Absent && !c.othersSilent {
			other.Renewed = w.Now
		}
		other.Absent, other.Cordoned = false, false
	}
	c.Version++
}

// cutRoomPower takes the power from all hosts and the control plane.
func (w *World) cutRoomPower() {
	w.losePower()
	w.Cluster.down, w.Cluster.APISilent, w.Cluster.othersSilent = true, true, true
}

// restoreRoomPower boots all hosts. The others need the usual time, and then a new manager starts.
func (w *World) restoreRoomPower() {
	c := &w.Cluster
	if !c.down {
		return
	}
	if !w.Host.SwitchedOff && !w.Host.Destroyed { // firmware restores the state from before the outage
		w.Reboot()
	}
	w.Schedule(usualBoot, func() {
		w.Logf("the other nodes are back, and a manager starts")
		c.down, c.APISilent, c.othersSilent = false, false, false
		w.returnOthers(false)
		w.changeLeader()
		w.Leader.Rebooted = !w.Leader.onNewNode
	})
}

func (w *World) renewOtherLeases() {
	c := &w.Cluster
	if c.othersSilent || w.Now-c.renewedAt < RenewEvery {
		return
	}
	c.renewedAt = w.Now
	for i := range c.Others {
		if other := &c.Others[i]; !other.Absent {
			other.Renewed = w.Now
		}
	}
	c.Version++
}

// IsReady reports whether the Node of another host is Ready.
func (w *World) IsReady(other Other) bool {
	return !other.Absent || w.Now-other.Renewed <= MonitorGrace
}

// NodeReadable reports whether the manager gets an answer when it asks for the host's Node.
func (w *World) NodeReadable() bool { return !w.Cluster.APISilent && !w.Host.NodeUnread }

// LeaseReadable is the same for the host's Leases.
func (w *World) LeaseReadable() bool { return !w.Cluster.APISilent && !w.Host.LeaseUnread }

// ListsReadable is the same for the lists of pods and attachments.
func (w *World) ListsReadable() bool { return !w.Cluster.APISilent && !w.Host.ListsUnread }
