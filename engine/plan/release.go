// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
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
	if len(m.seen.Unreleased()) == 0 {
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

// planAfterRelease waits until the volumes are detached, removes the out-of-service taint, and waits for the
// successors.
func (m *planner) planAfterRelease() {
	if m.refused("Recover", beforeRecovering) {
		m.out.Next = nextFencing
		return
	}
	switch step := m.seen.Journal.Step; {
	case m.seen.Node.OutOfService:
		m.add(Action{Kind: RemoveOutOfServiceTaint, Because: "no volume is attached any more"})
		m.advance(evidence.StepRecovering, "every writer is released and detached")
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
		m.switchOn()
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
