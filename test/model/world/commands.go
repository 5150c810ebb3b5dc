// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
)

// session is a call to a slow device.
type session struct {
	ends time.Duration
	end  func()
}

// InSession calls end when a session with the device is over. That is at once if the device is fast and its caller waits, and
// else in EndSessions.
func (w *World) InSession(d *Device, awaited bool, end func()) {
	if d.Duration == 0 && awaited {
		end()
		return
	}
	w.sessions = append(w.sessions, session{w.Now + d.Duration, end})
	w.Schedule(d.Duration, func() { w.Changed = true })
}

// EndSessions lets the slow devices answer whose time has come. A manager calls it once it has caught up with the world.
func (w *World) EndSessions() {
	for i := 0; i < len(w.sessions); i++ {
		if s := w.sessions[i]; s.ends <= w.Now {
			w.sessions, i = slices.Delete(w.sessions, i, i+1), i-1
			s.end()
		}
	}
}

// CommandOff is the session of an incident's Off command. At its end, permit is asked and the device is commanded. A slow
// device does so even if the leader that called it is gone. That is the worst case, since nobody can tell.
func (w *World) CommandOff(d *Device, permit func() error, answered func(memory.Answer)) {
	attempts, boot, leader := w.Journal.Attempts, w.IncidentHost.BootID, w.Leader.Number
	journalled := len(attempts) > 0 && attempts[len(attempts)-1].State == evidence.AttemptIntended
	w.never(!journalled, "commanded off without an entry in the journal")
	w.never(w.Now < w.Host.commandedUntil, "commanded off while another command is under way")
	if w.leaderDiesBeforeCall() && d.Duration == 0 {
		return
	}
	knownOn := journalled && attempts[len(attempts)-1].PowerBefore == evidence.PowerOn
	w.Host.commandedUntil = w.Now + d.Duration
	w.InSession(d, true, func() {
		leads := w.Leader.Number == leader
		if leads {
			if err := permit(); err != nil {
				w.Logf("the command is withdrawn in its session")
				answered(memory.Answer{State: evidence.AttemptFailed, Message: err.Error(), Called: true})
				return
			}
		}
		w.never(leads && d.Identity != evidence.IdentityMatches || d.Swapped, "commanded a device that is not this machine's")
		w.checkErasure(d)
		w.checkWritesBeforeFence()
		foundOn := leads && w.Reading(d).State == evidence.PowerOn
		state := d.command(w, func() { w.applyOff(d, boot, !knownOn && !foundOn) })
		if d.ordersOff = d.KeepsOff != "" && state != evidence.AttemptFailed; leads {
			w.Logf("%s answers the command: %s", d.Method, state)
			answered(memory.Answer{State: state, Called: true, FoundOn: foundOn})
		}
	})
}

// CommandOn is an incident's command to switch the host on again.
func (w *World) CommandOn(d *Device) evidence.AttemptState {
	if !w.retiredDuringOnCommand() {
		w.checkOnCommand(d)
	}
	if w.leaderDiesBeforeCall() {
		return evidence.AttemptUnclear
	}
	state := d.command(w, w.restorePower)
	d.ordersOff = d.ordersOff && state != evidence.AttemptAccepted
	w.Logf("%s answers the command to switch the node on: %s", d.Method, state)
	return state
}

// retiredDuringOnCommand reports whether the Node was deleted after the command had been journalled and sent to a slow device.
func (w *World) retiredDuringOnCommand() bool {
	return w.Host.Node.Missing && slices.ContainsFunc(w.Incidents, func(h *v1alpha1.HostIncident) bool {
		return h.Status.Step == v1alpha1.StepRetired && h.Status.PowerBack != nil && h.Status.PowerBack.State == v1alpha1.PowerBackIntended
	})
}

// checkOnCommand records the rules that an On command breaks.
func (w *World) checkOnCommand(d *Device) {
	back, policy := w.Journal.PowerBack, w.PolicyNow()
	unreleased := slices.ContainsFunc(w.Pods, func(p *Pod) bool {
		stays := policy.Stays(p.App) || p.LooseClaim != ""
		return !p.Finished && !stays && !p.Forced && !w.deletionHasFailed(p) && !p.waitsHere()
	})
	w.never(back.State != evidence.PowerBackIntended, "switched on without an entry in the journal")
	w.never(w.hadPowerBack, "switched on although it has had its power back")
	w.never(!w.Host.Node.FencedTaint, "switched on without the taint")
	w.never(unreleased, "switched on while its pods are not released")
	readSince := w.Now-d.identityLostAt > evidence.FreshFor+2*d.Duration // an On command relies on the last fresh reading
	w.never(d.Identity != evidence.IdentityMatches && readSince, "switched on by a device that is not this machine's")
	w.never(w.Host.Node.BootID != w.IncidentHost.BootID, "switched on although another boot has begun")
	staysOff := w.Cloud.Owner != Karpenter // which would never replace it
	w.never(staysOff && w.Policy.StayOff, "switched on although afterRelease is StayOff")
}

// CleanUp removes a driver's order to keep the host off. Whoever followed that order then switches the host on.
func (w *World) CleanUp(d *Device) evidence.AttemptState {
	if d.CannotCleanUp {
		return evidence.AttemptFailed
	}
	if d.ordersOff {
		d.ordersOff = false
		w.restorePower()
	}
	return evidence.AttemptAccepted
}

// kubeletStartTime is how long a restarted kubelet needs until it reports.
const kubeletStartTime = 2 * time.Second

// RestartKubelet has the host's agent restart the kubelet, and reports whether it has.
func (w *World) RestartKubelet() bool {
	h, boot := &w.Host, w.Host.Boot
	if w.leaderDiesBeforeCall() {
		return false
	}
	if !h.Powered || !h.Userspace || !h.Agent {
		w.Logf("the agent does not answer the order to restart the kubelet")
		return false
	}
	if w.Logf("the agent restarts the kubelet"); !h.beyondRepair {
		w.Schedule(kubeletStartTime, func() {
			if h.Powered && h.Userspace && h.Boot == boot {
				h.Kubelet, h.RuntimeDown = false, h.RuntimeDown && !h.unitStartsRuntime
				w.startKubelet()
			}
		})
	}
	return true
}
