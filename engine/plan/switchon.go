// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

const (
	// detachWithin is how long the power waits for the volumes to be detached. A hypervisor may refuse to start a
	// machine while it detaches a disk.
	detachWithin = 30 * time.Second
	// resetsWithin is how long it waits for the resets of connections, which end when the host has power.
	resetsWithin = 10 * time.Second
	// retryOnAfter is the pause after an On command that had no effect. After quickOnCommands of them it is
	// retryOnSlowly.
	retryOnAfter    = 30 * time.Second
	quickOnCommands = 4
	retryOnSlowly   = 5 * time.Minute
)

// beforeSwitchOn refuses to switch a host on again. Status shows the text of the refusal, so each text says in full why
// the host stays off.
var beforeSwitchOn = []check{
	{name: "NotSwitchedOff", when: func(m *planner) (string, bool) {
		return "the host stays off: " + m.whyNotOwed() + ". Switch it on by hand", !m.powerOwed() || m.method.Method == ""
	}},
	{name: "SwitchedOnBefore", when: func(m *planner) (string, bool) {
		back := m.seen.Journal.PowerBack
		uncounted := back.Commands == 0 && back.State != evidence.PowerBackOwed && m.powerOwed() // that release did not record the effect
		return "the host stays off: it was commanded on before, so somebody may have switched it off again on purpose. Switch it on by hand", back.SeenOn || uncounted
	}},
	{name: "AfterRelease", when: func(m *planner) (string, bool) {
		return "the host stays off: afterRelease of its FencingProfile is StayOff. Switch it on by hand", m.policy.StayOff
	}},
	{name: "OwnerRemoves", when: func(m *planner) (string, bool) {
		owner := m.seen.Machine.Owner
		return "the host stays off: " + owner.Name + " is taking its machine out of the cluster. If it is to stay, switch it on by hand", owner.Removes
	}},
	{name: "FencedAgain", when: func(m *planner) (string, bool) {
		before := m.seen.Journal.PowerBack.EarlierFence
		return fmt.Sprintf("the host stays off: it was fenced less than %.0f hours before this, in incident %s. Find out why, then switch it on by hand", evidence.RepeatedFenceWindow.Hours(), before),
			before != "" && (!m.appsNeedHost() || m.seen.Journal.StepFor < powerBackWithin)
	}},
	{name: "Maintenance", when: func(m *planner) (string, bool) {
		return "the host stays off while it is in maintenance", m.seen.InMaintenance()
	}},
	{name: "ModePaused", when: func(m *planner) (string, bool) {
		return "the host stays off while an app that was on it is in mode Paused. Set its spec.mode to Enforce, or switch the host on by hand", m.policy.Paused && !m.policy.AnyMoves()
	}},
	{name: "ModeShadow", when: func(m *planner) (string, bool) {
		return "the host stays off while an app that was on it is in mode Shadow. Set its spec.mode to Enforce, or switch the host on by hand", m.policy.Shadow && !m.policy.AnyMoves()
	}},
	{name: "NodeIdentity", when: func(m *planner) (string, bool) {
		return "the host stays off: its Node cannot be read, or is not that of the machine which was switched off. Switch it on by hand", !m.seen.SameMachine()
	}},
	{name: "NotTainted", when: func(m *planner) (string, bool) {
		return "the host stays off: somebody took Holdfast's taint off its Node, so that it could start its old pods. Switch it on by hand", !m.seen.Node.FencedTaint
	}},
	{name: "Detaching", when: func(m *planner) (string, bool) {
		return fmt.Sprintf("the host is switched on when its volumes are detached, or after %s", detachWithin), len(m.toDetach()) > 0 && m.seen.Journal.StepFor < detachWithin
	}, onRefusal: func(m *planner) { m.out.Next = nextFencing }},
	{name: "ResettingConnections", when: func(m *planner) (string, bool) {
		return "the host is switched on when the connections to its old pods are reset", slices.ContainsFunc(m.seen.Addresses, func(a evidence.Address) bool {
			return !a.ResetEnded && a.Gone && a.GoneFor < resetsWithin && m.stopReason(a) == ""
		})
	}},
	{name: "AwaitingEffect", when: func(m *planner) (string, bool) {
		back := m.seen.Journal.PowerBack
		return m.describeSwitchOn(), back.Underway || back.Commands > 0 && back.Ago < m.pauseAfterOn()
	}},
	{name: "DeviceNotOff", when: func(m *planner) (string, bool) {
		return "the host is not switched on: " + m.whyNotReadOff(), !m.readsOffNow(m.method)
	}},
}

// switchOn gives a host its power back after its pods were released, if this incident switched it off. It does not wait
// for the successors, because they may need this host. The command is repeated until the host is seen to have power.
func (m *planner) switchOn() {
	commanded := m.methodsThatSwitchedOff()
	if !m.seen.SameBoot() || !m.seen.Journal.ProofRecorded || m.offMayStillCome() || m.found.MachineGone {
		return
	}
	if slices.ContainsFunc(commanded, func(p evidence.Power) bool { return m.stopping(p.Method) }) {
		return // its owner destroys it
	}
	if m.anyReads(evidence.PowerOn, commanded) && !m.anyReads(evidence.PowerOff, m.seen.Power) {
		if !m.seen.Journal.PowerBack.SeenOn && m.powerOwed() {
			m.add(Action{Kind: RecordPowerOn, Because: "the host's device reads On again"})
		}
		return
	}
	if method, _ := m.keepsHostOff(); method != "" && !m.powerOwed() && m.mayHavePower() {
		m.cleanUp() // without Holdfast, whoever keeps the host off now would have switched it on
		return
	}
	switch j := m.seen.Journal; {
	case j.PowerBack.SeenOn && !m.anyReads(evidence.PowerOff, m.seen.Power):
		return
	case len(commanded) > 0:
		m.method = commanded[max(0, slices.IndexFunc(commanded, m.readsOffNow))]
	case !m.anyReads(evidence.PowerOff, m.seen.Power):
		return // nothing says that the host is off
	case j.Step != evidence.StepResolved && j.StepFor < powerBackWithin:
		return // it was off before, and status reports the recovery first
	}
	next := m.out.Next
	if !m.refused("SwitchOn", beforeSwitchOn) {
		m.add(Action{Kind: SwitchOn, Target: m.method.Method, Because: "Holdfast switched the host off, and its pods are released"})
	} else if method, _ := m.keepsHostOff(); method != "" && m.seen.Journal.PowerBack.Commands == 0 {
		r := &m.out.Refusals[len(m.out.Refusals)-1]
		r.Because += ". Method " + method + " keeps it off. To switch it on, " + m.keepsOffAdvice(method)
	}
	m.out.Next = min(m.out.Next, next)
}

