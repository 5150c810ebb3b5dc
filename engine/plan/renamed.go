// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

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
	}, help: func(f *facts) block { return block{BlockNodeRenamed, remedyForRenaming(f)} }},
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

func remedyForRenaming(f *facts) string {
	twin := f.found.Twin
	words := fmt.Sprintf("the machine seems to have returned as node %s, which has the same system UUID in boot %s. "+
		"If that is this very machine and no clone, leave it on, and confirm that it has rebooted: kubectl guard attest %s --returned-as %[1]s --override --reason TEXT",
		twin.Node, twin.BootID, f.seen.Host.Node)
	if strings.HasPrefix(f.found.MissingForProof, "attestation ") {
		words += "; " + f.found.MissingForProof
	}
	return words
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
	return block{BlockNodeRenamed, remedyForRenaming(f) + ". Otherwise, " + b.words}
}

// DeleteOldNode says how an incident ends whose pods have left a renamed machine.
func DeleteOldNode(twin evidence.Twin) string {
	return "the applications run on other nodes; if this machine is node " + twin.Node + " now, delete its old Node"
}
