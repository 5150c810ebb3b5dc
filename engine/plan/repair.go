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
var beforeRepair = checks[*facts]{
	// All apps on the node that allow the restart are in mode `Paused`.
	//
	// What ends it: One of those apps leaves the mode `Paused`.
	{name: CheckModePaused, when: func(f *facts) (string, bool) {
		return "the apps that allow it are paused", !f.restartAllowedBy(func(s verdict.Settings) bool { return !s.Paused })
	}},
	// The node is in maintenance, so somebody may have stopped the kubelet on purpose.
	//
	// What ends it: The maintenance is over.
	{name: CheckMaintenance, when: func(f *facts) (string, bool) {
		return "people work on the node, and may have stopped its kubelet", f.seen.InMaintenance()
	}},
	// Holdfast has already sent an Off command for the node.
	//
	// What ends it: The Off command turns out to have had no effect.
	{name: CheckFenceUnderway, when: func(f *facts) (string, bool) { return "the node was commanded off", f.fenceUnderway() }},
	// The kubelet's Lease is late but has not expired, so the kubelet may come back by itself.
	//
	// What ends it: The Lease expires, normally after 40 s, or the kubelet renews it.
	{name: CheckLeaseNotExpired, when: func(f *facts) (string, bool) {
		age := f.seen.Lease.Age.Round(100 * time.Millisecond)
		return fmt.Sprintf("the lease is %s old and has not run out: the kubelet may come back by itself", age), !f.policy.LeaseExpired(f.seen.Lease)
	}},
	// Holdfast restarts the kubelet of a node at most once in ten minutes.
	//
	// What ends it: Ten minutes have passed since the last restart.
	{name: CheckRestartedLately, when: func(f *facts) (string, bool) {
		if !f.seen.Repairs.Read {
			return "the times of earlier restarts cannot be read", true
		}
		return fmt.Sprintf("the kubelet was restarted %s ago; one restart in %s is allowed", f.seen.Repairs.Ago.Round(time.Second), RepairWindow), restartedRecently(&f.seen)
	}},
	// Holdfast has just restarted the kubelet of another node.
	//
	// What ends it: A minute has passed since that restart.
	{name: CheckOneAtATime, when: func(f *facts) (string, bool) {
		r := f.seen.Repairs
		return fmt.Sprintf("the kubelet of %s was restarted %s ago", r.OtherHost, r.OtherHostAgo.Round(time.Second)), r.OtherHost != "" && r.OtherHostAgo < restartGrace
	}},
	// The apps on the node that allow the restart are in mode `Shadow`.
	//
	// What ends it: One of those apps is set to mode `Enforce`.
	{name: CheckModeShadow, when: func(f *facts) (string, bool) {
		return "the apps that allow it are in mode Shadow", !f.restartAllowedBy(verdict.Settings.Enforced)
	}},
}

// repairGrace refuses to fence a living host while a restart of its kubelet is due, or may still help.
var repairGrace = checks[*facts]{
	// A restart of the kubelet may repair the node, so Holdfast tries that first.
	//
	// What ends it: A minute has passed since the restart, or it turns out that a restart would not help. See
	// docs/guides/witness-agents.md#restarting-the-kubelet.
	{name: CheckRepairFirst, when: func(f *facts) (string, bool) {
		r := f.seen.Repairs
		if r.Read && r.Tried && !r.Failed && r.Ago < restartGrace {
			return fmt.Sprintf("the kubelet was restarted %s ago, and gets %s to come back", r.Ago.Round(time.Second), restartGrace), true
		}
		because, cures := f.restartHelps()
		return because, cures && !restartedRecently(&f.seen) && f.restartAllowedBy(verdict.Settings.Enforced) && !f.fenceUnderway()
	}},
}

// restartHelps reports whether a restart of the kubelet would help, and why. The host's own agent must report, now and
// for this boot, that the API can be reached, and that the runtime answers or is started by the restart. Without them no
// kubelet can work.
func (f *facts) restartHelps() (because string, cures bool) {
	report, ok := f.seen.CurrentReport()
	if !f.restartAllowedBy(func(verdict.Settings) bool { return true }) || f.found.Class != verdict.KubeletDown || !ok || report.API != evidence.HealthAlive {
		return "", false
	}
	lease := f.seen.Lease.Age.Round(100 * time.Millisecond)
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
func (f *facts) restartAllowedBy(test func(verdict.Settings) bool) bool {
	return f.policy.Any(func(s verdict.Settings) bool { return s.RestartKubelet && test(s) })
}

func restartedRecently(seen *evidence.Snapshot) bool {
	return seen.Repairs.Tried && seen.Repairs.Ago < RepairWindow
}

// repair restarts the kubelet of a host whose pods are held, if that would help and an app on it allows it
// (onKubeletFailure.repair).
func (p *planner) repair() {
	because, cures := p.restartHelps()
	if !cures || !p.seen.Journal.Open() {
		return
	}
	step := Action{Kind: RestartKubelet, Because: because}
	if no := beforeRepair.ask(p.facts); no != nil {
		p.refuse(IntentRepair, no)
		if no.by == CheckModeShadow {
			p.out.ShadowActions = append(p.out.ShadowActions, step)
		}
		return
	}
	p.add(step)
}
