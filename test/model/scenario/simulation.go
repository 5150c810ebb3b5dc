// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package scenario puts a manager into a simulated world, for the stories and the two laws. The stories are the text files here.
// This rewrites their results, which are reviewed like prose:
//
//	go test ./test/model/scenario -update
package scenario

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/advice"

	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

// Manager is one leader's process.
type Manager interface {
	// Notice lets it catch up with the world: its watches deliver, its devices answer, and its drill goes on.
	Notice()
	// Peek has it read the Node and the Leases live, as a look at an incident does, without deciding.
	Peek()
	// Look has it read everything and decide, without acting.
	Look() plan.Decision
	// Act is one reconcile. It returns the decision, and the actions that were carried out.
	Act() (plan.Decision, []plan.Action)
}

// Start starts a leader's process. before is the last leader, which has died, or nil.
type Start func(s *Simulation, before Manager) Manager

// Simulation is a world with a manager in it.
type Simulation struct {
	*world.World
	// Last is the latest round.
	Last Round
	// OnRound, if set, is called after each round.
	OnRound func(Round)
	start   Start
	manager Manager
	// leader is the number of the leader that manager is.
	leader int
}

// New returns a healthy host, and a manager that start starts.
func New(start Start, host, boot string) *Simulation {
	return &Simulation{World: world.New(host, boot), start: start}
}

// Alone returns a healthy host in a cluster without Holdfast.
func Alone(host, boot string) *Simulation {
	s := New(func(*Simulation, Manager) Manager { return absent{} }, host, boot)
	s.Alone = true
	return s
}

type absent struct{}

func (absent) Notice()                             {}
func (absent) Peek()                               {}
func (absent) Look() plan.Decision                 { return plan.Decision{} }
func (absent) Act() (plan.Decision, []plan.Action) { return plan.Decision{}, nil }

// leading returns the process that leads now.
func (s *Simulation) leading() Manager {
	if s.leader != s.Leader.Number {
		s.leader, s.manager = s.Leader.Number, s.start(s, s.manager)
		if s.leader == 1 {
			s.manager.Peek() // it has reconciled the healthy host before the story begins
		}
	}
	return s.manager
}

// Round is one look, one decision, and the actions that followed.
type Round struct {
	plan.Decision
	Done []plan.Action
	// Events say what else happened since the last round.
	Events []string
}

// Advice returns what the round tells people.
func (r Round) Advice() advice.Advice { return advice.For(&r.Decision) }

// Step lets time pass at once. The manager's watches and probes go on, but it does not reconcile the host.
func (s *Simulation) Step(d time.Duration) {
	s.leading()
	s.Pass(d)
	s.Probe()
	s.leading().Notice()
}

// Advance lets time pass in which the manager keeps looking at the host, but does not act.
func (s *Simulation) Advance(d time.Duration) {
	for end := s.Now + d; s.Now < end; {
		s.Step(min(world.Tick, end-s.Now))
		s.leading().Peek()
	}
}

// Wait lets time pass until something is so, or for as long as given.
func (s *Simulation) Wait(longest time.Duration, until func() bool) {
	for end := s.Now + longest; s.Now < end && !until(); {
		s.Step(min(world.Tick, end-s.Now))
	}
}

// Look has the manager decide, but not act.
func (s *Simulation) Look() plan.Decision {
	s.Probe()
	d := s.leading().Look()
	s.checkPermits(&d)
	return d
}

// Act has the manager reconcile the host once.
func (s *Simulation) Act() (r Round) {
	s.Probe()
	r.Decision, r.Done = s.leading().Act()
	s.CheckResets()
	s.checkPermits(&r.Decision)
	r.Events, s.Messages, s.Changed = s.Messages, nil, false
	if s.Last = r; s.OnRound != nil {
		s.OnRound(r)
	}
	return r
}

func (s *Simulation) checkPermits(d *plan.Decision) {
	for _, action := range d.Plan.Actions {
		if action.TaintNode {
			s.mustBePermitted("a taint before "+action.Target, d.AskPermit(plan.Action{Kind: plan.Taint}))
		}
		if action.NeedsPermit() {
			s.mustBePermitted(action.Kind.String()+" "+action.Target, d.AskPermit(action))
		}
	}
}

// mustBePermitted panics if the permit has refused what is planned. Both have read the same evidence, so one of them is wrong. No
// fault of the world excuses that, and so no test that plays a story or a law can overlook it.
func (s *Simulation) mustBePermitted(planned string, refusal error) {
	if refusal != nil {
		panic(fmt.Sprintf("scenario: at %s the plan has %s, but %v. The story so far: %q", s.Clock(), planned, refusal, s.Executed))
	}
}

// Next returns the time until the manager looks again, unless something changes before. What follows an irreversible action
// depends on its result, and a new incident is an event.
func (r *Round) Next() time.Duration {
	if slices.ContainsFunc(r.Done, func(a plan.Action) bool { return a.Kind.Irreversible() || a.Kind == plan.OpenIncident }) {
		return world.Tick
	}
	return max(r.Plan.Next, world.Tick)
}

// Watch acts whenever the next look is due or an answer changes, until the time is over or stop returns true. stop gets each
// round and the time since the start.
func (s *Simulation) Watch(d time.Duration, stop func(time.Duration, Round) bool) {
	for begin := s.Now; ; {
		r := s.Act()
		if stop(s.Now-begin, r) || s.Now >= begin+d {
			return
		}
		s.Wait(min(r.Next(), begin+d-s.Now), func() bool { return s.Changed })
	}
}
