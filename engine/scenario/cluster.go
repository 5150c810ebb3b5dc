// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// budgetWindow is the default window of the fence budget.
const budgetWindow = time.Hour

// cluster is the true state of the other hosts and the control plane. One of the other hosts is the manager's own. It is
// the last to fail.
type cluster struct {
	hosts int
	// absent are the other hosts that do not renew their leases.
	absent []absence
	// stale, if not zero, is the number of late leases that the observer counts, whatever the hosts do.
	stale int
	// othersSilent: no renewal of another host reaches the API. apiSilent: the API does not answer the manager. down: the
	// whole room has no power.
	othersSilent, apiSilent, down bool
	// othersAt is when the other hosts last renewed their leases. ownCount counts the renewals of the manager's host, and
	// othersCount those of the rest.
	othersAt              time.Duration
	ownCount, othersCount int
	// reboots are those of other hosts. Standbys see them too, so they outlast a change of leader.
	reboots []evidence.Reboot
	// controlPlane is the number of hosts that run etcd, if this host is one. They are the first of the others to fail.
	controlPlane int
	// tolerantSince is since when the pods of the host tolerate a Node that is not Ready. collectedAt is the last run of
	// the pod garbage collector.
	tolerantSince, collectedAt time.Duration
}

// absence is another host that does not renew its lease.
type absence struct {
	lastRenewal time.Duration
	onPurpose   bool
}

// command is an Off command that counts for the budget.
type command struct {
	host string
	at   time.Duration
}

// stopOthers has n more hosts fall silent, as far as there are hosts beside the manager's own.
func (w *Simulation) stopOthers(n int, onPurpose bool) {
	c := &w.cluster
	for ; n > 0 && len(c.absent) < c.hosts-2; n-- {
		c.absent = append(c.absent, absence{lastRenewal: c.othersAt, onPurpose: onPurpose})
	}
}

// returnOthers brings the other hosts back, in new boots or in the same.
func (w *Simulation) returnOthers(rebooted bool) {
	c := &w.cluster
	for i, a := range c.absent {
		if rebooted {
			c.reboots = append(c.reboots, evidence.Reboot{Host: fmt.Sprintf("other-%d", i+1), SilentSince: evidence.Instant(a.lastRenewal), BackAt: evidence.Instant(w.now)})
		}
	}
	c.absent = nil
}

// cutRoomPower takes the power from all hosts and the control plane.
func (w *Simulation) cutRoomPower() {
	w.losePower()
	w.cluster.down, w.cluster.apiSilent, w.cluster.othersSilent = true, true, true
}

// restoreRoomPower boots all hosts. The others need the usual time, and then a new manager starts.
func (w *Simulation) restoreRoomPower() {
	c := &w.cluster
	if !c.down {
		return
	}
	if !w.host.switchedOff && !w.host.destroyed { // firmware restores the state from before the outage
		w.reboot()
	}
	w.schedule(usualBoot, func() {
		w.logf("the other hosts are back, and a manager starts")
		c.down, c.apiSilent, c.othersSilent, c.absent, c.reboots = false, false, false, nil, nil
		w.restartObserver()
		w.observer.rebooted, w.observer.started = true, w.now
	})
}

func (w *Simulation) renewOtherLeases() {
	c := &w.cluster
	if c.othersSilent || w.now-c.othersAt < renewEvery {
		return
	}
	c.othersAt = w.now
	c.ownCount++
	if len(c.absent) < c.hosts-2 {
		c.othersCount++
	}
}

// clusterNow returns the observer's view of the other hosts. lease is that of the host.
func (w *Simulation) clusterNow(lease evidence.Lease) evidence.Cluster {
	e, truth := &w.observer, &w.cluster
	c := evidence.Cluster{APISilent: w.now - e.apiAnswered, ObservedFor: w.now - e.began, ConnectedFor: w.now - e.connected,
		OtherHostSeen: e.others.changed, OtherHostNotBefore: evidence.Instant(e.others.notBefore), OwnHostNotBefore: evidence.Instant(e.ownHost.notBefore),
		Reboots: truth.reboots, ObserverRebooted: e.rebooted, ObserverAge: w.now - e.started}
	c.CountLate(truth.hosts, w.lateHosts(), w.Policy.LeaseLate(lease))
	if truth.stale > 0 {
		c.StaleHosts = truth.stale
	}
	if n := truth.controlPlane; n > 0 {
		c.ControlPlane = evidence.ControlPlane{Members: n, OthersUp: max(0, n-1-len(truth.absent))}
	}
	return c
}

// lateHosts returns the other hosts whose leases the observer sees late.
func (w *Simulation) lateHosts() (late []evidence.LateHost) {
	e := &w.observer
	isLate := func(age time.Duration) bool {
		return w.Policy.LeaseLate(evidence.Lease{Read: true, Duration: leaseDuration, Age: age})
	}
	for _, a := range w.cluster.absent {
		if isLate(w.now - max(a.lastRenewal, e.leads)) {
			late = append(late, evidence.LateHost{Earlier: w.host.lastRenewal - a.lastRenewal, Explained: a.onPurpose})
		}
	}
	if isLate(w.now - max(e.others.firstSeen, e.ownHost.firstSeen)) {
		late = append(late, make([]evidence.LateHost, w.cluster.hosts-1-len(late))...)
	}
	return late
}

// budgetNow returns the fence budget for the host.
func (w *Simulation) budgetNow() plan.Budget {
	if len(w.commanded) == 0 {
		return w.Budget
	}
	return plan.Budget{Used: w.Budget.Used + plan.CountHosts(w.commandedHosts(), w.host.name), Max: w.Budget.Max}
}

// commandedHosts returns the host of every Off command in the budget's window.
func (w *Simulation) commandedHosts() (hosts []string) {
	for _, c := range w.commanded {
		if w.now-c.at < budgetWindow {
			hosts = append(hosts, c.host)
		}
	}
	return hosts
}

// fenceOther has another host switched off by n commands, as if all but the last had no effect.
func (w *Simulation) fenceOther(n int) {
	w.commanded = append(w.commanded, slices.Repeat([]command{{host: fmt.Sprintf("fenced-%d", len(w.commanded)), at: w.now}}, n)...)
}
