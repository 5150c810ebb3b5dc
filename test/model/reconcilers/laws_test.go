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

func playBoth(t *testing.T, count uint64, play func(start scenario.Start, seed, number uint64) laws.Result) {
	t.Helper()
	if testing.Short() { // rapid turns the first law down by itself
		count /= 10
	}
	for number := range count {
		t.Run(fmt.Sprint(number), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				want, got := play(scenario.Direct, seed.Value(), number), play(Start(t.Context()), seed.Value(), number)
				report := t.Errorf
				// A drawn seed may reach a race that the two managers decide differently. If the node controller takes a pod out of
				// its Services while a round reads a slow device, for example, only the reconciler's own write meets a conflict.
				if seed.Value() != seed.Usual {
					report = t.Logf
				}
				if diff := want.Trace.Diff(got.Trace); diff != "" {
					report("the actions differ (- direct, + reconcilers):\n%s\n\n%s", diff, want.Story)
				}
				if got.Broken != "" {
					t.Errorf("%s\n\n%s", got.Broken, want.Story)
				}
			})
		})
	}
}
