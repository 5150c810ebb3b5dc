// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/test/seed"
)

var budgetStart = time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)

func nextAttemptID(attempts []v1alpha1.Attempt) string {
	return journalWith(new(memory.Host), attempts...).IntendOff(OffIntent{}, at(0)).ID
}

// randomAttempts returns a list of attempts as a long incident may leave it.
func randomAttempts(rng *rand.Rand) []v1alpha1.Attempt {
	states := []v1alpha1.AttemptState{v1alpha1.AttemptFailed, v1alpha1.AttemptFailed, v1alpha1.AttemptFailed,
		v1alpha1.AttemptSuperseded, v1alpha1.AttemptSuperseded,
		v1alpha1.AttemptSettled, v1alpha1.AttemptUnclear}
	powers := []evidence.PowerState{evidence.PowerOff, evidence.PowerOff, evidence.PowerOn}
	var out []v1alpha1.Attempt
	for i := range 10 + rng.IntN(60) {
		out = append(out, v1alpha1.Attempt{ID: fmt.Sprintf("off-%d", i+1), Method: []string{"power", "other"}[rng.IntN(2)],
			State:       states[rng.IntN(len(states))],
			PowerBefore: powers[rng.IntN(3)].String(), IntendedAt: metav1.Time{Time: budgetStart.Add(time.Duration(i-30) * time.Minute)}})
	}
	return out
}

// countSpent returns the number of attempts that the budget counts.
func countSpent(attempts []v1alpha1.Attempt) (n int) {
	for _, a := range attempts {
		if a.State != v1alpha1.AttemptFailed && a.PowerBefore != evidence.PowerOff.String() && a.IntendedAt.After(budgetStart) {
			n++
		}
	}
	return n
}

// latestStates returns the states of a method's latest attempts.
func latestStates(attempts []v1alpha1.Attempt, method string, n int) []v1alpha1.AttemptState {
	var out []v1alpha1.AttemptState
	for _, a := range attempts {
		if a.Method == method {
			out = append(out, a.State)
		}
	}
	return out[max(0, len(out)-n):]
}

func count(attempts []v1alpha1.Attempt, method string, state v1alpha1.AttemptState) (n int) {
	for _, a := range attempts {
		if a.Method == method && a.State == state {
			n++
		}
	}
	return n
}

func TestCompactAttemptsKeepsWhatCounts(t *testing.T) {
	for number := range uint64(2000) {
		rng := rand.New(rand.NewPCG(number, seed.Value())) //nolint:gosec // a test
		before := randomAttempts(rng)
		proof := &v1alpha1.Proof{AttemptID: before[rng.IntN(len(before))].ID}
		after := compactAttempts(before, proof, budgetStart)
		if len(before) <= maxAttempts && len(after) != len(before) {
			t.Fatalf("case %d: there is room for all %d attempts, but %d are left", number, len(before), len(after))
		}
		if countSpent(before) != countSpent(after) {
			t.Fatalf("case %d: the budget counted %d attempts before and %d after", number, countSpent(before), countSpent(after))
		}
		if !slices.ContainsFunc(after, func(a v1alpha1.Attempt) bool { return a.ID == proof.AttemptID }) {
			t.Fatalf("case %d: the attempt of the proof was removed", number)
		}
		for _, method := range []string{"power", "other"} {
			if !slices.Equal(latestStates(before, method, keptInRow), latestStates(after, method, keptInRow)) {
				t.Fatalf("case %d: the latest attempts by %s were %v and are now %v", number, method,
					latestStates(before, method, keptInRow), latestStates(after, method, keptInRow))
			}
			for _, s := range []v1alpha1.AttemptState{v1alpha1.AttemptSettled, v1alpha1.AttemptUnclear} {
				if count(before, method, s) != count(after, method, s) {
					t.Fatalf("case %d: %s attempts by %s were removed", number, s, method)
				}
			}
			if b, a := count(before, method, v1alpha1.AttemptSuperseded),
				count(after, method, v1alpha1.AttemptSuperseded); a < min(b, keptIneffective) {
				t.Fatalf("case %d: %d of %d commands without effect are left", number, a, b)
			}
		}
		next := nextAttemptID(after)
		if slices.ContainsFunc(after, func(a v1alpha1.Attempt) bool { return a.ID == next }) || nextAttemptID(before) != next {
			t.Fatalf("case %d: the next attempt would reuse ID %s", number, next)
		}
	}
}

func TestCompactAttemptsBoundsList(t *testing.T) {
	var attempts []v1alpha1.Attempt
	for i := range 10_000 { // a device that reads Off and never confirms the command is commanded again and again
		state := []v1alpha1.AttemptState{v1alpha1.AttemptFailed, v1alpha1.AttemptSuperseded}[i%2]
		attempts = append(attempts, v1alpha1.Attempt{ID: nextAttemptID(attempts), Method: "power",
			State: state, PowerBefore: evidence.PowerOff.String(),
			IntendedAt: metav1.Time{Time: budgetStart.Add(time.Hour)}})
		attempts = compactAttempts(attempts, nil, budgetStart)
	}
	if len(attempts) > maxAttempts || attempts[len(attempts)-1].ID != "off-10000" {
		t.Errorf("%d attempts after 10000, the last is %s", len(attempts), attempts[len(attempts)-1].ID)
	}
}
