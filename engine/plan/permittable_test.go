// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/holdfast-dev/holdfast/engine/permit"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

func TestEveryKindHasAPermitOrAReason(t *testing.T) {
	for _, kind := range plan.AllKinds() {
		if row := (plan.Action{Kind: kind}).PermitRow(); (row.Permit == nil) == (row.Exempt == plan.NotExempt) {
			t.Errorf("kind %d (%s) needs a row in permittable.go, with a permit or the reason why it needs none", kind, kind)
		}
	}
	next := plan.Action{Kind: slices.Max(plan.AllKinds()) + 1}
	if err := new(plan.Decision).AskPermit(next); !errors.Is(err, permit.ErrUnknownAction) {
		t.Errorf("a kind without a row gets the answer %v", err)
	}
}