// powerOwed reports whether this incident has switched the host off while it ran, or may have.
func (m *planner) powerOwed() bool {
	j := m.seen.Journal
	return j.PowerBack.State != evidence.PowerBackNone && j.DevicelessProof != evidence.MethodMachineRemoved
}

// offMayStillCome reports whether an Off command may still take effect as planned. One whose effect is overdue does not
// keep the host off: a BMC that has hung can often be read again only when its host has power.
func (m *planner) offMayStillCome() bool {
	return slices.ContainsFunc(m.seen.Journal.Attempts, func(a evidence.Attempt) bool { return a.Unsettled() && (!a.CallEnded || !a.EffectOverdue) })
}

// appsNeedHost reports whether an application cannot start elsewhere: a volume is not detached, or a successor has no
// host.
func (m *planner) appsNeedHost() bool {
	if m.seen.Journal.Step == evidence.StepResolved {
		return false
	}
	return len(m.seen.Attachments) > 0 || slices.ContainsFunc(m.seen.Journal.ExpectedPods, func(app string) bool {
		return !slices.ContainsFunc(m.seen.Successors, func(s evidence.Successor) bool { return s.App == app })
	})
}

// methodsThatSwitchedOff returns the methods that were commanded while their device read On, and did not refuse. The
// latest comes first. One that has left the profile has only its name.
func (m *planner) methodsThatSwitchedOff() (out []evidence.Power) {
	for _, a := range slices.Backward(m.seen.Journal.Attempts) {
		if a.State == evidence.AttemptFailed || a.PowerBefore != evidence.PowerOn {
			continue
		}
		switch i := slices.IndexFunc(m.seen.Power, func(p evidence.Power) bool { return p.Method == a.Method }); {
		case i < 0:
			out = append(out, evidence.Power{Method: a.Method})
		case m.seen.Power[i].CoversHost: // a method that only cuts volumes leaves the host running
			out = append(out, m.seen.Power[i])
		}
	}
	return out
}

// anyReads reports whether one of these devices is trusted, and gives this state for the whole host.
func (m *planner) anyReads(state evidence.PowerState, devices []evidence.Power) bool {
	return slices.ContainsFunc(devices, func(p evidence.Power) bool {
		return p.CoversHost && m.power(p.Method) == state && !m.seen.Journal.Distrusts(p.Method)
	})
}

// whyNotOwed says why the journal does not tell Holdfast to switch the host on.
func (m *planner) whyNotOwed() string {
	switch j := m.seen.Journal; {
	case j.DevicelessProof == evidence.MethodMachineRemoved:
		return "an attestation says that the machine is out of service"
	case len(j.Attempts) > 0 && j.Attempts[0].PowerBefore == evidence.PowerOff:
		return "it was off before Holdfast commanded its device"
	default:
		return "the journal does not say that Holdfast is to switch it on again"
	}
}

// readsOffNow reports whether a trusted device of this machine has a fresh reading of Off.
func (m *planner) readsOffNow(p evidence.Power) bool {
	return m.power(p.Method) == evidence.PowerOff && p.Fresh(m.seen.At) && !m.seen.Journal.Distrusts(p.Method)
}

func (m *planner) whyNotReadOff() string {
	const byHand = ", or switch the host on by hand"
	switch {
	case m.seen.Journal.Distrusts(m.method.Method):
		return m.method.Method + " gave a false reading in this incident. Switch the host on by hand"
	case m.method.Identity == evidence.IdentityDiffers:
		return m.method.Method + " belongs to another machine. Correct its address in the FencingProfile" + byHand
	case m.method.BeingRead:
		return m.method.Method + " is being read"
	case m.power(m.method.Method) == evidence.PowerUnread:
		return m.whyUnread(m.method.Method) + byHand
	default:
		return m.method.Method + " has no recent reading"
	}
}

// pauseAfterOn returns how long the last On command gets to take effect before the next is given.
func (m *planner) pauseAfterOn() time.Duration {
	if m.seen.Journal.PowerBack.Commands >= quickOnCommands {
		return retryOnSlowly
	}
	return retryOnAfter
}

// describeSwitchOn says how the last On command ended.
func (m *planner) describeSwitchOn() string {
	back, answer := m.seen.Journal.PowerBack, "has not answered"
	switch back.State {
	case evidence.PowerBackAccepted:
		answer = "accepted"
	case evidence.PowerBackFailed:
		answer = "did not accept"
	}
	words := fmt.Sprintf("%s %s the command to switch the host on; it is repeated after %s unless the host has power by then", m.method.Method, answer, m.pauseAfterOn())
	if back.Commands > 1 {
		words += fmt.Sprintf(". %d commands were given: repair the device, or switch the host on by hand", back.Commands)
	}
	return words
}
