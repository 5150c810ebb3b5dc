// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// planLost releases pods, with one irreversible step per round, and only on proof that was read in this snapshot.
func (p *planner) planLost() {
	p.out.Next = nextRelease
	if !p.found.Proof.Fresh {
		p.planAfterRelease()
		return
	}
	writers, j := p.toMove(), p.seen.Journal
	// An app that did not accept the word of a human or a watchdog is released by a later proof.
	replacesStatement := j.Proof.IsStatement() && j.DevicelessProof() != p.found.Proof.Methods() && len(writers) > 0
	replacesDetach := j.Detached() && !p.ProvenHostMayRun()
	if !j.ProofRecorded || replacesStatement || replacesDetach {
		p.add(Action{Kind: RecordProof, Target: p.found.Proof.Methods()})
	}
	deletable := p.deletable(writers)
	p.wantsEach(DeletePod, deletable)
	turn := p.nextReleases(deletable)
	if !p.ProvenHostMayRun() || len(writers) == 0 {
		p.noteOutOfService()
	}
	mayDetach := p.seen.Node.OutOfService || !p.needsOutOfService()
	if mayDetach && j.ProofRecorded { // the proof is journalled first
		p.detach(turn)
	}
	if len(writers) == 0 && !p.lacksOutOfService() {
		p.planAfterRelease()
		return
	}
	p.advance(evidence.StepReleasing, ByProof)
	p.release(writers, turn)
}

// release takes the next step for the writers of a host that is proven lost.
func (p *planner) release(writers []evidence.Writer, turn releaseTurn) {
	var free []evidence.Writer
	for _, w := range writers {
		if no := p.ofWriter(w).objectionToRelease(); no != nil {
			p.refuseRelease(w, no)
		} else {
			free = append(free, w)
		}
	}
	goesOn := len(free) > 0 || len(writers) == 0
	if goesOn {
		p.finishRestorePoints(evidence.Writer{})
	}
	// The taint does not wait for a snapshot that cannot be created, because it may be what moves the webhook that refuses.
	taintsNow := goesOn || restorePoints(p.seen.RestorePoints).anyUncreated()
	if taintsNow || slices.ContainsFunc(writers, func(w evidence.Writer) bool { return p.ofWriter(w).awaitsOutOfService() }) {
		p.noteOutOfService()
	}
	if taintsNow && p.needsOutOfService() {
		p.out.Next = nextRelease
		p.add(Action{Kind: TaintOutOfService, Why: ByProof})
		return
	}
	if p.givesUpOn(writers) {
		p.out.Next = nextHeld
		p.switchOn()
	} else if len(free) > 0 {
		p.out.Next = nextFencing
	}
	if p.out.LastAction().Kind == SwitchOn {
		return
	}
	if turn.heldUpBy != nil {
		p.refuse(IntentRelease, turn.heldUpBy)
		return
	}
	for _, w := range turn.now {
		if slices.ContainsFunc(free, func(other evidence.Writer) bool { return other.UID == w.UID }) {
			p.out.Next = nextRelease
			p.add(Action{Kind: DeletePod, Target: w.UID, Why: ByProof})
		}
	}
}

// refuseRelease records an objection to the release of a writer, and asks for the snapshots that it waits for.
func (p *planner) refuseRelease(w evidence.Writer, no *objection) {
	p.refuseAs(Refusal{What: IntentRelease, Target: strings.TrimPrefix(w.Namespace+"/"+w.Name, "/"), Writer: &w}, no)
	if no.by == CheckRestorePoint {
		p.takeRestorePoints(w)
	}
}

// objectionToRelease asks all checks of a release.
func (f writerFacts) objectionToRelease() *objection {
	return cmp.Or(f.objectionOfApp(), byFinalizer.ask(f), byRestorePoint.ask(f))
}

// objectionOfApp says why the writer's own app does not let it go on this proof.
func (f writerFacts) objectionOfApp() *objection {
	return cmp.Or(byOwnSettings.ask(f), byFiles.ask(f), byProof.ask(f))
}

