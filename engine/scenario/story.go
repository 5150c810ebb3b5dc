// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// Rewrite runs a scenario and returns its text with the actual results in place of the expected ones. A scenario is
//
//	# A comment for the reader.
//	host node-3 boot b1
//	app db-0; device ipmi
//	at 0s   kubelet dies
//	at 50s
//	decide
//	----
//	verdict  …
//
// The sentences are listed in phrases. Semicolons separate sentences on a line. "at T" lets time pass until T without
// any action. "decide" looks once and changes nothing. "run D", "run until step S within D" and "run until verdict V
// within D" let Holdfast act, and show each change with its time. The expected result stands between ---- and the next
// empty line.
func Rewrite(text string) (string, error) {
	return (&script{stepChanges: map[StepChange]bool{}, verdictChanges: map[VerdictChange]bool{}}).rewrite(text)
}

// Changes returns the changes of steps and of verdicts that occur in a scenario.
func Changes(text string) (map[StepChange]bool, map[VerdictChange]bool, error) {
	s := &script{stepChanges: map[StepChange]bool{}, verdictChanges: map[VerdictChange]bool{}}
	_, err := s.rewrite(text)
	return s.stepChanges, s.verdictChanges, err
}

func (s *script) rewrite(text string) (string, error) {
	var out strings.Builder
	expectation := false
	for n, line := range strings.Split(strings.TrimRight(text, "\n"), "\n") {
		switch {
		case expectation && strings.TrimSpace(line) == "":
			expectation = false
		case expectation:
			continue
		}
		fmt.Fprintln(&out, line)
		if strings.TrimSpace(line) == "----" {
			if s.answer == "" {
				return "", fmt.Errorf("line %d: ---- without decide or run before it", n+1)
			}
			out.WriteString(s.answer)
			s.answer, expectation = "", true
			continue
		}
		if err := s.line(line); err != nil {
			return "", fmt.Errorf("line %d: %w", n+1, err)
		}
	}
	if s.answer != "" {
		return "", fmt.Errorf("the last decide or run has no ---- after it")
	}
	return out.String(), nil
}

type script struct {
	earlier        []*Simulation // those of the text before the present one
	simulation     *Simulation
	warmedUp       bool
	answer         string
	stepChanges    map[StepChange]bool // of all simulations in the text
	verdictChanges map[VerdictChange]bool
}

func (s *script) line(line string) error {
	line, _, _ = strings.Cut(line, "#")
	words := strings.Fields(line)
	switch {
	case len(words) == 0:
		return nil
	case words[0] == "host" && len(words) == 4 && words[2] == "boot":
		if s.simulation != nil {
			s.earlier = append(s.earlier, s.simulation)
		}
		*s = script{earlier: s.earlier, simulation: NewSimulation(words[1], words[3]), stepChanges: s.stepChanges, verdictChanges: s.verdictChanges}
		s.simulation.stepChanges, s.simulation.verdictChanges = s.stepChanges, s.verdictChanges
		return nil
	case s.simulation == nil:
		return fmt.Errorf(`a scenario begins with "host NAME boot ID"`)
	case words[0] == "at" && len(words) > 1:
		if err := s.until(words[1]); err != nil {
			return err
		}
		_, line, _ = strings.Cut(line, words[1])
	case words[0] == "decide" && len(words) == 1:
		s.warmUp()
		s.answer = s.simulation.describeDecision()
		return nil
	case words[0] == "run":
		s.warmUp()
		return s.run(words[1:])
	}
	for _, sentence := range strings.Split(line, ";") {
		if strings.TrimSpace(sentence) == "" {
			continue
		}
		if err := s.simulation.Execute(sentence); err != nil {
			return err
		}
	}
	return nil
}

// warmUp lets the observer watch a healthy host before the scenario's clock starts.
func (s *script) warmUp() {
	if !s.warmedUp {
		s.warmedUp = true
		s.simulation.Advance(warmUp)
	}
}

func (s *script) until(word string) error {
	s.warmUp()
	d, err := time.ParseDuration(word)
	if err != nil {
		return fmt.Errorf("at: %w", err)
	}
	left := warmUp + d - s.simulation.now
	if left < 0 {
		return fmt.Errorf("at %s: the clock is already at %s", d, s.simulation.clock())
	}
	s.simulation.Advance(left)
	return nil
}

// run lets Holdfast act for a while: "30s", or "until step Closed within 5m".
func (s *script) run(words []string) error {
	stop := func(Round) bool { return false }
	if len(words) == 5 && words[0] == "until" && words[3] == "within" {
		kind, name := words[1], words[2]
		stop = func(r Round) bool {
			return (kind == "verdict" && r.Found.Class.String() == name) || (kind == "step" && s.simulation.currentStep() == name)
		}
		if kind != "verdict" && kind != "step" {
			return fmt.Errorf("run until step or verdict, not %q", kind)
		}
		words = words[4:]
	}
	if len(words) != 1 {
		return fmt.Errorf("run D, or run until step S within D")
	}
	d, err := time.ParseDuration(words[0])
	if err != nil {
		return fmt.Errorf("run: %w", err)
	}
	s.answer = s.simulation.Run(d, stop)
	return nil
}

