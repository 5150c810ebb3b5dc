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
var beforeSwitchOn = checks[methodFacts]{
	// Holdfast powers on only what it has powered off. This node was off before the Off command, or a person has
	// confirmed manually that its machine is removed.
	//
	// What ends it: A person powers the node on.
	{name: CheckNotSwitchedOff, when: func(f methodFacts) (string, bool) {
		return "the node stays off: " + whyNotOwed(f.seen.Journal), !powerOwed(f.seen.Journal) || f.device.Method == ""
	}},
	// Holdfast has powered the node on before in this incident, so somebody may have powered it off again on purpose.
	//
	// What ends it: A person powers the node on.
	{name: CheckSwitchedOnBefore, when: func(f methodFacts) (string, bool) {
		back := f.seen.Journal.PowerBack
		uncounted := back.Commands == 0 && back.State != evidence.PowerBackOwed && powerOwed(f.seen.Journal) // an old version did not record the effect
		return "the node stays off: it was commanded on before, so somebody may have switched it off again on purpose", back.SeenOn || uncounted
	}},
	// The node's FencingProfile has `afterRelease: StayOff`.
	//
	// What ends it: A person powers the node on, or sets `afterRelease: PowerOn`.
	{name: CheckAfterRelease, when: func(f methodFacts) (string, bool) {
		if owner := f.seen.Machine.Owner; owner.LeavesStopped {
			return fmt.Sprintf("the node stays off for %s, because afterRelease of its FencingProfile is StayOff. "+
				"It is then switched on, because %s does not replace a stopped machine", stoppedAtMost, owner.Name), f.policy.StayOff && !abandoned(&f.seen)
		}
		return "the node stays off: afterRelease of its FencingProfile is StayOff", f.policy.StayOff
	}},
	// The controller that owns the machine, such as Karpenter, is taking the machine out of the cluster.
	//
	// What ends it: That controller has destroyed the machine, or has stopped removing it. See
	// docs/guides/clouds.md#controllers-that-own-machines.
	{name: CheckOwnerRemoves, when: func(f methodFacts) (string, bool) {
		owner := f.seen.Machine.Owner
		return "the node stays off: " + owner.Name + " is taking its machine out of the cluster", owner.Removes
	}},
	// The node is in maintenance.
	//
	// What ends it: The maintenance is over.
	{name: CheckMaintenance, when: func(f methodFacts) (string, bool) {
		return "the node stays off while it is in maintenance", f.seen.InMaintenance()
	}},
	// An app that was on the node is in mode `Paused`, and no other app there wants its pods moved.
	//
	// What ends it: No such app is in mode `Paused` any more, or one of the apps wants its pods moved.
	{name: CheckModePaused, when: func(f methodFacts) (string, bool) {
		return "the node stays off while an app that was on it is in mode Paused", f.policy.Paused && !f.policy.AnyMoves()
	}},
	// An app that was on the node is in mode `Shadow`, and no other app there wants its pods moved.
	//
	// What ends it: No such app is in mode `Shadow` any more, or one of the apps wants its pods moved.
	{name: CheckModeShadow, when: func(f methodFacts) (string, bool) {
		return "the node stays off while an app that was on it is in mode Shadow", f.policy.Shadow && !f.policy.AnyMoves()
	}},
	// The Node cannot be read, or it is not the Node of the machine that was powered off.
	//
	// What ends it: The Node can be read and belongs to that machine, or a person powers the node on.
	{name: CheckNodeIdentity, when: func(f methodFacts) (string, bool) {
		return "the node stays off: its Node object cannot be read, or is not that of the machine which was switched off", !f.seen.SameMachine()
	}},
	// Somebody has removed the taint `guard.holdfast.dev/fenced` from the Node, so the node could start its old pods.
	//
	// What ends it: A person powers the node on.
	{name: CheckNotTainted, when: func(f methodFacts) (string, bool) {
		return "the node stays off: somebody took Holdfast's taint off it, so that it could start its old pods", !f.seen.Node.FencedTaint
	}},
	// The node's volumes are still being detached. A hypervisor may refuse to start a machine meanwhile.
	//
	// What ends it: The volumes are detached, or 30 s have passed.
	{name: CheckDetaching, when: func(f methodFacts) (string, bool) {
		awaited := func(a evidence.Attachment) bool { return mayBeDetached(&f.seen, a) }
		return fmt.Sprintf("the node is switched on when its volumes are detached, or after %s", detachWithin),
			slices.ContainsFunc(f.toDetach(), awaited) && f.seen.Journal.StepFor < detachWithin
	}, next: nextFencing},
	// The witness agents are still resetting the connections to the released pods.
	//
	// What ends it: The resets are done, or 10 s have passed. See docs/guides/witness-agents.md#connections-to-a-lost-address.
	{name: CheckResettingConnections, when: func(f methodFacts) (string, bool) {
		return "the node is switched on when the connections to its old pods are reset", slices.ContainsFunc(f.seen.Addresses, func(a evidence.Address) bool {
			return !a.ResetEnded && a.Gone && a.GoneFor < resetsWithin && f.whyNotReset(a, false) == "" // no plan that ends the incident switches the host on
		})
	}},
	// Holdfast has sent the On command, and the node has no power yet.
	//
	// What ends it: The node has power. Otherwise Holdfast repeats the command after 30 s, and from the fourth command
	// on after five minutes.
	{name: CheckAwaitingEffect, when: func(f methodFacts) (string, bool) {
		back := f.seen.Journal.PowerBack
		pausing := back.Commands > 0 && back.Ago < pauseAfterOn(back)
		return describeSwitchOn(back, f.device.Method), back.Underway || pausing
	}},
	// Holdfast has no recent reading of Off that it trusts. The fence device cannot be read, belongs to another
	// machine, or has given a false reading in this incident.
	//
	// What ends it: The device reads Off and reports the identity of the right machine, or a person powers the node on.
	{name: CheckDeviceNotOff, when: func(f methodFacts) (string, bool) {
		return "the node is not switched on: " + f.whyNotReadOff(), !f.devices.readsOffNow(f.device)
	}},
}