// mustWait reports whether the writer's own app does not let it go now. A finalizer is no wish of the app.
func (f writerFacts) mustWait() bool {
	return f.objectionOfApp() != nil || byRestorePoint.ask(f) != nil
}

// keptByFinalizer reports whether a pod was deleted, and its object is still there.
func keptByFinalizer(w evidence.Writer) bool { return w.Removed && w.UID != "" }

// A host stays off for this long for pods that cannot be deleted, because a deletion needs a reading of Off. The shorter time
// holds if a pod that was released waits for the host.
const undeletableWithin, undeletableIfAwaited = time.Minute, 20 * time.Second

// givesUpOn reports whether the host gets its power back although these writers are still there.
func (f *Facts) givesUpOn(writers []evidence.Writer) bool {
	j, limit := f.seen.Journal, undeletableWithin
	if j.Pods-len(j.UnreleasedPods) > len(f.seen.Successors) {
		limit = undeletableIfAwaited
	}
	return PowerOwed(f.seen.Journal) && j.StepFor >= limit && !slices.ContainsFunc(writers, func(w evidence.Writer) bool { return !f.seen.Undeletable(w) })
}

// detach ends the attachments to the lost host of the apps that may be released now, in the order of their pods. On a slow API
// server their pods go first, because Kubernetes would have the time to attach their volumes to that host again.
func (p *planner) detach(turn releaseTurn) {
	waits := map[string]bool{}
	for _, w := range p.seen.Unreleased() {
		podGoesFirst := p.seen.WriteLag > 0 && w.UID != "" && !p.seen.Undeletable(w)
		waits[w.App] = waits[w.App] || p.ofWriter(w).mustWait() || podGoesFirst
	}
	place := func(a evidence.Attachment, among []evidence.Writer) int {
		return slices.IndexFunc(among, func(w evidence.Writer) bool { return w.Uses(a) })
	}
	due := slices.DeleteFunc(slices.Clone(p.seen.Attachments), func(a evidence.Attachment) bool {
		uncut := p.ProvenHostMayRun() && !p.seen.Node.OutOfService && !p.seen.BanCovers(a.Volume) && !p.seen.NeedsNoCut(a)
		return a.Ending || waits[a.App] || uncut || place(a, turn.later) >= 0
	})
	slices.SortStableFunc(due, func(a, b evidence.Attachment) int { return place(a, turn.now) - place(b, turn.now) })
	for _, a := range due {
		p.add(Action{Kind: Detach, Target: a.Name, Why: ByProof})
	}
}

// ToDetach returns the attachments that have to end before the applications that move can recover.
func (f *Facts) ToDetach() []evidence.Attachment {
	return slices.DeleteFunc(attachmentsExcept(&f.seen, f.policy.Stays), func(a evidence.Attachment) bool {
		return slices.ContainsFunc(f.seen.Writers, func(w evidence.Writer) bool { return f.staysBound(w) && w.Uses(a) })
	})
}

// attachmentsExcept leaves out the volumes that are not being detached, of the apps that pass the test and still have a
// writer on the host.
func attachmentsExcept(seen *evidence.Snapshot, test func(app string) bool) []evidence.Attachment {
	return slices.DeleteFunc(slices.Clone(seen.Attachments), func(a evidence.Attachment) bool {
		stays := !a.Ending || a.OwnFinalizer
		ofApp := func(w evidence.Writer) bool {
			released := w.Removed && seen.SameBoot()
			return w.App == a.App && !released
		}
		return stays && test(a.App) && (seen.MountIsWriter(a) || slices.ContainsFunc(seen.Writers, ofApp))
	})
}

// planAfterRelease follows the recovery, and gives the host its power back.
func (p *planner) planAfterRelease() {
	p.followRecovery()
	if !p.out.ClosesIncident() {
		p.switchOn()
	}
}

