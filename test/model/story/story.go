// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package story reads the scenarios of test/model/scenario, runs them, and describes what happens.
package story

import (
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

// Story is the simulation of one scenario.
type Story struct {
	*scenario.Simulation
}

// New returns a healthy host, in a world that understands all sentences of the stories.
func New(start scenario.Start, host, boot string) *Story { return Of(scenario.New(start, host, boot)) }

// Of teaches the world of a simulation the sentences that only the stories have.
func Of(simulation *scenario.Simulation) *Story {
	s := &Story{Simulation: simulation}
	s.MorePhrases = []world.Phrase{{Words: "journal is of a Holdfast that switches nothing on", Do: func(w *world.World, _ []string) error {
		w.ChangeIncident(func(h *v1alpha1.HostIncident) { h.Status.PowerBack = nil })
		w.Host.OffUnnoticed = true
		return nil
	}}}
	return s
}

// Teller says how scenarios are run.
type Teller struct {
	Start scenario.Start
	// OnStory, if set, is called when a scenario begins.
	OnStory func(*Story)
}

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
// The sentences are listed in test/model/world/language.go. Semicolons separate sentences on a line. "at T" lets time pass until T without
// any action. "decide" looks once and changes nothing. "run D", "run until step S within D" and "run until verdict V
// within D" let Holdfast act, and show each change with its time. The expected result stands between ---- and the next
// empty line.
func (t Teller) Rewrite(text string) (string, error) {
	return (&script{Teller: t}).rewrite(text)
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
	Teller
	simulation *Story
	warmedUp   bool
	answer     string
}

func (s *script) line(line string) error {
	line, _, _ = strings.Cut(line, "#")
	words := strings.Fields(line)
	switch {
	case len(words) == 0:
		return nil
	case words[0] == "host" && len(words) == 4 && words[2] == "boot":
		*s = script{Teller: s.Teller, simulation: New(s.Start, words[1], words[3])}
		if s.OnStory != nil {
			s.OnStory(s.simulation)
		}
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
		s.simulation.Wait(world.WarmUp, func() bool { return false })
	}
}

func (s *script) until(word string) error {
	s.warmUp()
	d, err := time.ParseDuration(word)
	if err != nil {
		return fmt.Errorf("at: %w", err)
	}
	left := world.WarmUp + d - s.simulation.Now
	if left < 0 {
		return fmt.Errorf("at %s: the clock is already at %s", d, s.simulation.Clock())
	}
	s.simulation.Advance(left)
	return nil
}

// run lets Holdfast act for a while: "30s", or "until step Closed within 5m".
func (s *script) run(words []string) error {
	stop := func(scenario.Round) bool { return false }
	if len(words) == 5 && words[0] == "until" && words[3] == "within" {
		kind, name := words[1], words[2]
		stop = func(r scenario.Round) bool {
			return (kind == "verdict" && r.Found.Class.String() == name) || (kind == "step" && s.simulation.CurrentStep() == name)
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