// switchOn gives a host its power back after its pods were released, if this incident switched it off. It does not wait
// for the successors, because they may need this host. The command is repeated until the host is seen to have power.
func (p *planner) switchOn() {
	commanded := p.devices.thatSwitchedOff()
	isGone := p.found.MachineGone && (p.deviceReadsGone() || !p.seen.Journal.Distrusts(evidence.MethodProvider))
	if !p.seen.SameBoot() || !p.seen.Journal.ProofRecorded || p.attempts.offMayStillCome() || isGone {
		return
	}
	if slices.ContainsFunc(commanded, func(device evidence.Power) bool { return p.devices.stopping(device.Method) }) {
		return // its owner destroys it
	}
	if p.devices.anyReads(evidence.PowerOn, commanded) && !p.devices.anyReads(evidence.PowerOff, p.seen.Power) {
		if !p.seen.Journal.PowerBack.SeenOn && powerOwed(p.seen.Journal) {
			p.add(Action{Kind: RecordPowerOn, Because: "the node's device reads On again"})
		}
		return
	}
	if method, _ := p.devices.keepsHostOff(); method != "" && !powerOwed(p.seen.Journal) && p.mayHavePower() {
		p.cleanUp() // without Holdfast, whoever keeps the host off now would have switched it on
		return
	}
	var device evidence.Power
	switch j := p.seen.Journal; {
	case j.PowerBack.SeenOn && !p.devices.anyReads(evidence.PowerOff, p.seen.Power):
		return
	case len(commanded) > 0:
		device = commanded[max(0, slices.IndexFunc(commanded, p.devices.readsOffNow))]
	case !p.devices.anyReads(evidence.PowerOff, p.seen.Power):
		return // nothing says that the host is off
	case j.Step != evidence.StepResolved && j.StepFor < powerBackWithin:
		return // it was off before, and status reports the recovery first
	}
	no := beforeSwitchOn.ask(p.ofMethod(device))
	if no == nil {
		p.add(Action{Kind: SwitchOn, Target: device.Method, Because: "Holdfast switched the node off, and its pods are released"})
		return
	}
	if method, _ := p.devices.keepsHostOff(); method != "" && p.seen.Journal.PowerBack.Commands == 0 {
		no.because += ". Method " + method + " keeps it off. To switch it on, " + p.devices.keepsOffAdvice(method)
	}
	no.next = min(no.next, p.out.Next) // the recovery goes on meanwhile
	p.refuse(IntentSwitchOn, no)
}