// followRecovery waits until the volumes are detached, and then for the successors.
func (p *planner) followRecovery() {
	if slices.ContainsFunc(p.toMove(), p.seen.Undeletable) {
		p.meet(Obstacle{Kind: UndeletablePods})
		p.tellUndeletable()
		p.out.Next = nextHeld
		return
	}
	if no := beforeRecovering.ask(p.Facts); no != nil {
		p.refuse(IntentRecover, no)
		return
	}
	switch p.seen.Journal.Step {
	case evidence.StepRecovering:
		if p.awaitSuccessors(); p.seen.Vacated() && !p.seen.Recovered() {
			p.retireIfGone()
		}
	case evidence.StepResolved:
		p.awaitHost()
	default:
		p.advance(evidence.StepRecovering, AllReleased)
	}
}

// awaitSuccessors resolves the incident when every application serves elsewhere. A writer that stays while others have moved
// keeps it from that.
func (p *planner) awaitSuccessors() {
	p.out.Next = nextSuspect
	someStay := false
	for _, w := range slices.Concat(p.seen.UnreleasedOf(p.policy.Stays), p.Bound()) {
		if no := cmp.Or(byOwnSettings.ask(p.ofWriter(w)), byFiles.ask(p.ofWriter(w))); no != nil {
			p.refuseRelease(w, no)
			someStay = true
		}
	}
	if someStay {
		return
	}
	if no := beforeResolved.ask(p.Facts); no != nil {
		p.refuse(IntentResolve, no)
		return
	}
	p.advance(evidence.StepResolved, AllServe)
}

// awaitHost waits for the host of a resolved incident.
func (p *planner) awaitHost() {
	if p.retireIfGone() {
		return
	}
	p.out.Next = nextReturn
	if p.ProvenHostMayRun() && p.seen.SameBoot() && p.KubeletHealthy() {
		p.meet(Obstacle{Kind: CutOffBootRuns})
	}
}

// retireIfGone ends the incident of a host that will not return, or says what keeps it from that. It reports whether it did either.
func (p *planner) retireIfGone() bool {
	willNotReturn := p.seen.Node.Missing || p.deviceReadsGone()
	switch no := beforeRetired.ask(p.Facts); {
	case willNotReturn && no != nil:
		p.refuseEnd(IntentRetire, no)
	case p.seen.Node.Read && p.seen.Node.Missing:
		p.advance(evidence.StepRetired, NodeRemoved)
	case p.deviceReadsGone() && !p.Attempts.unsettled():
		p.advance(evidence.StepRetired, MachineGone)
	default:
		return false
	}
	return true
}

// deviceReadsGone reports whether a trusted device says that the machine does not exist any more.
func (f *Facts) deviceReadsGone() bool {
	return f.AnyMethod(func(m MethodFacts) bool { return m.Device.State == evidence.PowerGone && m.readsOff() })
}

// tellUndeletable keeps noting why writers are still there while no release is tried: between two readings of a slow device,
// and while the host boots.
func (p *planner) tellUndeletable() {
	for _, w := range p.toMove() {
		if w.Removed {
			p.meet(Obstacle{Kind: obstacleOfFinalizer(p.Facts)})
		}
		p.wants(Action{Kind: DeletePod, Target: w.UID}.Key())
	}
}

// toMove returns the unreleased writers whose apps want them to move, also those that could not be deleted so far.
func (f *Facts) toMove() []evidence.Writer {
	return slices.DeleteFunc(f.seen.UnreleasedOf(f.wantsToMove), f.staysBound)
}

// Bound returns the pods that stay with their files, although their apps want them to move.
func (f *Facts) Bound() []evidence.Writer {
	return slices.DeleteFunc(f.seen.UnreleasedOf(f.wantsToMove), func(w evidence.Writer) bool { return !f.staysBound(w) })
}

func (f *Facts) wantsToMove(app string) bool { return !f.policy.Stays(app) }
