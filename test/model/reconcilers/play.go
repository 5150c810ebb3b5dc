// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package reconcilers

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/holdfast-dev/holdfast/test/model/scenario"
	"github.com/holdfast-dev/holdfast/test/model/story"
)

// Play calls a function in a bubble of testing/synctest, whose clock the reconcilers need. A panic goes on outside of the bubble.
func Play(t *testing.T, do func(scenario.Start)) {
	t.Helper()
	var panicked any
	synctest.Test(t, func(t *testing.T) {
		defer func() { panicked = recover() }()
		do(oneAtATime(t.Context()))
	})
	if panicked != nil {
		panic(panicked)
	}
}

// oneAtATime is [Start] for simulations that follow each other. Each ends the manager of the one before.
func oneAtATime(ctx context.Context) scenario.Start {
	var last *process
	return func(s *scenario.Simulation, before scenario.Manager) scenario.Manager {
		if last != nil {
			last.end()
		}
		last = Start(ctx)(s, before).(*process)
		return last
	}
}

// Tell runs scenarios, and returns their text with the actual results. onStory may be nil.
func Tell(t *testing.T, text string, onStory func(*story.Story)) (told string, err error) {
	t.Helper()
	Play(t, func(start scenario.Start) { told, err = story.Teller{Start: start, OnStory: onStory}.Rewrite(text) })
	return told, err
}

// FindChanged returns a scenario that now ends differently, or can no longer run. It replays only those that show the name of what
// was changed, as no other can differ, and the shortest first. part returns what counts of a scenario.
func FindChanged(t *testing.T, files map[string]string, name string, part func(story string) string) string {
	t.Helper()
	var all []string
	for _, text := range files {
		all = append(all, slices.DeleteFunc(story.Split(text), func(one string) bool { return !strings.Contains(one, name) })...)
	}
	slices.SortFunc(all, func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) })
	for _, want := range all {
		if changed(t, strings.TrimRight(want, "\n")+"\n", part) {
			return want
		}
	}
	return ""
}

func changed(t *testing.T, want string, part func(string) string) (yes bool) {
	t.Helper()
	defer func() {
		if recover() != nil {
			yes = true
		}
	}()
	got, err := Tell(t, want, nil)
	return err != nil || part(got) != part(want)
}
