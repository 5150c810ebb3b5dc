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
// may be mounted. The actions follow OpenIncident, and come before all others.
func (p *planner) followEndedPods() {
	if !p.seen.Listed || !p.seen.Node.Read {
		return
	}
	// Volumes are held until somebody has proven or declared the host to be down.
	down := p.found.Class == verdict.Lost || p.seen.Journal.ProofRecorded || p.seen.Node.OutOfService || p.seen.Node.Missing
	holdsVolumes := p.out.leavesOpen(p.seen.Journal) && !down
	var steps []Action
	for _, a := range p.seen.Attachments {
		switch wanted := holdsVolumes && p.seen.LeftMounted(a); {
		case wanted && !a.Held && !podWasOverridden(&p.seen, a):
			steps = append(steps, Action{Kind: HoldAttachment, Target: a.Name, Because: "its pod has ended, and the volume may still be mounted"})
		case !wanted && a.Held && !a.Ending:
			steps = append(steps, Action{Kind: FreeAttachment, Target: a.Name, Because: "the volume needs no hold any more"})
		}
	}
	for _, w := range p.seen.Writers {
		disarm := Action{Kind: DisarmHold, Target: w.UID, Because: "its kubelet has reported that it has ended"}
		if w.Finished && w.HeldBy != "" && p.kubeletIsThePods() && !p.out.Has(disarm) {
			steps = append(steps, disarm)
		}
	}
	opens := slices.IndexFunc(p.out.Actions, func(a Action) bool { return a.Kind == OpenIncident })
	p.out.Actions = slices.Insert(p.out.Actions, opens+1, steps...)
}

// kubeletIsThePods reports whether the kubelet under the Node's name is that of the machine on which the held pods ran, or that
// machine is known to be down. The kubelet of another machine can call a pod finished that still runs on the first.
func (f *facts) kubeletIsThePods() bool {
	return !f.seen.OtherMachine() || f.seen.Journal.ProofRecorded || f.found.MachineReplaced
}

// podWasOverridden reports whether a volume may have been left by a held pod that has vanished without having finished. Only
// an override allows that, and whoever has given it wants the volume to move.
func podWasOverridden(seen *evidence.Snapshot, a evidence.Attachment) bool {
	vanished := func(uid string) bool {
		return !slices.ContainsFunc(seen.Writers, func(w evidence.Writer) bool { return w.UID == uid })
	}
	return slices.ContainsFunc(seen.Journal.UnreleasedPods, vanished) &&
		!slices.ContainsFunc(seen.Writers, func(w evidence.Writer) bool { return w.Uses(a) })
}

// nothingLeftToGuard reports whether all guarded pods and volumes have left a host in trouble before any fence. Its incident
// then ends, although the host is not back.
func (f *facts) nothingLeftToGuard() bool {
	troubled := !slices.Contains([]verdict.Class{verdict.Healthy, verdict.AppDown, verdict.Lost}, f.found.Class)
	return f.seen.Journal.Open() && troubled && f.seen.Listed && f.seen.SameMachine() && len(f.seen.Unreleased()) == 0 &&
		!f.fenceUnderway() && !f.seen.Node.FencedTaint && !f.seen.Node.OwnOutOfService() && !f.bansMustStay()
}
