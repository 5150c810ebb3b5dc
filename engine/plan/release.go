// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// planLost releases pods, with one irreversible step per round, and only on proof that was read in this snapshot.
func (p *planner) planLost() {
	p.out.Next = nextRelease
	if !p.found.Proof.Fresh {
		p.planAfterRelease()
		return
	}
	because := "proof by " + p.found.Proof.Methods()
	writers, j := p.toMove(), p.seen.Journal
	// An app that did not accept the word of a human or a watchdog is released by a later proof.
	stronger := j.DevicelessProof != "" && j.DevicelessProof != p.found.Proof.Methods() && len(writers) > 0 || j.Detached && !p.provenByDetach()
	if !j.ProofRecorded || stronger {
		p.add(Action{Kind: RecordProof, Target: p.found.Proof.Methods(), Because: p.because()})
	}
	turn := p.nextReleases(writers)
	if (p.seen.Node.OutOfService || !p.provenByDetach() && !p.needsOutOfService()) && j.ProofRecorded { // the proof is journalled first
		p.detach(turn, because)
	}
	if len(writers) == 0 && !p.lacksOutOfService() {
		p.planAfterRelease()
		return
	}
	p.advance(evidence.StepReleasing, because)
	p.release(writers, turn, because)
}

// release takes the next step for the writers of a host that is proven lost.
func (p *planner) release(writers []evidence.Writer, turn releaseTurn, because string) {
	free := slices.DeleteFunc(slices.Clone(writers), func(w evidence.Writer) bool {
		return p.releaseRefused(w, byOwnSettings) || p.releaseRefused(w, beforeRelease)
	})
	if len(free) > 0 || len(writers) == 0 {
		p.finishRestorePoints(evidence.Writer{})
	}
	// The taint does not wait for a snapshot that cannot be created, because it may be what moves the webhook that refuses.
	uncreated := slices.ContainsFunc(p.seen.RestorePoints, func(r evidence.RestorePoint) bool {
		return r.State == evidence.RestorePointAsked && !r.Exists
	})
	if (len(free) > 0 || len(writers) == 0 || uncreated) && p.needsOutOfService() {
		p.out.Next = nextRelease
		p.add(Action{Kind: TaintOutOfService, Because: because})
		return
	}
	if p.givesUpOn(writers) {
		p.out.Next = nextHeld
		p.switchOn()
	} else if len(free) > 0 {
		p.out.Next = nextFencing
	}
	if p.out.LastAction().Kind == SwitchOn || len(turn.now) == 0 && len(turn.later) > 0 && p.refused("Release", beforeMoreReleases) {
		return
	}
	for _, w := range turn.now {
		if slices.ContainsFunc(free, func(other evidence.Writer) bool { return other.UID == w.UID }) {
			p.out.Next = nextRelease
			p.add(Action{Kind: DeletePod, Target: w.UID, Because: because})
		}
	}
}

// A host stays off for this long for pods that cannot be deleted, because a deletion needs a reading of Off. The shorter time
// holds if a pod that was released waits for the host.
const undeletableWithin, undeletableIfAwaited = time.Minute, 20 * time.Second

// givesUpOn reports whether the host gets its power back although these writers are still there.
func (p *planner) givesUpOn(writers []evidence.Writer) bool {
	j, limit := p.seen.Journal, undeletableWithin
	if j.Pods-len(j.UnreleasedPods) > len(p.seen.Successors) {
		limit = undeletableIfAwaited
	}
	return p.powerOwed() && j.StepFor >= limit && !slices.ContainsFunc(writers, func(w evidence.Writer) bool { return !p.seen.Undeletable(w) })
}

