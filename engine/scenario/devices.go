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

// session is a reading of a slow fence device.
type session struct {
	begun time.Duration
	state evidence.PowerState // at the session's start, which a slow device may still report at its end
	// stopping is true if the provider was stopping the machine.
	stopping bool
}

// call is one Off command. It ends at ends; a new leader waits for length before it counts the call as ended.
type call struct{ ends, length time.Duration }

// readDevices reads the devices at the times at which the manager does. An action gets a reading as fresh as it needs;
// other readings are rare. Before an incident is open, the devices are read with every look.
func (w *Simulation) readDevices(acting bool) {
	age := time.Duration(0)
	switch {
	case w.journal.Open() && !acting:
		for _, d := range w.devices {
			w.endReading(d)
		}
		return
	case w.journal.Open() && len(w.devices) > 0:
		age = plan.MaxReadingAge(w.Snapshot(), w.policy(), w.budgetNow())
	}
	for _, d := range w.devices {
		w.endReading(d)
		last, known := w.observer.power[d.Method]
		switch {
		case w.observer.reading[d.Method] != nil || w.callUnderway(d.Method):
		case known && age > 0 && w.now-time.Duration(last.At) < age:
		case known && d.duration > 0 && last.Fresh(evidence.Instant(w.now)) && last.At >= w.Snapshot().ReadingValidFrom(d.Method):
		default:
			w.observer.reading[d.Method] = &session{begun: w.now, state: d.onRead(d.actualState(w)), stopping: w.now < w.stoppingUntil}
			w.endReading(d)
		}
	}
}

// endReading records the device's answer once the session is over.
func (w *Simulation) endReading(d *device) {
	s := w.observer.reading[d.Method]
	if s == nil || w.now < s.begun+d.duration {
		return
	}
	delete(w.observer.reading, d.Method)
	p, was := d.Power, w.observer.power[d.Method]
	p.State, p.At, p.Took = s.state, evidence.Instant(s.begun), d.duration
	p.Stopping = s.stopping && s.state == evidence.PowerOn
	p.LastState, p.OffSince, p.HasOff, p.LastOff, p.HasOn, p.LastOn = was.LastState, was.OffSince, was.HasOff, was.LastOff, was.HasOn, was.LastOn
	if boot := w.observedHost().BootID; boot == w.observer.offBoot[d.Method] {
		p.FirstOff = was.FirstOff
	} else { // readings of another boot do not count for this one
		w.observer.offBoot[d.Method] = boot
	}
	switch {
	case d.refuted:
		p.State, p.UnreadReason = evidence.PowerUnread, "a drill has shown that the device is not this host's"
	case p.State == evidence.PowerUnread:
		p.UnreadReason = "no answer"
	case p.Identity != evidence.IdentityMatches:
	case p.State.OffOrGone():
		if !p.LastState.OffOrGone() || p.At.Sub(p.LastOff) > evidence.MaxOffGap {
			p.OffSince = p.Ended()
		}
		if p.FirstOff == 0 {
			p.FirstOff = p.Ended()
		}
		p.LastState, p.HasOff, p.LastOff = p.State, true, p.Ended()
	default:
		p.LastState = p.State
		if p.State == evidence.PowerOn {
			p.HasOn, p.LastOn = true, p.At
		}
	}
	w.observer.power[d.Method] = p
	w.observer.changed = w.observer.changed || d.duration > 0
}

// powerNow returns the observer's knowledge of the device. An old reading counts as unread while a new one is under
// way.
func (w *Simulation) powerNow(d *device) evidence.Power {
	p := w.observer.power[d.Method]
	if d.duration > 0 && !p.Fresh(evidence.Instant(w.now)) && w.observer.reading[d.Method] != nil {
		p.BeingRead = p.Method == "" || p.State != evidence.PowerUnread
		p.State, p.UnreadReason = evidence.PowerUnread, "it is being read"
	}
	return p
}

// callUnderway reports whether this observer's own call to the device is under way.
func (w *Simulation) callUnderway(method string) bool {
	for _, a := range w.journal.Attempts {
		if a.Method == method && w.observer.own[a.ID] && w.now < w.calls[a.ID].ends {
			return true
		}
	}
	return false
}

// switchOff journals an Off command and sends it. The device executes it when the call ends, even if the leader that sent
// it is gone. That is the worst case, since nobody can tell.
func (w *Simulation) switchOff(s plan.Action) {
	d := w.device(s.Target)
	id := fmt.Sprintf("off-%d", len(w.journal.Attempts)+1)
	for _, a := range w.journal.Attempts {
		if w.now < w.calls[a.ID].ends {
			w.Violations = append(w.Violations, w.clock()+": commanded off while "+a.ID+" is under way")
		}
	}
	w.journal.Attempts = append(w.journal.Attempts, evidence.Attempt{ID: id, Method: s.Target, Level: s.Level, State: evidence.AttemptIntended, PowerBefore: w.observer.power[s.Target].State})
	w.calls[id] = call{ends: w.now + d.duration, length: max(2*callDeadline, d.duration)}
	w.recordPowerOwed(d)
	w.host.node.FencedTaint = w.host.node.FencedTaint || s.TaintNode
	w.setStep(evidence.StepFencing)
	if w.crashBeforeCall {
		w.crashBeforeCall = false
		w.logf("the leader dies after the journal and before the call")
		w.restartObserver()
		if d.duration == 0 {
			return
		}
	} else {
		w.observer.own[id] = true
	}
	if d.Identity != evidence.IdentityMatches || d.swapped {
		w.Violations = append(w.Violations, w.clock()+": commanded a device that is not this machine's")
	}
	if d.duration == 0 {
		w.finishOff(d, id)
		return
	}
	incident := w.journal.Name
	w.schedule(d.duration, func() {
		if w.journal.Name == incident {
			w.finishOff(d, id)
		}
	})
}

