// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"cmp"
)

// This file spares a machine that has booted again under another name, where it may run other pods by now.

// MayBeRenamed is the check of whileRenamed.
const MayBeRenamed CheckName = "MayBeRenamed"

var whileRenamed = checks[*Facts]{
	// A new Node has the system UUID and the address of this one, so a fence would hit a healthy machine.
	//
	// What ends it: A person confirms that the machine has rebooted, or the new Node stops reporting. See
	// docs/runbooks/return.md#the-machine-has-returned-under-another-name.
	{name: MayBeRenamed, when: func(f *Facts) bool {
		return !f.found.LossStated()
	}, obstacle: NodeRenamed},
}

// SparesMachine reports whether no fencing method may be used. A twin at another address is not enough for that, because every
// new clone would then stop a failover.
func (f *Facts) SparesMachine() bool {
	runsAsTwin := f.found.Twin.HasAddress || f.found.ReturnAttested
	return runsAsTwin && f.seen.Journal.Open() && !f.found.ProofRefuted
}

// planRenamed holds the pods until the end of their boot is stated, and then sets the taint that the proof needs.
func (p *planner) planRenamed() {
	if no := cmp.Or(duringMaintenance.ask(p.Facts), whileRenamed.ask(p.Facts)); no != nil {
		p.hold()
		p.refuse(IntentFence, no)
		return
	}
	p.openHold()
	p.fence(LossStated)
}