// powerOwed reports whether this incident has switched the host off while it ran, or may have.
func powerOwed(j evidence.Journal) bool {
	return j.PowerBack.State != evidence.PowerBackNone && j.Proof != evidence.ProofMachineRemoved
}

// mayHaveCutPower reports whether a device that was commanded while it read On has last read Off, even if its answer was lost.
func (f *facts) mayHaveCutPower() bool {
	return powerOwed(f.seen.Journal) && f.seen.SameBoot() &&
		slices.ContainsFunc(f.devices.thatSwitchedOff(), func(device evidence.Power) bool { return device.LastState == evidence.PowerOff })
}

// appsNeedHost reports whether an application cannot start elsewhere: a volume is not detached, or a successor has no
// host.
func appsNeedHost(seen *evidence.Snapshot) bool {
	if seen.Journal.Step == evidence.StepResolved {
		return false
	}
	return len(seen.Attachments) > 0 || slices.ContainsFunc(seen.Journal.ExpectedPods, func(app string) bool {
		return !slices.ContainsFunc(seen.Successors, func(s evidence.Successor) bool { return s.App == app })
	})
}

// whyNotOwed says why the journal does not tell Holdfast to switch the host on.
func whyNotOwed(j evidence.Journal) string {
	switch {
	case j.Proof == evidence.ProofMachineRemoved:
		return "an attestation says that the machine is out of service"
	case len(j.Attempts) > 0 && j.Attempts[0].PowerBefore == evidence.PowerOff:
		return "it was off before Holdfast commanded its device, which may have cancelled a pending start"
	default:
		return "the journal does not say that Holdfast is to switch it on again"
	}
}

func (f methodFacts) whyNotReadOff() string {
	switch {
	case f.seen.Journal.Distrusts(f.device.Method):
		return f.device.Method + " gave a false reading in this incident"
	case f.device.Identity == evidence.IdentityDiffers:
		return f.device.Method + " belongs to another machine"
	case f.device.BeingRead:
		return f.device.Method + " is being read"
	case f.devices.state(f.device.Method) == evidence.PowerUnread:
		cause, _ := whyUnread(f.facts, f.device.Method)
		return cause
	default:
		return f.device.Method + " has no recent reading"
	}
}

// pauseAfterOn returns how long the last On command gets to take effect before the next is given.
func pauseAfterOn(back evidence.PowerBack) time.Duration {
	if back.Commands >= quickOnCommands {
		return retryOnSlowly
	}
	return retryOnAfter
}

// describeSwitchOn says how the last On command ended.
func describeSwitchOn(back evidence.PowerBack, method string) string {
	answer := "has not answered"
	switch back.State {
	case evidence.PowerBackAccepted:
		answer = "accepted"
	case evidence.PowerBackFailed:
		answer = "did not accept"
	}
	words := fmt.Sprintf("%s %s the command to switch the node on; it is repeated after %s unless the node has power by then", method, answer, pauseAfterOn(back))
	if back.Commands > 1 {
		words += fmt.Sprintf(". %d commands were given", back.Commands)
	}
	return words
}
