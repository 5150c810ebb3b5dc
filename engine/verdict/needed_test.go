// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verdict_test

import (
	"testing"

	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/test/model/reconcilers"
	"github.com/holdfast-dev/holdfast/test/model/story"
)

// TestEveryRuleIsNeeded removes each rule in turn: the result of some scenario must then change.
func TestEveryRuleIsNeeded(t *testing.T) {
	scenarios, err := story.ReadAll("../../test/model/scenario")
	if err != nil {
		t.Fatal(err)
	}
	all := func(story string) string { return story }
	for _, r := range verdict.Rules() {
		t.Run(r.Rule, func(t *testing.T) {
			verdict.WithoutRule(r.Rule, func() {
				if changed := reconcilers.FindChanged(t, scenarios, r.Rule, all); changed != "" {
					t.Logf("needed by:\n%s", changed)
					return
				}
				t.Errorf("no scenario in test/model/scenario changes without rule %s: add one that needs it", r.Rule)
			})
		})
	}
}
