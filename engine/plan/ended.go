// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// This file has what follows when a pod ends on a host in trouble (docs/concepts/hold.md#how-a-hold-ends).

// followEndedPods ends the hold of each pod whose kubelet has reported its end, and holds its volume instead for as long as that
// may be mounted. If the Node cannot be read, it only adds holds, and only once the kubelet is late.
func (p *planner) followEndedPods() {
	if !p.seen.Listed || !p.seen.Node.Read && !p.LeaseLate() {
		return
	}
	var steps []Action
	var unprotected []evidence.Attachment
	for _, a := range p.seen.Attachments {
		complete := a.Held && (a.Exclusive || a.Shared)
		switch wanted := p.holdsVolume(a); {
		case wanted && !complete:
			steps = append(steps, Action{Kind: HoldAttachment, Target: a.Name})
			unprotected = append(unprotected, a)
		case !wanted && a.Held && p.seen.Node.Read:
			steps = append(steps, Action{Kind: FreeAttachment, Target: a.Name})
		}
	}
	for _, w := range p.seen.Writers {
		if w.HeldBy == "" || p.seen.MayWrite(&w) || !p.kubeletIsThePods() || !p.seen.Node.Read {
			continue
		}
		// Its hold ends only when a later look shows that of its volumes, which the API server may refuse.
		protects := func(a evidence.Attachment) bool { return w.Uses(a) && !a.Shared }
		disarm := Action{Kind: DisarmHold, Target: w.UID, Why: PodEnded}
		if !slices.ContainsFunc(unprotected, protects) && !p.out.Has(disarm) {
			steps = append(steps, disarm)
		}
	}
	p.out.Actions = slices.Insert(p.out.Actions, p.out.placeOfHolds(), steps...)
}

// placeOfHolds returns the first place for the actions of followEndedPods. They need the incident, and a change of an attachment
// would fail the precondition of its deletion.
func (p Plan) placeOfHolds() int {
	for i, action := range slices.Backward(p.Actions) {
		if action.Kind == OpenIncident || action.Kind == Detach {
			return i + 1
		}
	}
	return 0
}

// holdsVolume reports whether an attachment is to be held after this plan. A healthy kubelet gets verdict.StuckAfter to unmount the
// volume. Kubernetes waits longer, but once it has, it detaches by force at the very moment at which the Node is not Ready.
func (p *planner) holdsVolume(a evidence.Attachment) bool {
	inIncident := p.out.leavesOpen(p.seen.Journal)
	bootIsOver := p.out.ClosesIncident() && !p.seen.SameBoot()
	switch {
	case !p.seen.LeftMounted(a), bootIsOver:
		return false
	case a.Shared:
		return inIncident && !a.Ending && !p.declaredDown()
	case p.proofReleases(a):
		return a.Held && len(p.out.Only(RecordProof)) > 0 // the proof is journalled first
	default:
		return inIncident || a.Held || p.seen.Node.Ready != evidence.ReadyTrue || a.MountedFor >= verdict.StuckAfter
	}
}

// declaredDown reports whether somebody has proven or declared the host to be down.
func (f *Facts) declaredDown() bool {
	return f.found.Class == verdict.Lost || f.seen.Journal.ProofRecorded || f.seen.Node.OutOfService || f.seen.Node.Missing
}

// proofReleases reports whether a mounted volume passes the checks that a pod has to pass for its release.
func (f *Facts) proofReleases(a evidence.Attachment) bool {
	return f.found.Proof.Fresh && f.seen.Asked == evidence.AllAsked && !f.ofWriter(a.AsWriter()).mustWait()
}

// kubeletIsThePods reports whether the kubelet under the Node's name is that of the machine on which the held pods ran, or that
// machine is known to be down. The kubelet of another machine can call a pod finished that still runs on the first.
func (f *Facts) kubeletIsThePods() bool {
	return !f.seen.OtherMachine() || f.seen.Journal.ProofRecorded || f.found.MachineReplaced
}

// nothingLeftToGuard reports whether all guarded pods and volumes have left a host in trouble before any fence. Its incident
// then ends, although the host is not back.
func (f *Facts) nothingLeftToGuard() bool {
	troubled := !slices.Contains([]verdict.Class{verdict.Healthy, verdict.AppDown, verdict.Lost}, f.found.Class)
	return f.seen.Journal.Open() && troubled && f.seen.Listed && f.seen.SameMachine() && len(f.seen.Unreleased()) == 0 &&
		!f.FenceUnderway() && !f.mayHaveCutPower() && !f.seen.Node.FencedTaint && !f.seen.Node.OwnOutOfService() && !f.BansMustStay()
}
