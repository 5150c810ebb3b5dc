// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// planHealthy closes an open incident if the conditions for the host's return are met (invariant I8).
func (p *planner) planHealthy() {
	p.out.Next = nextHealthy
	if !p.seen.Journal.Open() {
		if p.policy.Orphaned(p.seen) {
			p.out.Next = nextHeld
			p.add(Action{Kind: OpenIncident, Why: Orphaned})
		}
		return
	}
	p.out.Next = nextHeld
	if !p.seen.SameBoot() {
		if p.newBootFailsToo() {
			p.closeOldBoot()
			return
		}
		p.finishOldBoot()
	}
	if no := beforeReturn.ask(p.Facts); no != nil {
		p.refuseEnd(IntentReturn, no)
		return
	}
	p.closeIncident(ByVerdict)
}

// refuseEnd records an objection to the end of the incident, and removes the obstacle if it is of Holdfast's own making.
func (p *planner) refuseEnd(what Intent, no *objection) {
	p.refuse(what, no)
	switch no.by {
	case CheckNotCleanedUp:
		p.cleanUp()
	case CheckStillBanned:
		p.liftBans()
	}
}

// closeIncident removes holds and taints, and ends the incident.
func (p *planner) closeIncident(why Reason) {
	p.disarmHolds()
	if p.seen.Node.FencedTaint || p.seen.Node.OwnOutOfService() {
		p.add(Action{Kind: Untaint, Why: why})
	}
	p.add(Action{Kind: Close, Why: why})
}

// KubeletHealthy reports whether this observer has seen the kubelet renew its lease in time, with the Node Ready. A
// renewal must have been seen, because a new observer takes every lease for young.
func (f *Facts) KubeletHealthy() bool {
	return f.kubeletReports() && f.seen.Lease.Moved
}

// kubeletReports reports whether the control plane still hears the kubelet: the Node is Ready and the lease not late.
func (f *Facts) kubeletReports() bool {
	n := f.seen.Node
	return n.Read && !n.Missing && n.Ready == evidence.ReadyTrue && f.seen.Lease.Read && !f.LeaseLate()
}

// disarmHolds ends the holds, except those of Paused apps. They outlast the incident, until the app is resumed or
// the Node is gone.
func (p *planner) disarmHolds() {
	for _, w := range p.seen.Writers {
		held := w.Held || w.HeldBy != ""
		outlasts := p.policy.Of(w.App).Paused && !p.seen.Node.Missing
		if held && !outlasts {
			p.add(Action{Kind: DisarmHold, Target: w.UID})
		}
	}
}

// newBootIsShut reports whether the taint has kept a boot that followed the proof from starting pods.
func newBootIsShut(seen *evidence.Snapshot) bool {
	return seen.Journal.ProofRecorded && seen.Node.FencedTaint
}

// newBootFailsToo reports whether the boot that has replaced that of the incident needs a verdict and an incident of its own.
func (f *Facts) newBootFailsToo() bool {
	mayWrite := !newBootIsShut(&f.seen) || f.onlyNewBootMayWrite()
	return mayWrite && !f.Attempts.unsettled() && f.LeaseLate()
}

// closeOldBoot ends the incident of a boot whose successor fails too.
func (p *planner) closeOldBoot() {
	if method, _ := p.Devices.KeepsHostOff(); method != "" {
		p.cleanUp()
		return
	}
	if no := (checks[*Facts]{stillBanned}).ask(p.Facts); no != nil {
		p.refuseEnd(IntentReturn, no)
		return
	}
	p.closeIncident(NextBootFails)
}

// finishOldBoot completes the release for a boot that a newer one has replaced.
func (p *planner) finishOldBoot() {
	old := p.OldWriters()
	switch {
	case !p.seen.Journal.ProofRecorded || p.Attempts.unsettled():
	case len(old) == 0 && !p.KubeletHealthy():
		p.planAfterRelease()
	case len(old) > 0 && newBootIsShut(&p.seen):
		p.out.Next = nextRelease
		p.advance(evidence.StepReleasing, ByVerdict)
		p.wantsEach(DeletePod, old)
		if next, due := nextOf(&p.seen, DeletePod, old); due {
			p.finishRestorePoints(next)
			p.add(Action{Kind: DeletePod, Target: next.UID, Why: OldBootEnded})
		}
	}
}

// onlyNewBootMayWrite reports whether the old boot's pods and volumes have left, and a pod remains that the new boot may have
// started in spite of the taint. Only a proof of the new boot can release that pod.
func (f *Facts) onlyNewBootMayWrite() bool {
	mayRun := func(w evidence.Writer) bool { return !w.Removed && f.seen.NextBootMayRun(w) }
	return slices.ContainsFunc(f.seen.Unreleased(), mayRun) && len(f.OldWriters()) == 0 && len(f.OldAttachments()) == 0
}

// OldAttachments returns those that have to end before the host may return.
func (f *Facts) OldAttachments() []evidence.Attachment {
	return attachmentsExcept(&f.seen, f.goesOnHere)
}

// OldWriters returns the pods that the old boot ran, and that are replaced now: those that its incident holds or lists, unless they go
// on where they are.
func (f *Facts) OldWriters() []evidence.Writer {
	return slices.DeleteFunc(f.seen.Unreleased(), func(w evidence.Writer) bool {
		ofOldBoot := w.Held || slices.Contains(f.seen.Journal.UnreleasedPods, w.UID)
		return w.Removed || !ofOldBoot || f.ofWriter(w).goesOn()
	})
}

// goesOn reports whether a pod of the old boot is left to the new one. That is so if its app is Paused, and if the new boot
// may have started it, because the proof says nothing about that. A pod that cannot be deleted has no
// successor, and must not keep the host from the other pods.
func (f writerFacts) goesOn() bool {
	return f.own().Paused || f.seen.NextBootMayRun(f.writer) || f.seen.Undeletable(f.writer)
}

// goesOnHere reports whether an app is Paused, or has such a pod.
func (f *Facts) goesOnHere(app string) bool {
	return f.policy.Of(app).Paused ||
		slices.ContainsFunc(f.seen.Writers, func(w evidence.Writer) bool { return w.App == app && f.ofWriter(w).goesOn() })
}
