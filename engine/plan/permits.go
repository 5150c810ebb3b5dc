// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/permit"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// This file puts a decision before the permit.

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
