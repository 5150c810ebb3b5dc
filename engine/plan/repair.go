// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

const (
	// RepairWindow is the period in which the kubelet of a host is restarted at most once.
	RepairWindow = 10 * time.Minute
	// RestartGrace is how long a restarted kubelet gets before the host is fenced, or another host's kubelet is
	// restarted. A kubelet that comes back has renewed its lease by then.
	RestartGrace = time.Minute
)

// beforeRepair refuses to restart a kubelet.
var beforeRepair = checks[*Facts]{
	// All apps on the node that allow the restart are in mode `Paused`.
	//
	// What ends it: One of those apps leaves the mode `Paused`.
	{name: CheckModePaused, when: func(f *Facts) bool {
		return !f.restartAllowedBy(func(s verdict.Settings) bool { return !s.Paused })
	}},
	// The node is in maintenance, so somebody may have stopped the kubelet on purpose.
	//
	// What ends it: The maintenance is over.
	{name: CheckMaintenance, when: func(f *Facts) bool {
		return f.seen.InMaintenance()
	}},
	// Holdfast has already sent an Off command for the node.
	//
	// What ends it: The Off command turns out to have had no effect.
	{name: CheckFenceUnderway, when: func(f *Facts) bool {
		return f.FenceUnderway()
	}},
	// The kubelet's Lease is late but has not expired, so the kubelet may come back by itself.
	//
	// What ends it: The Lease expires, normally after 40 s, or the kubelet renews it.
	{name: CheckLeaseNotExpired, when: func(f *Facts) bool {
		return !f.policy.LeaseExpired(f.seen.Lease)
	}},
	// Holdfast restarts the kubelet of a node at most once in ten minutes.
	//
	// What ends it: Ten minutes have passed since the last restart.
	{name: CheckRestartedLately, when: func(f *Facts) bool {
		return !f.seen.Repairs.Read || restartedRecently(&f.seen)
	}},
	// Holdfast has just restarted the kubelet of another node.
	//
	// What ends it: A minute has passed since that restart.
	{name: CheckOneAtATime, when: func(f *Facts) bool {
		return f.seen.Repairs.OtherHost != "" && f.seen.Repairs.OtherHostAgo < RestartGrace
	}},
	// The apps on the node that allow the restart are in mode `Shadow`.
	//
	// What ends it: One of those apps is set to mode `Enforce`.
	{name: CheckModeShadow, when: func(f *Facts) bool {
		return !f.restartAllowedBy(verdict.Settings.Enforced)
	}},
}

// repairGrace refuses to fence a living host while a restart of its kubelet is due, or may still help.
var repairGrace = checks[*Facts]{
	// A restart of the kubelet may repair the node, so Holdfast tries that first.
	//
	// What ends it: A minute has passed since the restart, or it turns out that a restart would not help. See
	// docs/guides/witness-agents.md#restarting-the-kubelet.
	{name: CheckRepairFirst, when: func(f *Facts) bool {
		due := f.WhyRestart() != none && !restartedRecently(&f.seen) && f.restartAllowedBy(verdict.Settings.Enforced) && !f.FenceUnderway()
		return f.JustRestarted() || due
	}},
}

// JustRestarted reports whether a kubelet that Holdfast has restarted still has time to come back.
func (f *Facts) JustRestarted() bool {
	r := f.seen.Repairs
	return r.Read && r.Tried && !r.Failed && r.Ago < RestartGrace
}

// WhyRestart says why a restart of the kubelet would help, if it would. The host's own agent must report, now and for this boot,
// that the API can be reached, and that the runtime answers or is started by the restart. Without them no kubelet can work.
func (f *Facts) WhyRestart() Reason {
	report, ok := f.seen.CurrentReport()
	if !f.restartAllowedBy(func(verdict.Settings) bool { return true }) || f.found.Class != verdict.KubeletDown || !ok || report.API != evidence.HealthAlive {
		return none
	}
	switch {
	case report.Kubelet == evidence.HealthUnread:
		return none
	case report.Runtime != evidence.HealthAlive:
		return onlyIf(report.RestartsRuntime, RestartStartsRuntime)
	case report.Kubelet == evidence.HealthAlive:
		return KubeletConnectionHangs
	default:
		return KubeletDead
	}
}

// restartAllowedBy reports whether an app that passes the test allows a restart. One is enough, because the containers of the
// others run on.
func (f *Facts) restartAllowedBy(test func(verdict.Settings) bool) bool {
	return f.policy.Any(func(s verdict.Settings) bool { return s.RestartKubelet && test(s) })
}

func restartedRecently(seen *evidence.Snapshot) bool {
	return seen.Repairs.Tried && seen.Repairs.Ago < RepairWindow
}

// repair restarts the kubelet of a host whose pods are held, if that would help and an app on it allows it
// (onKubeletFailure.repair).
func (p *planner) repair() {
	why := p.WhyRestart()
	if why == none || !p.seen.Journal.Open() {
		return
	}
	step := Action{Kind: RestartKubelet, Why: why}
	if no := beforeRepair.ask(p.Facts); no != nil {
		p.refuse(IntentRepair, no)
		if no.by == CheckModeShadow {
			p.out.ShadowActions = append(p.out.ShadowActions, step)
		}
		return
	}
	p.add(step)
}
