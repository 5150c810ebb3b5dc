// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package story

import (
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/advice"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

// Run lets Holdfast act until the time is over or stop returns true. It returns the changes.
func (s *Story) Run(d time.Duration, stop func(scenario.Round) bool) string {
	var out strings.Builder
	before := map[string]bool{}
	s.Watch(d, func(_ time.Duration, r scenario.Round) bool {
		for _, line := range s.roundLines(r, before) {
			fmt.Fprintf(&out, "%-8s %s\n", s.Clock(), line)
		}
		return stop(r)
	})
	if out.Len() == 0 {
		fmt.Fprintf(&out, "%-8s nothing to tell\n", s.Clock())
	}
	return out.String()
}

// roundLines describes a round: events, changes of verdict and refusals, and actions.
func (s *Story) roundLines(r scenario.Round, before map[string]bool) []string {
	var lines []string
	for _, t := range r.Events {
		lines = append(lines, "* "+t)
	}
	verdict := fmt.Sprintf("%s by %s", r.Found.Class, r.Found.Rule())
	refusals := refusals(&r.Decision)
	if !before[verdict] {
		lines = append(lines, verdict+": "+r.Found.Findings[0].Because)
	}
	for _, line := range refusals {
		if !before[refusalKey(line)] {
			lines = append(lines, line)
		}
	}
	clear(before)
	before[verdict] = true
	for _, line := range refusals {
		before[refusalKey(line)] = true
	}
	for _, action := range r.Done {
		lines = append(lines, "  "+Describe(action))
	}
	return append(lines, s.violationLines()...)
}

// refusalKey returns a refusal without its reason, in which numbers change.
func refusalKey(line string) string {
	what, _, _ := strings.Cut(line, ":")
	return what
}

// violationLines marks violations with BROKEN, so that nobody overlooks them in a scenario's results.
func (s *Story) violationLines() []string {
	var lines []string
	for _, b := range s.Violations {
		lines = append(lines, "  BROKEN "+b)
	}
	s.Violations = nil
	return lines
}

func refusals(d *plan.Decision) []string {
	p, told := d.Plan, advice.For(d)
	var lines []string
	for _, x := range p.Refusals {
		line := fmt.Sprintf("  refused %s %s by %s", x.What, x.Target, x.By)
		if x.What != "Reschedule" && x.By != "Blind" && x.By != "Unknown" {
			line += ": " + advice.OfRefusal(d, x)
		}
		lines = append(lines, line)
	}
	for _, f := range told.Failures {
		lines = append(lines, fmt.Sprintf("  failing %s of %s: %s", f.Action, f.Object, f.Message))
	}
	if told.Blocked != "" {
		lines = append(lines, fmt.Sprintf("  blocked by %s: %s [%s]", told.Blocked, told, kindsOf(told.Remedies)))
	}
	if told.Stalled != "" {
		lines = append(lines, "  stalled: "+told.Stalled)
	}
	if risk := p.WritesAtRisk; risk != nil {
		since := risk.Earliest(func(i evidence.Instant) time.Time { return world.Epoch.Add(i.Sub(0)) })
		lines = append(lines, fmt.Sprintf("  writes at risk since %s", since.Sub(world.Epoch.Add(world.WarmUp))))
	}
	for _, action := range p.ShadowActions {
		lines = append(lines, "  would "+Describe(action))
	}
	return lines
}

func kindsOf(remedies []advice.Remedy) string {
	var kinds []string
	for _, r := range remedies {
		kinds = append(kinds, string(r.Kind))
	}
	return strings.Join(kinds, ", ")
}

// Describe returns an action with the pod's name in place of its UID.
func Describe(action plan.Action) string {
	target := strings.TrimPrefix(action.Target, "uid-")
	words := strings.TrimSpace(action.Kind.String() + " " + target)
	if action.TaintNode {
		words += ", after a taint"
	}
	if action.NewState != "" {
		words += " as " + string(action.NewState)
	}
	return words
}

// describeDecision describes one decision in full.
func (s *Story) describeDecision() string {
	r := s.Look()
	var out strings.Builder
	f := r.Found
	fmt.Fprintf(&out, "verdict  %s by %s: %s\n", f.Class, f.Rule(), f.Findings[0].Because)
	for _, x := range f.Findings[1:] {
		fmt.Fprintf(&out, "also     %s by %s\n", x.Class, x.Rule)
	}
	for _, action := range r.Plan.Actions {
		fmt.Fprintf(&out, "plan     %s\n", Describe(action))
	}
	for _, line := range refusals(&r) {
		word, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		fmt.Fprintf(&out, "%-8s %s\n", strings.TrimSuffix(word, ":"), rest)
	}
	if r.Plan.Obstacle.Kind == plan.AwaitingApproval {
		fmt.Fprintln(&out, "approval required")
	}
	if r.Plan.Obstacle.Kind == plan.BudgetSpent {
		fmt.Fprintln(&out, "budget   exhausted")
	}
	fmt.Fprintf(&out, "next     %s\n", r.Plan.Next)
	return out.String()
}
