// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import "github.com/holdfast-dev/holdfast/engine/evidence"

// Kinds is a set of kinds of actions.
type Kinds uint64

func kinds(all ...Kind) (set Kinds) {
	for _, k := range all {
		set |= 1 << k
	}
	return set
}

// needs returns the kinds of earlier actions of this plan without which an action must not run. The first law asks for few:
// what an irreversible action rests on is in the snapshot, and so was done in an earlier round. In particular no fence and no
// release needs a hold. A hold protects its pod until there is a proof, so the pod that lacks one needs the proof all the more.
func needs(seen *evidence.Snapshot, action Action) Kinds {
	bootIsOver := seen.Journal.ProofRecorded || !seen.SameBoot()
	switch step := action.Step(); {
	case action.Kind == KeepServing, action.Kind == StopServing, action.Kind == PinEndpoint, action.Kind == UnpinEndpoint:
		return 0
	case step == evidence.StepReleasing, step == evidence.StepRecovering, action.Kind == TaintOutOfService, action.Kind == DeletePod:
		return kinds(OpenIncident, RecordProof)
	case step == evidence.StepClosed && bootIsOver:
		// This incident stands in the way of the host's other pods. A hold that is left gets one of its own.
		return kinds(Untaint)
	case step == evidence.StepClosed, step == evidence.StepRetired:
		return kinds(OpenIncident, Untaint, DisarmHold)
	default:
		return kinds(OpenIncident)
	}
}

// sideBySide are the actions that change only their own pod or attachment, and not the journal.
var sideBySide = kinds(ArmHold, HoldAttachment, KeepServing, StopServing, PinEndpoint, UnpinEndpoint, Detach, KeepUncutPod, KeepBoundPod)

// Run calls do for the actions in order, except those that need one which was not done. One call gets up to MaxReleases neighbours
// of one kind if they may run side by side, and otherwise one action. do reports whether all of them are done.
func Run(actions []Action, do func([]Action) (done bool)) {
	var undone Kinds
	for len(actions) > 0 {
		first, n := actions[0], 1
		for sideBySide&kinds(first.Kind) != 0 && n < min(len(actions), MaxReleases) && actions[n].Kind == first.Kind {
			n++
		}
		if first.Needs&undone != 0 || !do(actions[:n]) {
			undone |= kinds(first.Kind)
		}
		actions = actions[n:]
	}
}
