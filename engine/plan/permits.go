// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/permit"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// This file puts a decision before the permit, and tells people what to do if the permit refuses it.

// Case returns what the permit gets of a decision: the evidence and the settings, and nothing of the verdict or the plan.
func (d *Decision) Case() permit.Case {
	p := d.Policy
	settings := permit.Settings{
		Apps:  make(map[string]permit.App, len(p.Apps)),
		Least: allowedBy(p.Settings),
		Fence: permit.Fence{
			IfSilent:        p.Moves(),
			ConfirmAfter:    p.ConfirmAfter,
			IfNotServing:    p.OnNotServing == verdict.Act || p.OnIsolation == verdict.Act,
			IfStuck:         p.FenceIfStuck,
			WithoutApproval: !p.ManualApproval,
			BudgetLeft:      d.Budget.Used < d.Budget.Max,
		},
		TrustedProviders: p.TrustedProviders,
		MinNodeAge:       p.MinNodeAge,
		LeaseDuration:    p.StaleAfter,
	}
	least := &settings.Least
	for name, own := range p.Apps {
		app := allowedBy(own)
		settings.Apps[name] = app
		least.Moves = least.Moves || app.Moves
		least.MovesIfGone = least.MovesIfGone || app.MovesIfGone
		least.MinimumProof = min(least.MinimumProof, app.MinimumProof)
		least.ConfirmAfter = min(least.ConfirmAfter, app.ConfirmAfter)
	}
	return permit.Case{Snapshot: d.Seen.Whole(), Settings: settings}
}

func allowedBy(s verdict.Settings) permit.App {
	return permit.App{
		Moves:        s.Moves(),
		MovesIfGone:  !s.Paused && s.OnLoss == verdict.Act,
		MinimumProof: max(s.MinimumProof, evidence.StrengthDetached),
		ConfirmAfter: s.ConfirmAfter,
	}
}

// helpWithPermit blocks an incident whose plan the permit has refused for a while. It is zero if there is no such refusal.
func helpWithPermit(failing []Failure) block {
	i := slices.IndexFunc(failing, func(f Failure) bool { return f.Refusal != "" && f.For >= evidence.FailingAfter })
	if i < 0 {
		return block{}
	}
	f, way := failing[i], releaseByHand
	for kind, row := range permitTable {
		if isOneOf(f.WriteKey, kind) && row.byHand != "" {
			way = row.byHand
		}
	}
	situation := fmt.Sprintf("the permit refuses the step %s for %s, because %s", f.Action, f.Object, string(f.Refusal))
	return blocked(BlockPermitRefused, situation,
		do(DoCheck, "First check whether the node serves, and leave it alone if it does. This is a defect of Holdfast, so please report it."),
		do(DoByHand, "If the plan is right and you cannot wait, have an administrator "+way+". The commands are in docs/runbooks/blocked.md#permitrefused."))
}
