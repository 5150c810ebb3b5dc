// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

const (
	// DetachWithin is how long the power waits for the volumes to be detached. A hypervisor may refuse to start a
	// machine while it detaches a disk.
	DetachWithin = 30 * time.Second
	// resetsWithin is how long it waits for the resets of connections, which end when the host has power.
	resetsWithin = 10 * time.Second
	// RetryOnAfter is the pause after an On command that had no effect. After quickOnCommands of them it is
	// retryOnSlowly.
	RetryOnAfter    = 30 * time.Second
	quickOnCommands = 4
	retryOnSlowly   = 5 * time.Minute
)

// beforeSwitchOn refuses to switch a host on again.
var beforeSwitchOn = checks[MethodFacts]{
	// Holdfast powers on only what it has powered off. This node was off before the Off command, or a person has
	// confirmed manually that its machine is removed.
	//
	// What ends it: A person powers the node on.
	{name: CheckNotSwitchedOff, when: func(f MethodFacts) bool {
		return !PowerOwed(f.seen.Journal) || f.Device.Method == ""
	}},
	// Holdfast has powered the node on before in this incident, so somebody may have powered it off again on purpose.
	//
	// What ends it: A person powers the node on.
	{name: CheckSwitchedOnBefore, when: func(f MethodFacts) bool {
		back := f.seen.Journal.PowerBack
		uncounted := back.Commands == 0 && back.State != evidence.PowerBackOwed && PowerOwed(f.seen.Journal) // an old version did not record the effect
		return back.SeenOn || uncounted
	}},
	// The node's FencingProfile has `afterRelease: StayOff`.
	//
	// What ends it: A person powers the node on, or sets `afterRelease: PowerOn`.
	{name: CheckAfterRelease, when: func(f MethodFacts) bool {
		return f.policy.StayOff && !abandoned(&f.seen)
	}},
	// The controller that owns the machine, such as Karpenter, is taking the machine out of the cluster.
	//
	// What ends it: That controller has destroyed the machine, or has stopped removing it. See
	// docs/guides/clouds.md#controllers-that-own-machines.
	{name: CheckOwnerRemoves, when: func(f MethodFacts) bool {
		return f.seen.Machine.Owner.Removes
	}},
	// The node is in maintenance.
	//
	// What ends it: The maintenance is over.
	{name: CheckMaintenance, when: func(f MethodFacts) bool {
		return f.seen.InMaintenance()
	}},
	// An app that was on the node is in mode `Paused`, and no other app there wants its pods moved.
	//
	// What ends it: No such app is in mode `Paused` any more, or one of the apps wants its pods moved.
	{name: CheckModePaused, when: func(f MethodFacts) bool {
		return f.policy.Paused && !f.policy.AnyMoves()
	}},
	// An app that was on the node is in mode `Shadow`, and no other app there wants its pods moved.
	//
	// What ends it: No such app is in mode `Shadow` any more, or one of the apps wants its pods moved.
	{name: CheckModeShadow, when: func(f MethodFacts) bool {
		return f.policy.Shadow && !f.policy.AnyMoves()
	}},
	// The Node cannot be read, or it is not the Node of the machine that was powered off.
	//
	// What ends it: The Node can be read and belongs to that machine, or a person powers the node on.
	{name: CheckNodeIdentity, when: func(f MethodFacts) bool {
		return !f.seen.SameMachine()
	}},
	// Somebody has removed the taint `guard.holdfast.dev/fenced` from the Node, so the node could start its old pods.
	//
	// What ends it: A person powers the node on.
	{name: CheckNotTainted, when: func(f MethodFacts) bool {
		return !f.seen.Node.FencedTaint
	}},
	// The node's volumes are still being detached. A hypervisor may refuse to start a machine meanwhile.
	//
	// What ends it: The volumes are detached, or 30 s have passed.
	{name: CheckDetaching, when: func(f MethodFacts) bool {
		awaited := func(a evidence.Attachment) bool { return mayBeDetached(&f.seen, a) }
		return slices.ContainsFunc(f.ToDetach(), awaited) && f.seen.Journal.StepFor < DetachWithin
	}, next: nextFencing},
	// The witness agents are still resetting the connections to the released pods.
	//
	// What ends it: The resets are done, or 10 s have passed. See docs/guides/witness-agents.md#connections-to-a-lost-address.
	{name: CheckResettingConnections, when: func(f MethodFacts) bool {
		return slices.ContainsFunc(f.seen.Addresses, func(a evidence.Address) bool {
			return !a.ResetEnded && a.Gone && a.GoneFor < resetsWithin && f.whyNotReset(a, false) == none // no plan that ends the incident switches the host on
		})
	}},
	// Holdfast has sent the On command, and the node has no power yet.
	//
	// What ends it: The node has power. Otherwise Holdfast repeats the command after 30 s, and from the fourth command
	// on after five minutes.
	{name: CheckAwaitingEffect, when: func(f MethodFacts) bool {
		back := f.seen.Journal.PowerBack
		return back.Underway || back.Commands > 0 && back.Ago < PauseAfterOn(back)
	}},
	// Holdfast has no recent reading of Off that it trusts. The fence device cannot be read, belongs to another
	// machine, or has given a false reading in this incident.
	//
	// What ends it: The device reads Off and reports the identity of the right machine, or a person powers the node on.
	{name: CheckDeviceNotOff, when: func(f MethodFacts) bool {
		return !f.Devices.readsOffNow(f.Device)
	}},
}

