// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// This file has the advice for a machine that has booted again under another name.

func helpWithRenaming(f *facts) block {
	twin := f.found.Twin.Node
	return blocked(BlockNodeRenamed, "the machine of "+f.seen.Host.Node+" seems to have returned as node "+twin+", which has the same system UUID"+f.whyNoProof(),
		do(DoCheck, "Leave the machine on, and check at its console whether "+twin+" is the very machine or a clone."),
		doFor(DoAttestReturn, "If it is the very machine, run this command with your reason, and the pods move."+twoWriters, twin),
		do(DoBoot, "If it is a clone, stop it, and boot the first machine."))
}

// withTwin puts that remedy before one that would cost a renamed machine its power.
func withTwin(f *facts, b block) block {
	needsEndOfBoot := []BlockReason{BlockNoMethod, BlockNotObservable, BlockLossNotConfirmed, BlockBlind, BlockUnsettledAttempt, BlockBanMustStay}
	onlyBanIsLeft := b.reason == "" && f.seen.Journal.Step == evidence.StepResolved && f.BansMustStay()
	switch {
	case f.found.Twin.Node == "" || f.found.ProofRefuted:
		return b
	case onlyBanIsLeft:
		b = helpWithLastingBan(f)
	case !slices.Contains(needsEndOfBoot, b.reason):
		return b
	}
	help := helpWithRenaming(f)
	for _, r := range b.remedies {
		if r.Kind != DoBoot {
			r.Text = "Only if it is a clone: " + r.Text
			help.remedies = append(help.remedies, r)
		}
	}
	return help
}
