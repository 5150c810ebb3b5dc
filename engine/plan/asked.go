// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// TakesAway reports whether the action takes the power, a volume or its place from a pod.
func (k Kind) TakesAway() bool {
	return k == SwitchOff || k == Reboot || k == Taint || k == TaintOutOfService || k == Detach || k == DeletePod
}

// refuseUnlessAsked takes such actions out of the plan, and the proof with them, unless every source was asked. An empty field
// would otherwise read as "nothing speaks against it".
func (p *planner) refuseUnlessAsked() {
	grave := func(a Action) bool { return a.Kind.TakesAway() || a.Kind == RecordProof }
	if p.seen.Asked != evidence.AllAsked && slices.ContainsFunc(p.out.Actions, grave) {
		p.out.Actions = slices.DeleteFunc(p.out.Actions, grave)
		p.addRefusal(Refusal{What: IntentFence, Target: p.seen.Host.Node, By: CheckNotAsked})
	}
}
