// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"cmp"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// planner writes the plan. Its methods are steps: they ask the facts, and add what follows from the answers.
type planner struct {
	*facts
	out Plan
	// help is the block behind out.BlockedBy.
	help block
	// awaitsAnswer is true if a write that the plan wants is under way for the first time.
	awaitsAnswer bool
}

func (p *planner) add(action Action) { p.out.Actions = append(p.out.Actions, action) }

func (p *planner) addRefusal(r Refusal) { p.out.Refusals = append(p.out.Refusals, r) }

// refuse records an objection about the host.
func (p *planner) refuse(what Intent, no *objection) { p.refuseFor(what, p.seen.Host.Node, no) }

// refuseFor records an objection, with the next look and the block that it asks for.
func (p *planner) refuseFor(what Intent, target string, no *objection) {
	p.addRefusal(Refusal{What: what, Target: target, By: no.by, Because: no.because})
	p.out.Next = no.next
	p.block(no.block)
}

// block tells a human what to do, in place of what the plan said before. The zero block changes nothing.
func (p *planner) block(b block) {
	if b.reason != "" {
		p.out.BlockedBy, p.help = b.reason, b
	}
}

// unblock withdraws what the plan has told a human so far, because it has found a way to go on without one.
func (p *planner) unblock() { p.out.BlockedBy, p.help = "", block{} }

// lookWithin brings the next look forward.
func (p *planner) lookWithin(limit time.Duration) { p.out.Next = min(p.out.Next, limit) }

func (p *planner) advance(to evidence.IncidentStep, because string) {
	if p.seen.Journal.Step != to {
		if to == evidence.StepRetired {
			p.disarmHolds()
		}
		p.add(Action{Kind: Advance, Target: string(to), Because: because})
	}
}

// canHold reports whether there is an incident, or reason and means to open one.
func (f *facts) canHold() bool {
	machineKnown := f.seen.Node.Read || f.seen.Host.NodeUID != "" // an incident has to name its machine
	canOpen := len(f.seen.Unreleased()) > 0 && machineKnown
	return f.seen.Journal.Open() || canOpen
}

// openHold opens the incident and arms the hold on every writer. The caller has asked canHold.
func (p *planner) openHold() {
	if !p.seen.Journal.Open() {
		p.add(Action{Kind: OpenIncident, Because: p.because()})
	}
	for _, w := range p.seen.Unreleased() {
		if !w.IsPod() {
			continue // followEndedPods holds a volume
		}
		if !w.Held {
			p.add(Action{Kind: ArmHold, Target: w.UID, Because: p.because()})
		}
		p.addRefusal(Refusal{What: IntentReschedule, Target: w.Namespace + "/" + w.Name, By: CheckProofBeforeRelease, Because: p.because()})
	}
}

// hold keeps the pods on the host.
func (p *planner) hold() {
	p.out.Next = cmp.Or(p.out.Next, nextHeld)
	if !p.canHold() {
		return
	}
	p.openHold()
	if !p.fenceUnderway() {
		p.advance(evidence.StepHolding, p.because())
	}
}
