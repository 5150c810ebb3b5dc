// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package story

import (
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/engine/scenario"
)

// Trace is what a manager has done in a simulation, in order: its actions, and their effects on the world.
type Trace struct {
	lines []string
	// times says when each was.
	times []string
}

// Trace returns a trace that grows with the story's rounds.
func (s *Story) Trace() *Trace {
	t, lastStep := &Trace{}, ""
	s.OnRound = func(r scenario.Round) {
		var answers []string
		for _, event := range sortArrivals(r.Events) {
			// Whether this answer comes in the round of its command or in the next depends on when the device was last read.
			if strings.Contains(event, "answers the command to reboot") {
				answers = append(answers, event)
				continue
			}
			switch step := strings.TrimRight(drillStep.FindString(event), ",:"); step {
			case "":
				t.lines = append(t.lines, event)
			case lastStep:
			default:
				t.lines, lastStep = append(t.lines, step), step
			}
		}
		for _, action := range r.Done {
			t.lines = append(t.lines, Describe(action))
		}
		t.lines = append(t.lines, answers...)
		for len(t.times) < len(t.lines) {
			t.times = append(t.times, s.Clock())
		}
	}
	return t
}

// sortArrivals sorts each series of successors that start or serve together. A real manager releases their pods in any order.
func sortArrivals(events []string) []string {
	events = slices.Clone(events)
	for first := 0; first < len(events); first++ {
		end := first
		for end < len(events) && strings.HasSuffix(events[end], " on another node") {
			end++
		}
		slices.Sort(events[first:end])
		first = end
	}
	return events
}

// drillStep matches the step of a drill without its message, in which the simulation has other names than a cluster.
var drillStep = regexp.MustCompile(`^drill \w+[,:]`)

// Diff describes the first difference of two traces, apart from their times. It is empty if there is none.
func (t *Trace) Diff(other *Trace) string {
	if slices.Equal(t.lines, other.lines) {
		return ""
	}
	same := 0
	for same < min(len(t.lines), len(other.lines)) && t.lines[same] == other.lines[same] {
		same++
	}
	inStep := 0
	for inStep < same && t.times[inStep] == other.times[inStep] {
		inStep++
	}
	diff := "- " + t.around(same) + "\n+ " + other.around(same)
	if inStep < same {
		diff += "\nThe times differ before that:\n- " + t.around(inStep) + "\n+ " + other.around(inStep)
	}
	return diff
}

func (t *Trace) around(line int) string {
	var words []string
	for i := max(0, line-1); i < min(line+3, len(t.lines)); i++ {
		words = append(words, t.times[i]+" "+t.lines[i])
	}
	return strings.Join(words, " | ")
}
