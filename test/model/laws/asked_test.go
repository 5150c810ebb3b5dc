// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
	"github.com/holdfast-dev/holdfast/test/model/story"
)

// TestNotAskedIsNeverGoAhead takes the snapshots of all stories, and leaves out each field in turn, as if nobody had gathered
// it. The plan must then not switch off, detach, taint or release unless it does so with the field. A new field that fails
// here needs an unknown state as its zero value, or an entry in evidence.Asked.
func TestNotAskedIsNeverGoAhead(t *testing.T) {
	t.Parallel()
	for _, finding := range replayStories(t).goesAhead {
		t.Error(finding)
	}
}

// noteGoAheads returns the function that tries this with each round of a story that differs from the one before.
func noteGoAheads(file string, s *story.Story, findings map[string]string) func(scenario.Round) {
	last := ""
	return func(r scenario.Round) {
		now := r.Found.Rule()
		for _, refusal := range r.Plan.Refusals {
			now += string(refusal.By)
		}
		if now == last {
			return
		}
		last = now
		for field, action := range goesAheadWithout(r.Seen, r.Found.Policy) {
			findings[field] = fmt.Sprintf("%s at %s, after %v: without %s, the plan has %s", file, s.Clock(), s.Executed, field, story.Describe(action))
		}
	}
}

// listed are the fields whose unknown state is Snapshot.Listed.
var listed = []string{"Writers", "Attachments", "Journal"}

// goesAheadWithout returns the fields without which the plan for a snapshot takes something away, if it does not with them.
func goesAheadWithout(seen evidence.Snapshot, policy verdict.Policy) map[string]plan.Action {
	takenAway := func(s evidence.Snapshot) []plan.Action {
		actions := plan.Make(verdict.Decide(s, policy), s, plan.Budget{Max: 1}).Actions
		return slices.DeleteFunc(actions, func(a plan.Action) bool { return !a.Kind.TakesAway() })
	}
	found := map[string]plan.Action{}
	if len(takenAway(seen)) > 0 {
		return found
	}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[evidence.Snapshot]()) {
		if field.Anonymous {
			continue // its fields follow one by one
		}
		less := seen
		less.Listed = seen.Listed && !slices.Contains(listed, field.Name)
		reflect.ValueOf(&less).Elem().FieldByName(field.Name).SetZero()
		if asked := reflect.ValueOf(&less.Asked).Elem().FieldByName(field.Name); asked.IsValid() {
			asked.SetZero()
		}
		if actions := takenAway(less); len(actions) > 0 && field.Name != "At" {
			found[field.Name] = actions[0]
		}
	}
	return found
}