// finishOff lets the device execute the command, and journals its answer if the leader that sent it still runs.
func (w *Simulation) finishOff(d *device, id string) {
	before := d.onRead(d.actualState(w))
	i := slices.IndexFunc(w.journal.Attempts, func(a evidence.Attempt) bool { return a.ID == id })
	a, own := &w.journal.Attempts[i], w.observer.own[id]
	rebooted := func() bool { return w.host.node.BootID != w.incidentHost.BootID }
	if own && rebooted() { // the manager reads the Node right before the command
		a.State = evidence.AttemptFailed
		w.logf("the command is withdrawn, because the host has rebooted")
		return
	}
	readOff := a.PowerBefore != evidence.PowerOn && (!own || before != evidence.PowerOn)
	state := d.command(w, func() { w.applyOff(d, readOff || rebooted()) })
	if !own {
		return
	}
	if before == evidence.PowerOn && a.PowerBefore != before { // the host was switched on after the decision
		a.PowerBefore = before
		w.owePower()
	}
	if a.PowerBefore != evidence.PowerOff && state != evidence.AttemptFailed {
		w.commanded = append(w.commanded, command{w.host.name, w.now})
	}
	a.State, d.keepsOff = state, d.KeepsOff != "" && state != evidence.AttemptFailed
	w.logf("%s answers the command: %s", d.Method, state)
	w.observer.changed = true
}

// stopSlowly has the provider say "stopping" for a time. Then it does what it was asked.
func (w *Simulation) stopSlowly(takes time.Duration, effect func()) {
	w.stoppingUntil = w.now + takes
	w.schedule(takes, effect)
}

// slowStop is how a provider takes commands if it needs time to stop a machine.
func slowStop(takes time.Duration) func(*Simulation, func()) evidence.AttemptState {
	return func(w *Simulation, effect func()) evidence.AttemptState {
		switch {
		case w.now < w.stoppingUntil:
		case w.host.powered:
			w.stopSlowly(takes, effect)
		default:
			return w.acceptCommand(effect)
		}
		return evidence.AttemptAccepted
	}
}

// recordPowerOwed journals with an Off command that the host is to be switched on again, if its device reads On.
func (w *Simulation) recordPowerOwed(d *device) {
	if w.observer.power[d.Method].State == evidence.PowerOn {
		w.owePower()
	}
	if w.fencedIn != "" && w.fencedIn != w.journal.Name && w.now-w.fencedAt < evidence.RepeatedFenceWindow {
		w.journal.PowerBack.EarlierFence = w.fencedIn
	}
	w.fencedAt, w.fencedIn = w.now, w.journal.Name
}

func (w *Simulation) owePower() {
	w.journal.PowerBack = evidence.PowerBack{State: evidence.PowerBackOwed, EarlierFence: w.journal.PowerBack.EarlierFence}
}

// switchOn journals the command to switch the host on again, and sends it.
func (w *Simulation) switchOn(s plan.Action) {
	d, back := w.device(s.Target), &w.journal.PowerBack
	for _, never := range []struct {
		what string
		so   bool
	}{
		{"although it was not switched off", back.State == evidence.PowerBackNone},
		{"although it has had its power back", back.SeenOn},
		{"without the taint", !w.host.node.FencedTaint},
		{"while its pods are not released", slices.ContainsFunc(w.pods, func(p *pod) bool { return !p.Finished && !w.policy().Stays(p.App) })},
		{"by a device that is not this machine's", d.Identity != evidence.IdentityMatches},
		{"although another boot has begun", w.host.node.BootID != w.incidentHost.BootID},
		{"although afterRelease is StayOff", w.Policy.StayOff},
		{"although it was fenced a day ago, and no pod waits for it", back.EarlierFence != "" && len(w.replacements) == 0},
	} {
		if never.so {
			w.Violations = append(w.Violations, w.clock()+": switched on "+never.what)
		}
	}
	back.State, back.Commands, w.onAt = evidence.PowerBackIntended, back.Commands+1, w.now
	if w.crashBeforeCall {
		w.crashBeforeCall = false
		w.logf("the leader dies after the journal and before the call")
		w.restartObserver()
		return
	}
	state := d.command(w, w.restorePower)
	d.keepsOff = d.keepsOff && state != evidence.AttemptAccepted
	back.State = evidence.PowerBackState(state)
	w.logf("%s answers the command to switch the host on: %s", d.Method, state)
}

// restorePower is the effect of an On command.
func (w *Simulation) restorePower() {
	if !w.host.powered && !w.host.destroyed {
		w.logf("the host's power comes back by command")
		w.reboot()
	}
}

// cleanUp removes a driver's order to keep the host off. Whoever followed that order then switches the host on.
func (w *Simulation) cleanUp(d *device) {
	for i := range w.journal.Attempts {
		if a := &w.journal.Attempts[i]; a.Method == d.Method {
			if a.CleanedUp, a.CleanUpError = !d.cannotCleanUp, ""; d.cannotCleanUp {
				a.CleanUpError = "no answer"
			}
		}
	}
	if d.keepsOff && !d.cannotCleanUp {
		d.keepsOff = false
		w.restorePower()
	}
}
