// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"flag"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/test/model/reconcilers"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
	"github.com/holdfast-dev/holdfast/test/model/story"
	"github.com/holdfast-dev/holdfast/test/model/world"
	"github.com/holdfast-dev/holdfast/test/seed"
)

var splices = flag.Uint64("splices", 80, "how many splices of the stories are played; a quarter of them with -short")

// TestPermitRefusesNothingInSplices begins one story, and goes on with parts of others. The simulation panics if the permit refuses
// what is planned.
func TestPermitRefusesNothingInSplices(t *testing.T) {
	t.Parallel()
	files, err := story.ReadAll("../scenario")
	if err != nil {
		t.Fatal(err)
	}
	var stories [][]string
	for _, name := range slices.Sorted(maps.Keys(files)) {
		for _, text := range story.Split(files[name]) {
			stories = append(stories, stepsOf(text))
		}
	}
	count := *splices
	if testing.Short() {
		count /= 4
	}
	planned := map[plan.Kind]int{}
	for number := range count {
		synctest.Test(t, func(t *testing.T) {
			playSplice(t, number, stories, func(r scenario.Round) {
				for _, action := range r.Plan.Actions {
					planned[action.Kind]++
				}
			})
		})
	}
	for _, kind := range []plan.Kind{plan.SwitchOff, plan.Taint, plan.DeletePod, plan.MarkNotReady, plan.Close} {
		if planned[kind] == 0 {
			t.Errorf("no splice has planned %s", kind)
		}
	}
}

// pause is a step in which Holdfast acts.
const pause = ""

var (
	noStep = regexp.MustCompile(`(?m)^----\n(.+\n)*|#.*|^host \S+ boot \S+$`)
	passes = regexp.MustCompile(`(?m)^(at \S+|run .*|decide)`)
)

// stepsOf returns the sentences of a story, with a pause wherever time passes.
func stepsOf(text string) (steps []string) {
	for _, part := range passes.Split(noStep.ReplaceAllString(text, ""), -1) {
		for _, sentence := range strings.FieldsFunc(part, func(r rune) bool { return r == ';' || r == '\n' }) {
			steps = append(steps, strings.TrimSpace(sentence))
		}
		steps = append(steps, pause)
	}
	return slices.Compact(steps)
}

func playSplice(t *testing.T, number uint64, stories [][]string, onRound func(scenario.Round)) {
	defer func() {
		if refusal := recover(); refusal != nil {
			t.Errorf("splice %d: %v", number, refusal)
		}
	}()
	random := rand.New(rand.NewPCG(number, seed.Value()))
	steps := slices.Clone(stories[random.IntN(len(stories))])
	setUp := slices.Index(steps, pause)
	for range 1 + random.IntN(2) {
		other := stories[random.IntN(len(stories))]
		steps = slices.Insert(steps, setUp+1+random.IntN(len(steps)-setUp), other[slices.Index(other, pause)+1:]...)
	}
	s := story.New(reconcilers.Start(t.Context()), "node-3", "b1")
	s.OnRound = onRound
	pauses := []time.Duration{time.Second, 6 * time.Second, 17 * time.Second, 40 * time.Second, 2 * time.Minute, 7 * time.Minute}
	for i, step := range steps {
		switch {
		case i == setUp:
			s.Advance(world.WarmUp)
		case step == pause:
			s.Watch(pauses[random.IntN(len(pauses))], func(time.Duration, scenario.Round) bool { return false })
		default:
			_ = s.Execute(step) // it may speak of a pod or a device that only its own story has
		}
	}
}