// currentStep returns the step of the open incident, or Closed if there is none.
func (w *Simulation) currentStep() string {
	if !w.journal.Open() {
		return string(evidence.StepClosed)
	}
	return string(w.journal.Step)
}

// Watch acts whenever the plan asks for the next look, until the time is over or stop returns true. stop gets each round
// and the time since the start.
func (w *Simulation) Watch(d time.Duration, stop func(time.Duration, Round) bool) {
	begin, end := w.now, w.now+d
	for {
		r := w.Act()
		if stop(w.now-begin, r) || w.now >= end {
			return
		}
		w.sleep(min(max(r.Plan.Next, tick), end-w.now))
	}
}

// Run lets Holdfast act until the time is over or stop returns true. It returns the changes.
func (w *Simulation) Run(d time.Duration, stop func(Round) bool) string {
	var out strings.Builder
	before := map[string]bool{}
	w.Watch(d, func(_ time.Duration, r Round) bool {
		for _, line := range w.roundLines(r, before) {
			fmt.Fprintf(&out, "%-8s %s\n", w.clock(), line)
		}
		return stop(r)
	})
	if out.Len() == 0 {
		fmt.Fprintf(&out, "%-8s nothing to tell\n", w.clock())
	}
	return out.String()
}

// sleep lets time pass until the next look is due or an answer changes.
func (w *Simulation) sleep(d time.Duration) {
	w.observer.changed = false
	for end := w.now + d; w.now < end && !w.observer.changed; {
		w.Advance(min(tick, end-w.now))
	}
}

// roundLines describes a round: events, changes of verdict and refusals, and actions.
func (w *Simulation) roundLines(r Round, before map[string]bool) []string {
	var lines []string
	for _, t := range r.Events {
		lines = append(lines, "* "+t)
	}
	verdict := fmt.Sprintf("%s by %s", r.Found.Class, r.Found.Rule())
	refusals := w.refusals(r.Plan)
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
	for _, s := range r.Done {
		lines = append(lines, "  "+w.describeAction(s))
	}
	return append(lines, w.violationLines()...)
}

// refusalKey returns a refusal without its reason, in which numbers change.
func refusalKey(line string) string {
	what, _, _ := strings.Cut(line, ":")
	return what
}

// violationLines marks violations with BROKEN, so that nobody overlooks them in a scenario's results.
func (w *Simulation) violationLines() []string {
	var lines []string
	for _, b := range w.Violations {
		lines = append(lines, "  BROKEN "+b)
	}
	w.Violations = nil
	return lines
}

func (w *Simulation) refusals(p plan.Plan) []string {
	var lines []string
	for _, x := range p.Refusals {
		line := fmt.Sprintf("  refused %s %s by %s", x.What, x.Target, x.By)
		if x.What != "Reschedule" && x.By != "Blind" && x.By != "Unknown" {
			line += ": " + x.Because
		}
		lines = append(lines, line)
	}
	if p.Blocked != "" {
		lines = append(lines, fmt.Sprintf("  blocked by %s: %s", p.BlockedBy, p.Blocked))
	}
	if p.Stalled != "" {
		lines = append(lines, "  stalled: "+p.Stalled)
	}
	for _, s := range p.ShadowActions {
		lines = append(lines, "  would "+w.describeAction(s))
	}
	return lines
}

// describeAction returns an action with the pod's name in place of its UID.
func (w *Simulation) describeAction(s plan.Action) string {
	target := strings.TrimPrefix(s.Target, "uid-")
	words := strings.TrimSpace(s.Kind.String() + " " + target)
	if s.TaintNode {
		words += ", after a taint"
	}
	if s.NewState != "" {
		words += " as " + string(s.NewState)
	}
	return words
}

// describeDecision describes one decision in full.
func (w *Simulation) describeDecision() string {
	w.observe(true)
	r := w.Plan()
	var out strings.Builder
	f := r.Found
	fmt.Fprintf(&out, "verdict  %s by %s: %s\n", f.Class, f.Rule(), f.Findings[0].Because)
	for _, x := range f.Findings[1:] {
		fmt.Fprintf(&out, "also     %s by %s\n", x.Class, x.Rule)
	}
	for _, s := range r.Plan.Actions {
		fmt.Fprintf(&out, "plan     %s\n", w.describeAction(s))
	}
	for _, line := range w.refusals(r.Plan) {
		word, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		fmt.Fprintf(&out, "%-8s %s\n", strings.TrimSuffix(word, ":"), rest)
	}
	if r.Plan.ApprovalRequired {
		fmt.Fprintln(&out, "approval required")
	}
	if r.Plan.BudgetExhausted {
		fmt.Fprintln(&out, "budget   exhausted")
	}
	fmt.Fprintf(&out, "next     %s\n", r.Plan.Next)
	return out.String()
}

// clock returns the scenario's own time.
func (w *Simulation) clock() string {
	return (w.now - warmUp).String()
}
