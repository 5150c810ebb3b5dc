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
	*Facts
	out Plan
	// awaitsAnswer is true if a write that the plan wants is under way for the first time.
	awaitsAnswer bool
}

func (p *planner) add(action Action) { p.out.Actions = append(p.out.Actions, action) }

func (p *planner) addRefusal(r Refusal) { p.out.Refusals = append(p.out.Refusals, r) }

// refuse records an objection about the host.
func (p *planner) refuse(what Intent, no *objection) {
	p.refuseAs(Refusal{What: what, Target: p.seen.Host.Node}, no)
}

// refuseMethod records an objection to a command by a method.
func (p *planner) refuseMethod(what Intent, method string, no *objection) {
	p.refuseAs(Refusal{What: what, Target: p.seen.Host.Node, Method: method}, no)
}

// refuseAs records an objection, with the next look that it asks for, and its obstacle.
func (p *planner) refuseAs(r Refusal, no *objection) {
	r.By = no.by
	p.addRefusal(r)
	p.out.Next = no.next
	p.meet(Obstacle{Kind: no.obstacle, Method: r.Method})
}

// meet records an obstacle in place of any that the plan has met before. NoObstacle changes nothing.
func (p *planner) meet(o Obstacle) {
	if o.Kind != NoObstacle {
		p.out.Obstacle = o
	}
}

// goOn forgets the obstacle, because the plan has found a way around it.
func (p *planner) goOn() { p.out.Obstacle = Obstacle{} }

// lookWithin brings the next look forward.
func (p *planner) lookWithin(limit time.Duration) { p.out.Next = min(p.out.Next, limit) }

func (p *planner) advance(to evidence.IncidentStep, why Reason) {
	if p.seen.Journal.Step != to {
		if to == evidence.StepRetired {
			p.disarmHolds()
		}
		p.add(Action{Kind: Advance, Target: string(to), Why: why})
	}
}

// canHold reports whether there is an incident, or reason and means to open one.
func (f *Facts) canHold() bool {
	machineKnown := f.seen.Node.Read || f.seen.Host.NodeUID != "" // an incident has to name its machine
	canOpen := len(f.seen.Unreleased()) > 0 && machineKnown
	return f.seen.Journal.Open() || canOpen
}

// openHold opens the incident and arms the hold on every writer. The caller has asked canHold.
func (p *planner) openHold() {
	if !p.seen.Journal.Open() {
		p.add(Action{Kind: OpenIncident})
	}
	for _, w := range p.seen.Unreleased() {
		if !w.IsPod() {
			continue // followEndedPods holds a volume
		}
		if !w.Held {
			p.add(Action{Kind: ArmHold, Target: w.UID})
		}
		p.addRefusal(Refusal{What: IntentReschedule, Target: w.Namespace + "/" + w.Name, By: CheckProofBeforeRelease})
	}
}

// hold keeps the pods on the host.
func (p *planner) hold() {
	p.out.Next = cmp.Or(p.out.Next, nextHeld)
	if !p.canHold() {
		return
	}
	p.openHold()
	if !p.FenceUnderway() {
		p.advance(evidence.StepHolding, ByVerdict)
	}
}
