// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"cmp"
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// This file spares a machine that has booted again under another name, where it may run other pods by now.

// MayBeRenamed is the check of whileRenamed.
const MayBeRenamed CheckName = "MayBeRenamed"

var whileRenamed = checks[*facts]{
	// A new Node has the system UUID and the address of this one, so a fence would hit a healthy machine.
	//
	// What ends it: A person confirms that the machine has rebooted, or the new Node stops reporting. See
	// docs/runbooks/return.md#the-machine-has-returned-under-another-name.
	{name: MayBeRenamed, when: func(f *facts) (string, bool) {
		return "node " + f.found.Twin.Node + " has this node's system UUID and address", !f.found.LossStated()
	}, help: helpWithRenaming},
}

// sparesMachine reports whether no fencing method may be used. A twin at another address is not enough for that, because every
// new clone would then stop a failover.
func (f *facts) sparesMachine() bool {
	runsAsTwin := f.found.Twin.HasAddress || f.found.ReturnAttested
	return runsAsTwin && f.seen.Journal.Open() && !f.found.ProofRefuted
}

// planRenamed holds the pods until the end of their boot is stated, and then sets the taint that the proof needs.
func (p *planner) planRenamed() {
	if no := cmp.Or(duringMaintenance.ask(p.facts), whileRenamed.ask(p.facts)); no != nil {
		p.hold()
		p.refuse(IntentFence, no)
		return
	}
	p.openHold()
	p.fence(p.found.LossStatedBy)
}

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
	onlyBanIsLeft := b.reason == "" && f.seen.Journal.Step == evidence.StepResolved && f.bansMustStay()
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
