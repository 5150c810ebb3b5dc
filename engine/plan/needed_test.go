// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan_test

import (
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/test/model/reconcilers"
	"github.com/holdfast-dev/holdfast/test/model/story"
)

// TestEveryRefusalIsNeeded removes each refusal in turn. At least one scenario must then take another action; it is not
// enough that the refusal is missing from the output.
func TestEveryRefusalIsNeeded(t *testing.T) {
	stories, err := story.ReadAll("../../test/model/scenario")
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range plan.Refusals() {
		if r.What == plan.IntentReschedule {
			continue // no check: no action reschedules without proof
		}
		if r.By == plan.CheckNotAsked {
			continue // every story asks all sources; TestNotAskedIsNeverGoAhead leaves them out
		}
		t.Run(string(r.What)+" "+string(r.By), func(t *testing.T) {
			plan.WithoutRefusal(r, func() {
				if changed := reconcilers.FindChanged(t, stories, string(r.By), actionsOf); changed != "" {
					t.Logf("needed by:\n%s", changed)
					return
				}
				t.Errorf("no scenario in test/model/scenario acts differently without the refusal of %s by %s: write one that does", r.What, r.By)
			})
		})
	}
}

// actionsOf returns the lines of a scenario that show actions, without refusals and reasons.
func actionsOf(story string) string {
	var out strings.Builder
	for _, line := range strings.Split(story, "\n") {
		if strings.Contains(line, "refused ") || strings.Contains(line, "blocked") || strings.Contains(line, "stalled") || strings.HasPrefix(line, "next ") || strings.Contains(line, " by ") {
			continue
		}
		out.WriteString(line + "\n")
	}
	return out.String()
}