// switchOn gives a host its power back after its pods were released, if this incident switched it off. It does not wait
// for the successors, because they may need this host. The command is repeated until the host is seen to have power.
func (p *planner) switchOn() {
	commanded := p.Devices.thatSwitchedOff()
	isGone := p.found.MachineGone && (p.deviceReadsGone() || !p.seen.Journal.Distrusts(evidence.MethodProvider))
	if !p.seen.SameBoot() || !p.seen.Journal.ProofRecorded || p.Attempts.offMayStillCome() || isGone {
		return
	}
	if slices.ContainsFunc(commanded, func(device evidence.Power) bool { return p.Devices.Stopping(device.Method) }) {
		return // its owner destroys it
	}
	if p.Devices.anyReads(evidence.PowerOn, commanded) && !p.Devices.anyReads(evidence.PowerOff, p.seen.Power) {
		if !p.seen.Journal.PowerBack.SeenOn && PowerOwed(p.seen.Journal) {
			p.add(Action{Kind: RecordPowerOn})
		}
		return
	}
	if method, _ := p.Devices.KeepsHostOff(); method != "" && !PowerOwed(p.seen.Journal) && p.mayHavePower() {
		p.cleanUp() // without Holdfast, whoever keeps the host off now would have switched it on
		return
	}
	var device evidence.Power
	switch j := p.seen.Journal; {
	case j.PowerBack.SeenOn && !p.Devices.anyReads(evidence.PowerOff, p.seen.Power):
		return
	case len(commanded) > 0:
		device = commanded[max(0, slices.IndexFunc(commanded, p.Devices.readsOffNow))]
	case !p.Devices.anyReads(evidence.PowerOff, p.seen.Power):
		return // nothing says that the host is off
	case j.Step != evidence.StepResolved && j.StepFor < PowerBackWithin:
		return // it was off before, and status reports the recovery first
	}
	no := beforeSwitchOn.ask(p.OfMethod(device))
	if no == nil {
		p.add(Action{Kind: SwitchOn, Target: device.Method})
		return
	}
	no.next = min(no.next, p.out.Next) // the recovery goes on meanwhile
	p.refuseMethod(IntentSwitchOn, device.Method, no)
}

// PowerBackWithin is how long a host may stay off after its pods were released before a human is told.
const PowerBackWithin = time.Minute

// PowerOwed reports whether this incident has switched the host off while it ran, or may have.
func PowerOwed(j evidence.Journal) bool {
	return j.PowerBack.State != evidence.PowerBackNone && j.Proof != evidence.ProofMachineRemoved
}

// mayHaveCutPower reports whether a device that was commanded while it read On has last read Off, even if its answer was lost.
func (f *Facts) mayHaveCutPower() bool {
	return PowerOwed(f.seen.Journal) && f.seen.SameBoot() &&
		slices.ContainsFunc(f.Devices.thatSwitchedOff(), func(device evidence.Power) bool { return device.LastState == evidence.PowerOff })
}

// PauseAfterOn returns how long the last On command gets to take effect before the next is given.
func PauseAfterOn(back evidence.PowerBack) time.Duration {
	if back.Commands >= quickOnCommands {
		return retryOnSlowly
	}
	return RetryOnAfter
}
