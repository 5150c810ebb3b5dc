// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// planLost releases pods, with one irreversible action per round, and only on proof that was read in this snapshot.
func (m *planner) planLost() {
	m.out.Next = nextRelease
	if !m.found.Proof.Fresh {
		m.planAfterRelease()
		return
	}
	because := "proof by " + m.found.Proof.Methods()
	if !m.seen.Journal.ProofRecorded {
		m.add(Action{Kind: RecordProof, Target: m.found.Proof.Methods(), Because: m.because()})
	}
	if m.seen.Node.OutOfService && m.seen.Journal.ProofRecorded { // the proof is journalled first
		m.detach(because)
	}
	if len(m.seen.Unreleased()) == 0 && !m.lacksOutOfService() {
		m.planAfterRelease()
		return
	}
	m.advance(evidence.StepReleasing, because)
	if m.refused("Release", beforeRelease) {
		return
	}
	m.finishRestorePoints()
	if !m.seen.Node.OutOfService {
		m.add(Action{Kind: TaintOutOfService, Because: because})
		return
	}
	for _, w := range m.removable() {
		m.add(Action{Kind: DeletePod, Target: w.UID, Because: because})
		return
	}
}

// detach ends the attachments of guarded volumes to the lost host.
func (m *planner) detach(because string) {
	for _, a := range m.seen.Attachments {
		if !a.Ending {
			m.add(Action{Kind: Detach, Target: a.Name, Because: because})
		}
	}
}

// removable returns the unreleased writers whose pods can still be deleted.
func (m *planner) removable() []evidence.Writer {
	var out []evidence.Writer
	for _, w := range m.seen.Unreleased() {
		if !w.Removed {
			out = append(out, w)
		}
	}
	return out
}

// lacksOutOfService reports whether a host that is off, and has nothing to release, has not got the out-of-service taint
// in this incident. Pods that nobody guards need it to leave the host.
func (m *planner) lacksOutOfService() bool {
	step := m.seen.Journal.Step
	return !m.seen.Node.OutOfService && step != evidence.StepRecovering && step != evidence.StepResolved && !m.mayStillRun() && !m.policy.Paused && !m.policy.Shadow
}

// planAfterRelease follows the recovery, and gives the host its power back.
func (m *planner) planAfterRelease() {
	if m.followRecovery(); !m.closesIncident() {
		m.switchOn()
	}
}

// mayStillRun reports whether the proof covers only the guarded volumes. Pods that nobody guards may then still write
// to theirs.
func (m *planner) mayStillRun() bool {
	if m.seen.Journal.ProofRecorded {
		return m.seen.Journal.OnlyVolumesCut
	}
	return m.found.Proof.OnlyVolumes
}

// endOutOfService removes Holdfast's out-of-service taint from a host that may run: Kubernetes would take the volumes
// from its unguarded pods. On a host that is off the taint stays until the incident is closed, as Kubernetes documents.
func (m *planner) endOutOfService() {
	switch {
	case !m.seen.Node.OwnOutOfService() || !m.seen.Journal.Open():
	case m.found.ProofRefuted:
		m.add(Action{Kind: RemoveOutOfServiceTaint, Because: m.because()})
	case m.mayStillRun() && m.seen.Listed && len(m.seen.Unreleased()) == 0 && len(m.seen.Attachments) == 0:
		m.add(Action{Kind: RemoveOutOfServiceTaint, Because: "no guarded volume is attached any more, and the host may still run"})
	}
}

// describeAttached says which volumes are still attached to the lost boot, with a driver's error if there is one.
func (m *planner) describeAttached() string {
	for _, a := range m.seen.Attachments {
		if a.DetachError != "" {
			return fmt.Sprintf("driver %s cannot detach volume %s (VolumeAttachment %s): %s", a.Driver, a.Volume, a.Name, a.DetachError)
		}
	}
	return fmt.Sprintf("%d volumes are still attached", len(m.seen.Attachments))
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
		if !m.refused("Resolve", beforeResolved) {
			m.advance(evidence.StepResolved, "every application serves elsewhere")
		}
	case step == evidence.StepResolved && m.seen.Node.Read && m.seen.Node.Missing:
		m.advance(evidence.StepRetired, "the Node was removed for good")
	case step == evidence.StepResolved && m.machineGone() && !m.unsettled():
		m.advance(evidence.StepRetired, "the machine does not exist any more")
	case step == evidence.StepResolved:
		m.out.Next = nextReturn
	default:
		m.advance(evidence.StepRecovering, "every writer is released and detached")
	}
}

// machineGone reports whether a trusted device says that the machine does not exist any more.
func (m *planner) machineGone() bool {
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
