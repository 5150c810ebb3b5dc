// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/engine/scenario"
)

// particulars matches what differs between two violations of one kind: times, numbers and the names of pods.
var particulars = regexp.MustCompile(`^at \S+: |shop/\S+|\d+`)

// play compares the two clusters. It takes a panic of the simulation, as at a refusal of the permit, for a violation.
func play(s sequence, choice int) (c *comparison) {
	defer func() {
		if refusal := recover(); refusal != nil {
			c = &comparison{broken: fmt.Sprint("panic: ", refusal)}
		}
	}()
	return compare(s, choice, scenario.Direct)
}

// kindOf returns the clause that a sequence breaks, with the verdict and the step. It is empty if the law holds.
func kindOf(s sequence, choice int) string {
	kind, _, _ := strings.Cut(play(s, choice).broken, ", refusals ")
	return particulars.ReplaceAllString(kind, "")
}

// shrink drops every sentence without which the sequence still fails.
func (s sequence) shrink(fails func(sequence) bool) sequence {
	for before := 0; before != len(s.sentences); {
		before = len(s.sentences)
		for i := len(s.sentences) - 1; i >= 0; i-- {
			shorter := s
			shorter.sentences = slices.Delete(slices.Clone(s.sentences), i, i+1)
			if fails(shorter) {
				s = shorter
			}
		}
	}
	return s
}

// shortest returns the shortest sequence that breaks the law in the same way, and the violation with its story.
func shortest(s sequence, choice int) (short sequence, told string) {
	want := kindOf(s, choice)
	short = s.shrink(func(shorter sequence) bool { return kindOf(shorter, choice) == want })
	return short, fmt.Sprintf("%s: %s\n\n%s", s.name, play(short, choice).broken, short)
}
