// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/model/reconcilers"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
	"github.com/holdfast-dev/holdfast/test/model/story"
	"github.com/holdfast-dev/holdfast/test/model/world"
	"github.com/holdfast-dev/holdfast/test/seed"
)

// TestEveryRemedyEndsItsHarm plays the remedies that docs/reference/exceptions.md names. Without its remedy, a story must reach
// the exception. With it, the harm must end, and sooner.
func TestEveryRemedyEndsItsHarm(t *testing.T) {
	t.Parallel()
	files, err := story.ReadAll("../scenario")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range slices.Concat(exceptions, endpointExceptions) {
		t.Run(e.name, func(t *testing.T) {
			if len(e.cures) == 0 {
				t.Error("name the story that plays each remedy, or say why the model cannot")
			}
			for _, c := range e.cures {
				if c.unplayed != "" || seed.LeftOutIfShort(c.story) {
					continue
				}
				if flaw := flawOfCure(t, e, sequenceOf(t, files, c.story), c.by); flaw != "" {
					t.Errorf("%q in %q: %s", c.by, c.story, flaw)
				}
			}
		})
	}
}

// sequenceOf returns the sentences of the story that a cure names.
func sequenceOf(t *testing.T, files map[string]string, name string) sequence {
	t.Helper()
	file, beginning, _ := strings.Cut(name, ": ")
	texts := slices.DeleteFunc(story.Split(files["../scenario/"+file+".txt"]), func(text string) bool { return !strings.HasPrefix(text, "# "+beginning) })
	if len(texts) != 1 {
		t.Fatalf("%d stories are called %q", len(texts), name)
	}
	var told *story.Story
	if _, err := reconcilers.Tell(t, texts[0], func(s *story.Story) { told = s }); err != nil {
		t.Fatal(err)
	}
	return sequence{boot: told.FirstBoot, sentences: told.Executed}
}

func (s sequence) without(remedy string) sequence {
	s.sentences = slices.DeleteFunc(slices.Clone(s.sentences), func(x world.TimedSentence) bool { return strings.TrimSpace(x.Sentence) == remedy })
	return s
}

// uncuredSequences returns the first story of each exception without its remedy, so that no exception waits for a rare draw.
func uncuredSequences(t *testing.T) (all []sequence) {
	t.Helper()
	files, err := story.ReadAll("../scenario")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range slices.Concat(exceptions, endpointExceptions) {
		if i := slices.IndexFunc(e.cures, func(c cure) bool { return c.by != "" }); i >= 0 && !seed.LeftOutIfShort(e.name) {
			s := sequenceOf(t, files, e.cures[i].story).without(e.cures[i].by)
			s.name = e.name + " without its remedy"
			all = append(all, s)
		}
	}
	return all
}

func flawOfCure(t *testing.T, e exception, s sequence, by string) string {
	end := s.sentences[len(s.sentences)-1].At + endsAfter
	var with, without harmed
	reconcilers.Play(t, func(start scenario.Start) {
		with = measureHarm(start, s, e, end)
		without = measureHarm(start, s.without(by), e, end)
	})
	if len(without.excused) == 0 {
		return "the story does not reach the exception"
	}
	for what := range without.excused {
		switch {
		case with.suffers(what):
			return "the harm does not end"
		case by != "" && with.lasted[what] >= without.lasted[what]:
			return "the harm ends no sooner than without the remedy"
		}
	}
	return ""
}

// harmed is a run at its end. lasted says for how long it has had each harm, and excused has those that the exception in question
// has covered beyond the law's allowance.
type harmed struct {
	*run
	lasted  map[harm]time.Duration
	excused map[harm]bool
}

func measureHarm(start scenario.Start, s sequence, e exception, end time.Duration) harmed {
	c := newComparison(s, start)
	h := harmed{c.with, map[harm]time.Duration{}, map[harm]bool{}}
	ofEndpoints := slices.ContainsFunc(endpointExceptions, func(x exception) bool { return x.name == e.name })
	for last := world.WarmUp; h.Now < end; c.advance() {
		if c.executeDue(); h.Now < world.WarmUp {
			continue
		}
		c.look()
		c.checkClauses()
		for what, since := range c.worseSince {
			h.lasted[what] += h.Now - last
			inItsTable := ofEndpoints == (what.kind == deadEndpoint)
			if inItsTable && h.Now-since > h.allows(what) && e.applies(c.with, c.alone, what) {
				h.excused[what] = true
			}
		}
		last = h.Now
	}
	return h
}
