// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/test/model/reconcilers"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
)

// particulars matches what differs between two violations of one kind: times, numbers and the names of pods.
var particulars = regexp.MustCompile(`^at \S+: |shop/\S+|\d+`)

// play compares the two clusters. It takes a panic of the simulation, as at a refusal of the permit, for a violation.
func play(t *testing.T, s sequence, choice int) (c *comparison) {
	defer func() {
		if refusal := recover(); refusal != nil {
			c = &comparison{broken: fmt.Sprint("panic: ", refusal)}
		}
	}()
	reconcilers.Play(t, func(start scenario.Start) { c = compare(s, choice, start) })
	return c
}

// kindOf returns the clause that a sequence breaks, with the verdict and the step. It is empty if the law holds.
func kindOf(t *testing.T, s sequence, choice int) string {
	kind, _, _ := strings.Cut(play(t, s, choice).broken, ", refusals ")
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
func shortest(t *testing.T, s sequence, choice int) (short sequence, told string) {
	want := kindOf(t, s, choice)
	short = s.shrink(func(shorter sequence) bool { return kindOf(t, shorter, choice) == want })
	return short, fmt.Sprintf("%s: %s\n\n%s", s.name, play(t, short, choice).broken, short)
}