// detach ends the attachments to the lost host of the apps that may be released now, in the order of their pods. On a slow API
// server their pods go first, because Kubernetes would have the time to attach their volumes to that host again.
func (p *planner) detach(turn releaseTurn, because string) {
	waits := map[string]bool{}
	for _, w := range p.seen.Unreleased() {
		waits[w.App] = waits[w.App] || p.mustWait(w) || p.seen.WriteLag > 0 && w.UID != "" && !p.seen.Undeletable(w)
	}
	place := func(a evidence.Attachment, among []evidence.Writer) int {
		return slices.IndexFunc(among, func(w evidence.Writer) bool { return w.Uses(a) })
	}
	due := slices.DeleteFunc(slices.Clone(p.seen.Attachments), func(a evidence.Attachment) bool {
		return a.Ending || waits[a.App] || place(a, turn.later) >= 0
	})
	slices.SortStableFunc(due, func(a, b evidence.Attachment) int { return place(a, turn.now) - place(b, turn.now) })
	for _, a := range due {
		p.add(Action{Kind: Detach, Target: a.Name, Because: because})
	}
}

// toDetach returns the attachments that have to end before the applications that move can recover.
func (p *planner) toDetach() []evidence.Attachment { return p.attachmentsExcept(p.policy.Stays) }

// attachmentsExcept leaves out the volumes that are not being detached, of the apps that pass the test and still have a pod
// on the host.
func (p *planner) attachmentsExcept(test func(app string) bool) []evidence.Attachment {
	return slices.DeleteFunc(slices.Clone(p.seen.Attachments), func(a evidence.Attachment) bool {
		return (!a.Ending || a.OwnFinalizer) && test(a.App) && slices.ContainsFunc(p.seen.Writers, func(w evidence.Writer) bool {
			return w.App == a.App && (!w.Removed || !p.seen.SameBoot())
		})
	})
}

// someStay refuses the release of every writer that stays while others have moved, and reports whether there is one.
func (p *planner) someStay() (some bool) {
	for _, w := range p.seen.UnreleasedOf(p.policy.Stays) {
		some = p.releaseRefused(w, byOwnSettings) || some
	}
	return some
}

// lacksOutOfService reports whether a host that is off, and has nothing to release, has not got the out-of-service taint
// in this incident. Pods that nobody guards need it to leave the host.
func (p *planner) lacksOutOfService() bool {
	step := p.seen.Journal.Step
	return p.needsOutOfService() && step != evidence.StepRecovering && step != evidence.StepResolved && !p.othersMayWrite() && p.policy.Any(verdict.Settings.Enforced)
}

// planAfterRelease follows the recovery, and gives the host its power back.
func (p *planner) planAfterRelease() {
	if p.followRecovery(); !p.closesIncident() {
		p.switchOn()
	}
}

// needsOutOfService reports whether the out-of-service taint is to be set before a pod is released. After a proof by
// detaching it may be set only if Kubernetes can take every other volume from the host in the same way. If it cannot be set,
// the pods are released without it, and their volumes follow more slowly.
func (p *planner) needsOutOfService() bool {
	return !p.seen.Node.OutOfService && (!p.provenByDetach() || p.seen.DetachCoversHost()) &&
		!slices.ContainsFunc(p.seen.Unreleased(), p.exposedByOutOfService) &&
		p.isDue(Action{Kind: TaintOutOfService})
}

// exposedByOutOfService reports whether that taint would have Kubernetes remove a pod before its own app may release it. The
// admission policies prevent that only for a pod with a label of Holdfast.
func (p *planner) exposedByOutOfService(w evidence.Writer) bool {
	return w.UID != "" && !w.Labelled && p.mustWait(w)
}

// mustWait reports whether a writer's own app does not let it go now.
func (p *planner) mustWait(w evidence.Writer) bool {
	own := p.policy.Of(w.App)
	return !own.Moves() || !p.found.Proof.Satisfies(own) || p.found.Proof.DeletionLeft(&p.seen, w) > 0 ||
		slices.ContainsFunc(p.restorePointsOf(w), evidence.RestorePoint.Awaited)
}

// othersMayWrite reports whether the proof covers only the guarded volumes, and pods that nobody guards could write to theirs
// after Kubernetes has given them to others.
func (p *planner) othersMayWrite() bool {
	switch {
	case p.provenByDetach():
		return !p.seen.DetachCoversHost()
	case p.seen.Journal.ProofRecorded:
		return p.seen.Journal.OnlyVolumesCut
	default:
		return p.found.Proof.OnlyVolumes
	}
}

