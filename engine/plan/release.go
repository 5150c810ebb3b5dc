// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// planLost releases pods, with one irreversible action per round, and only on proof that was read in this snapshot.
func (m *planner) planLost() {
	m.out.Next = nextRelease
	if !m.found.Proof.Fresh {
		m.planAfterRelease()
		return
	}
	because := "proof by " + m.found.Proof.Methods()
	writers, j := m.policy.ToRelease(m.seen), m.seen.Journal
	// An app that did not accept the word of a human or a watchdog is released by a later proof.
	stronger := j.DevicelessProof != "" && j.DevicelessProof != m.found.Proof.Methods() && len(writers) > 0 || j.Detached && !m.provenByDetach()
	if !j.ProofRecorded || stronger {
		m.add(Action{Kind: RecordProof, Target: m.found.Proof.Methods(), Because: m.because()})
	}
	if m.seen.Node.OutOfService && j.ProofRecorded { // the proof is journalled first
		m.detach(because)
	}
	if len(writers) == 0 && !m.lacksOutOfService() {
		m.planAfterRelease()
		return
	}
	m.advance(evidence.StepReleasing, because)
	free := slices.DeleteFunc(slices.Clone(writers), func(w evidence.Writer) bool {
		return m.releaseRefused(w, byOwnSettings) || m.releaseRefused(w, beforeRelease)
	})
	if len(free) == 0 && len(writers) > 0 {
		return
	}
	m.out.Next = nextRelease
	m.finishRestorePoints(evidence.Writer{})
	switch {
	case m.needsOutOfService():
		m.add(Action{Kind: TaintOutOfService, Because: because})
	case free[0].UID != "": // a volume without a pod leaves with its attachment
		m.add(Action{Kind: DeletePod, Target: free[0].UID, Because: because})
	}
}

// detach ends the attachments to the lost host of the apps that may be released now.
func (m *planner) detach(because string) {
	for _, a := range m.seen.Attachments {
		own := m.policy.Of(a.App)
		waits := slices.ContainsFunc(m.seen.Unreleased(), func(w evidence.Writer) bool {
			return w.App == a.App && (!own.Moves() || !m.found.Proof.Satisfies(own) || slices.ContainsFunc(m.restorePointsOf(w), evidence.RestorePoint.Awaited))
		})
		if !a.Ending && !waits {
			m.add(Action{Kind: Detach, Target: a.Name, Because: because})
		}
	}
}

// toDetach returns the attachments that have to end before the applications that move can recover.
func (m *planner) toDetach() []evidence.Attachment { return m.attachmentsExcept(m.policy.Stays) }

// attachmentsExcept leaves out the volumes that are not being detached, of the apps that pass the test and still have a pod
// on the host.
func (m *planner) attachmentsExcept(test func(app string) bool) []evidence.Attachment {
	return slices.DeleteFunc(slices.Clone(m.seen.Attachments), func(a evidence.Attachment) bool {
		return (!a.Ending || a.OwnFinalizer) && test(a.App) && slices.ContainsFunc(m.seen.Writers, func(w evidence.Writer) bool { return w.App == a.App && !w.Removed })
	})
}

// someStay refuses the release of every writer that stays while others have moved, and reports whether there is one.
func (m *planner) someStay() (some bool) {
	for _, w := range m.seen.UnreleasedOf(m.policy.Stays) {
		some = m.releaseRefused(w, byOwnSettings) || some
	}
	return some
}

// lacksOutOfService reports whether a host that is off, and has nothing to release, has not got the out-of-service taint
// in this incident. Pods that nobody guards need it to leave the host.
func (m *planner) lacksOutOfService() bool {
	step := m.seen.Journal.Step
	return m.needsOutOfService() && step != evidence.StepRecovering && step != evidence.StepResolved && !m.othersMayWrite() && m.policy.Any(verdict.Settings.Enforced)
}

// planAfterRelease follows the recovery, and gives the host its power back.
func (m *planner) planAfterRelease() {
	if m.followRecovery(); !m.closesIncident() {
		m.switchOn()
	}
}

// needsOutOfService reports whether the out-of-service taint has to be set before a pod is released. After a proof by
// detaching it may be set only if Kubernetes can take every other volume from the host in the same way.
func (m *planner) needsOutOfService() bool {
	return !m.seen.Node.OutOfService && (!m.provenByDetach() || m.seen.DetachCoversHost())
}

// othersMayWrite reports whether the proof covers only the guarded volumes, and pods that nobody guards could write to theirs
// after Kubernetes has given them to others.
func (m *planner) othersMayWrite() bool {
	switch {
	case m.provenByDetach():
		return !m.seen.DetachCoversHost()
	case m.seen.Journal.ProofRecorded:
		return m.seen.Journal.OnlyVolumesCut
	default:
		return m.found.Proof.OnlyVolumes
	}
}

// endOutOfService removes Holdfast's out-of-service taint from a host that may run: Kubernetes would take the volumes
// from its unguarded pods. On a host that is off the taint stays until the incident is closed, as Kubernetes documents.
func (m *planner) endOutOfService() {
	switch {
	case !m.seen.Node.OwnOutOfService() || !m.seen.Journal.Open():
	case m.found.ProofRefuted:
		m.add(Action{Kind: RemoveOutOfServiceTaint, Because: m.because()})
	case m.othersMayWrite() && m.seen.Listed && len(m.policy.ToRelease(m.seen)) == 0 && len(m.toDetach()) == 0:
		m.add(Action{Kind: RemoveOutOfServiceTaint, Because: "no guarded volume is attached any more, and the host may still run"})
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
func (m *planner) followRecovery() {
	if m.refused("Recover", beforeRecovering) {
		m.out.Next = nextFencing
		return
	}
	switch step := m.seen.Journal.Step; {
	case step == evidence.StepRecovering:
		m.out.Next = nextSuspect
		if !m.someStay() && !m.refused("Resolve", beforeResolved) {
			m.advance(evidence.StepResolved, "every application serves elsewhere")
		}
	case step == evidence.StepResolved && (m.seen.Node.Missing || m.deviceReadsGone()) && m.refused("Retire", beforeRetired):
	case step == evidence.StepResolved && m.seen.Node.Read && m.seen.Node.Missing:
		m.advance(evidence.StepRetired, "the Node was removed for good")
	case step == evidence.StepResolved && m.deviceReadsGone() && !m.unsettled():
		m.advance(evidence.StepRetired, "the machine does not exist any more")
	case step == evidence.StepResolved:
		m.out.Next = nextReturn
		if m.provenByDetach() && m.seen.SameBoot() && m.kubeletHealthy() {
			m.block(BlockSameBoot, "the host runs on in the boot from which its volumes were detached, and gets no pods: reboot it")
		}
	default:
		m.advance(evidence.StepRecovering, "every writer that is to move is released and detached")
	}
}

// deviceReadsGone reports whether a trusted device says that the machine does not exist any more.
func (m *planner) deviceReadsGone() bool {
	return slices.ContainsFunc(m.seen.Power, func(p evidence.Power) bool {
		return p.State == evidence.PowerGone && slices.Contains(m.found.ReadsOff, p.Method)
	})
}

// recovered reports whether every app of the incident has a successor that serves.
func (m *planner) recovered() bool {
	for _, app := range m.seen.Journal.ExpectedPods {
		serves := func(s evidence.Successor) bool { return s.App == app && s.Serving == evidence.ServingYes }
		if !slices.ContainsFunc(m.seen.Successors, serves) {
			return false
		}
	}
	return true
}
