// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

const (
	// RepairWindow is the period in which the kubelet of a host is restarted at most once.
	RepairWindow = 10 * time.Minute
	// restartGrace is how long a restarted kubelet gets before the host is fenced, or another host's kubelet is
	// restarted. A kubelet that comes back has renewed its lease by then.
	restartGrace = time.Minute
)

// beforeRepair refuses to restart a kubelet.
var beforeRepair = []check{
	// All apps on the node that allow the restart are in mode `Paused`.
	//
	// What ends it: One of those apps leaves the mode `Paused`.
	{name: "ModePaused", when: func(p *planner) (string, bool) {
		return "the apps that allow it are paused", !p.restartAllowedBy(func(s verdict.Settings) bool { return !s.Paused })
	}},
	// The node is in maintenance, so somebody may have stopped the kubelet on purpose.
	//
	// What ends it: The maintenance is over.
	{name: "Maintenance", when: func(p *planner) (string, bool) {
		return "people work on the node, and may have stopped its kubelet", p.seen.InMaintenance()
	}},
	// Holdfast has already sent an Off command for the node.
	//
	// What ends it: The Off command turns out to have had no effect.
	{name: "FenceUnderway", when: func(p *planner) (string, bool) { return "the node was commanded off", p.fenceUnderway() }},
	// The kubelet's Lease is late but has not expired, so the kubelet may come back by itself.
	//
	// What ends it: The Lease expires, normally after 40 s, or the kubelet renews it.
	{name: "LeaseNotExpired", when: func(p *planner) (string, bool) {
		age := p.seen.Lease.Age.Round(100 * time.Millisecond)
		return fmt.Sprintf("the lease is %s old and has not run out: the kubelet may come back by itself", age), !p.policy.LeaseExpired(p.seen.Lease)
	}},
	// Holdfast restarts the kubelet of a node at most once in ten minutes.
	//
	// What ends it: Ten minutes have passed since the last restart.
	{name: "RestartedLately", when: func(p *planner) (string, bool) {
		if !p.seen.Repairs.Read {
			return "the times of earlier restarts cannot be read", true
		}
		return fmt.Sprintf("the kubelet was restarted %s ago; one restart in %s is allowed", p.seen.Repairs.Ago.Round(time.Second), RepairWindow), p.restartedRecently()
	}},
	// Holdfast has just restarted the kubelet of another node.
	//
	// What ends it: A minute has passed since that restart.
	{name: "OneAtATime", when: func(p *planner) (string, bool) {
		r := p.seen.Repairs
		return fmt.Sprintf("the kubelet of %s was restarted %s ago", r.OtherHost, r.OtherHostAgo.Round(time.Second)), r.OtherHost != "" && r.OtherHostAgo < restartGrace
	}},
	// The apps on the node that allow the restart are in mode `Shadow`.
	//
	// What ends it: One of those apps is set to mode `Enforce`.
	{name: "ModeShadow", when: func(p *planner) (string, bool) {
		return "the apps that allow it are in mode Shadow", !p.restartAllowedBy(verdict.Settings.Enforced)
	}},
}

// repairGrace refuses to fence a living host while a restart of its kubelet is due, or may still help.
var repairGrace = []check{
	// A restart of the kubelet may repair the node, so Holdfast tries that first.
	//
	// What ends it: A minute has passed since the restart, or it turns out that a restart would not help. See
	// docs/guides/witness-agents.md#restarting-the-kubelet.
	{name: "RepairFirst", when: func(p *planner) (string, bool) {
		r := p.seen.Repairs
		if r.Read && r.Tried && !r.Failed && r.Ago < restartGrace {
			return fmt.Sprintf("the kubelet was restarted %s ago, and gets %s to come back", r.Ago.Round(time.Second), restartGrace), true
		}
		because, cures := p.restartHelps()
		return because, cures && !p.restartedRecently() && p.restartAllowedBy(verdict.Settings.Enforced) && !p.fenceUnderway()
	}},
}

// restartHelps reports whether a restart of the kubelet would help, and why. The host's own agent must report, now and
// for this boot, that the API can be reached, and that the runtime answers or is started by the restart. Without them no
// kubelet can work.
func (p *planner) restartHelps() (because string, cures bool) {
	report, ok := p.seen.CurrentReport()
	if !p.restartAllowedBy(func(verdict.Settings) bool { return true }) || p.found.Class != verdict.KubeletDown || !ok || report.API != evidence.HealthAlive {
		return "", false
	}
	lease := p.seen.Lease.Age.Round(100 * time.Millisecond)
	switch {
	case report.Kubelet == evidence.HealthUnread:
		return "", false
	case report.Runtime != evidence.HealthAlive && report.RestartsRuntime:
		return fmt.Sprintf("the node's agent reports that the API answers and the runtime does not, and that the kubelet's unit starts the runtime; the lease is %s old", lease), true
	case report.Runtime != evidence.HealthAlive:
		return "", false
	case report.Kubelet == evidence.HealthAlive:
		return fmt.Sprintf("the node's agent reports that kubelet and API answer, but the lease is %s old: the kubelet's connection hangs", lease), true
	default:
		return fmt.Sprintf("the node's agent reports that the kubelet is dead, and that runtime and API answer; the lease is %s old", lease), true
	}
}

// restartAllowedBy reports whether an app that passes the test allows a restart. One is enough, because the containers of the
// others run on.
func (p *planner) restartAllowedBy(test func(verdict.Settings) bool) bool {
	return p.policy.Any(func(s verdict.Settings) bool { return s.RestartKubelet && test(s) })
}

func (p *planner) restartedRecently() bool {
	return p.seen.Repairs.Tried && p.seen.Repairs.Ago < RepairWindow
}

// repair restarts the kubelet of a host whose pods are held, if that would help and an app on it allows it
// (onKubeletFailure.repair).
func (p *planner) repair() {
	because, cures := p.restartHelps()
	if !cures || !p.seen.Journal.Open() {
		return
	}
	step := Action{Kind: RestartKubelet, Because: because}
	if p.refused("Repair", beforeRepair) {
		if p.lastRefusal().By == "ModeShadow" {
			p.out.ShadowActions = append(p.out.ShadowActions, step)
		}
		return
	}
	p.add(step)
}