// endOutOfService removes Holdfast's out-of-service taint from a host that may run: Kubernetes would take the volumes
// from its unguarded pods. On a host that is off the taint stays until the incident is closed, as Kubernetes documents.
func (p *planner) endOutOfService() {
	switch {
	case !p.seen.Node.OwnOutOfService() || !p.seen.Journal.Open():
	case p.found.ProofRefuted:
		p.add(Action{Kind: RemoveOutOfServiceTaint, Because: p.because()})
	case p.othersMayWrite() && p.seen.Listed && len(p.policy.ToRelease(p.seen)) == 0 && len(p.toDetach()) == 0:
		p.add(Action{Kind: RemoveOutOfServiceTaint, Because: "no guarded volume is attached any more, and the node may still run"})
	}
}

// describeAttached says which volumes are still attached to the lost boot, with a driver's error if there is one.
func describeAttached(attached []evidence.Attachment) string {
	for _, a := range attached {
		if a.DetachError != "" {
			return fmt.Sprintf("driver %s cannot detach volume %s (VolumeAttachment %s): %s", a.Driver, a.Volume, a.Name, a.DetachError)
		}
	}
	return fmt.Sprintf("%d volumes are still attached", len(attached))
}

// followRecovery waits until the volumes are detached, and then for the successors.
func (p *planner) followRecovery() {
	if slices.ContainsFunc(p.toMove(), p.seen.Undeletable) {
		p.block(BlockWriteRefused, "the pods that could not be deleted stay until their node has booted. If it does not, repair it and boot it")
		p.tellUndeletable()
		p.out.Next = nextHeld
		return
	}
	if p.refused("Recover", beforeRecovering) {
		p.out.Next = nextFencing
		return
	}
	switch step := p.seen.Journal.Step; {
	case step == evidence.StepRecovering:
		p.out.Next = nextSuspect
		if !p.someStay() && !p.refused("Resolve", beforeResolved) {
			p.advance(evidence.StepResolved, "every application serves elsewhere")
		}
	case step == evidence.StepResolved && (p.seen.Node.Missing || p.deviceReadsGone()) && p.refused("Retire", beforeRetired):
	case step == evidence.StepResolved && p.seen.Node.Read && p.seen.Node.Missing:
		p.advance(evidence.StepRetired, "the Node was removed for good")
	case step == evidence.StepResolved && p.deviceReadsGone() && !p.unsettled():
		p.advance(evidence.StepRetired, "the machine does not exist any more")
	case step == evidence.StepResolved:
		p.out.Next = nextReturn
		if p.provenByDetach() && p.seen.SameBoot() && p.kubeletHealthy() {
			p.block(BlockSameBoot, "the node runs on in the boot from which its volumes were detached, and gets no pods: reboot it")
		}
	default:
		p.advance(evidence.StepRecovering, "every writer that is to move is released and detached")
	}
}

// deviceReadsGone reports whether a trusted device says that the machine does not exist any more.
func (p *planner) deviceReadsGone() bool {
	return slices.ContainsFunc(p.seen.Power, func(device evidence.Power) bool {
		return device.State == evidence.PowerGone && slices.Contains(p.found.ReadsOff, device.Method)
	})
}

// recovered reports whether every app of the incident has a successor that serves.
func (p *planner) recovered() bool {
	for _, app := range p.seen.Journal.ExpectedPods {
		serves := func(s evidence.Successor) bool { return s.App == app && s.Serving == evidence.ServingYes }
		if !slices.ContainsFunc(p.seen.Successors, serves) {
			return false
		}
	}
	return true
}

// tellUndeletable keeps saying why writers are still there while no release is tried: between two readings of a slow device,
// and while the host boots.
func (p *planner) tellUndeletable() {
	for _, w := range p.toMove() {
		if w.Removed {
			p.blockedByFinalizer()
		}
		p.wants(Action{Kind: DeletePod, Target: w.UID}.Key())
	}
}

// toMove returns the unreleased writers whose apps want them to move, also those that could not be deleted so far.
func (p *planner) toMove() []evidence.Writer {
	return p.seen.UnreleasedOf(func(app string) bool { return !p.policy.Stays(app) })
}
