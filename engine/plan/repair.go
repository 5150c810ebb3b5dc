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
	{name: "ModePaused", when: func(m *planner) (string, bool) {
		return "the apps that allow it are paused", !m.restartAllowedBy(func(s verdict.Settings) bool { return !s.Paused })
	}},
	{name: "Maintenance", when: func(m *planner) (string, bool) {
		return "people work on the host, and may have stopped its kubelet", m.seen.InMaintenance()
	}},
	{name: "FenceUnderway", when: func(m *planner) (string, bool) { return "the host was commanded off", m.fenceUnderway() }},
	{name: "LeaseNotExpired", when: func(m *planner) (string, bool) {
		age := m.seen.Lease.Age.Round(100 * time.Millisecond)
		return fmt.Sprintf("the lease is %s old and has not run out: the kubelet may come back by itself", age), !m.policy.LeaseExpired(m.seen.Lease)
	}},
	{name: "RestartedLately", when: func(m *planner) (string, bool) {
		if !m.seen.Repairs.Read {
			return "the times of earlier restarts cannot be read", true
		}
		return fmt.Sprintf("the kubelet was restarted %s ago; one restart in %s is allowed", m.seen.Repairs.Ago.Round(time.Second), RepairWindow), m.restartedRecently()
	}},
	{name: "OneAtATime", when: func(m *planner) (string, bool) {
		r := m.seen.Repairs
		return fmt.Sprintf("the kubelet of %s was restarted %s ago", r.OtherHost, r.OtherHostAgo.Round(time.Second)), r.OtherHost != "" && r.OtherHostAgo < restartGrace
	}},
	{name: "ModeShadow", when: func(m *planner) (string, bool) {
		return "the apps that allow it are in mode Shadow", !m.restartAllowedBy(verdict.Settings.Enforced)
	}},
}

// repairGrace refuses to fence a living host while a restart of its kubelet is due, or may still help.
var repairGrace = []check{
	{name: "RepairFirst", when: func(m *planner) (string, bool) {
		r := m.seen.Repairs
		if r.Read && r.Tried && !r.Failed && r.Ago < restartGrace {
			return fmt.Sprintf("the kubelet was restarted %s ago, and gets %s to come back", r.Ago.Round(time.Second), restartGrace), true
		}
		because, cures := m.restartHelps()
		return because, cures && !m.restartedRecently() && m.restartAllowedBy(verdict.Settings.Enforced) && !m.fenceUnderway()
	}},
}

// restartHelps reports whether a restart of the kubelet would help, and why. The host's own agent must report, now and
// for this boot, that the API can be reached and the runtime answers. Without them no kubelet can work.
func (m *planner) restartHelps() (because string, cures bool) {
	report, ok := m.seen.CurrentReport()
	if !m.restartAllowedBy(func(verdict.Settings) bool { return true }) || m.found.Class != verdict.KubeletDown || !ok || report.API != evidence.HealthAlive || report.Runtime != evidence.HealthAlive {
		return "", false
	}
	lease := m.seen.Lease.Age.Round(100 * time.Millisecond)
	switch report.Kubelet {
	case evidence.HealthAlive:
		return fmt.Sprintf("the host's agent reports that kubelet and API answer, but the lease is %s old: the kubelet's connection hangs", lease), true
	case evidence.HealthDead:
		return fmt.Sprintf("the host's agent reports that the kubelet is dead, and that runtime and API answer; the lease is %s old", lease), true
	default:
		return "", false
	}
}

// restartAllowedBy reports whether an app that passes the test allows a restart. One is enough, because the containers of the
// others run on.
func (m *planner) restartAllowedBy(test func(verdict.Settings) bool) bool {
	return m.policy.Any(func(s verdict.Settings) bool { return s.RestartKubelet && test(s) })
}

func (m *planner) restartedRecently() bool {
	return m.seen.Repairs.Tried && m.seen.Repairs.Ago < RepairWindow
}

// repair restarts the kubelet of a host whose pods are held, if that would help and an app on it allows it
// (onKubeletFailure.repair).
func (m *planner) repair() {
	because, cures := m.restartHelps()
	if !cures || !m.seen.Journal.Open() {
		return
	}
	step := Action{Kind: RestartKubelet, Because: because}
	if m.refused("Repair", beforeRepair) {
		if m.lastRefusal().By == "ModeShadow" {
			m.out.ShadowActions = append(m.out.ShadowActions, step)
		}
		return
	}
	m.add(step)
}
