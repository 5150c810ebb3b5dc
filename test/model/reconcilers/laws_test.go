// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package reconcilers

import (
	"errors"
	"flag"
	"fmt"
	"testing"
	"testing/synctest"

	"pgregory.net/rapid"

	"github.com/holdfast-dev/holdfast/engine/scenario"
	"github.com/holdfast-dev/holdfast/test/model/laws"
	"github.com/holdfast-dev/holdfast/test/model/story"
	"github.com/holdfast-dev/holdfast/test/seed"
)

var sequences = flag.Uint64("sequences", 160, "how many random sequences of the second law are played; the first law gets a quarter as many")

// TestFirstLaw plays random histories through the real reconcilers. They must release no pod that may write, and do what the
// direct manager does.
func TestFirstLaw(t *testing.T) {
	err := errors.Join(flag.Set("rapid.checks", fmt.Sprint(*sequences/4)), seed.SetRapid(seed.Value()))
	if err != nil {
		t.Fatal(err)
	}
	rapid.Check(t, func(t *rapid.T) {
		want, again := laws.FirstLaw(t)
		rapid.SyncTest(t, func(t *rapid.T) {
			if got, told := again(t, Start(t.Context())); want.Diff(got) != "" {
				t.Fatalf("the actions differ (- direct, + reconcilers):\n%s\n\n%s", want.Diff(got), told)
			}
		})
	})
}

// TestSecondLaw does the same for the second law.
func TestSecondLaw(t *testing.T) { playBoth(t, *sequences, laws.SecondLaw) }

// TestOddNeighbourCostsNothing does the same for the third property.
func TestOddNeighbourCostsNothing(t *testing.T) { playBoth(t, *sequences/5, laws.Neighbourly) }

func playBoth(t *testing.T, count uint64, play func(start scenario.Start, seed, number uint64) (string, *story.Trace, string)) {
	t.Helper()
	if testing.Short() { // rapid turns the first law down by itself
		count /= 10
	}
	for number := range count {
		t.Run(fmt.Sprint(number), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				told, want, _ := play(scenario.Direct, seed.Value(), number)
				_, got, broken := play(Start(t.Context()), seed.Value(), number)
				if diff := want.Diff(got); diff != "" {
					t.Errorf("the actions differ (- direct, + reconcilers):\n%s\n\n%s", diff, told)
				} else if broken != "" {
					t.Errorf("%s\n\n%s", broken, told)
				}
			})
		})
	}
}
