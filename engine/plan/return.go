// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// planHealthy closes an open incident if the conditions for the host's return are met (invariant I8).
func (m *planner) planHealthy() {
	m.out.Next = nextHealthy
	if !m.seen.Journal.Open() {
		if m.policy.Orphaned(m.seen) {
			m.out.Next = nextHeld
			m.add(Action{Kind: OpenIncident, Because: "a hold or taint is left without its incident: a new incident removes it"})
		}
		return
	}
	m.out.Next = nextHeld
	if !m.seen.SameBoot() && m.finishOldBoot() {
		return
	}
	if m.refused("Return", beforeReturn) {
		return
	}
	m.closeIncident(m.because())
}

// closeIncident removes holds and taints, and ends the incident.
func (m *planner) closeIncident(because string) {
	m.disarmHolds()
	if m.seen.Node.FencedTaint || m.seen.Node.OwnOutOfService() {
		m.add(Action{Kind: Untaint, Because: because})
	}
	m.add(Action{Kind: Close, Because: because})
}

// kubeletHealthy reports whether this observer has seen the kubelet renew its lease in time, with the Node Ready. A
// renewal must have been seen, because a new observer takes every lease for young.
func (m *planner) kubeletHealthy() bool {
	n := m.seen.Node
	return n.Read && !n.Missing && n.Ready == evidence.ReadyTrue && m.seen.Lease.Read && m.seen.Lease.Moved && !m.policy.LeaseLate(m.seen.Lease)
}

// kubeletReports reports whether the control plane still hears the kubelet: the Node is Ready and the lease not late.
func (m *planner) kubeletReports() bool {
	n := m.seen.Node
	return n.Read && !n.Missing && n.Ready == evidence.ReadyTrue && m.seen.Lease.Read && !m.policy.LeaseLate(m.seen.Lease)
}

// disarmHolds ends the holds, except those of Paused apps. They outlast the incident, until the app is resumed.
func (m *planner) disarmHolds() {
	for _, w := range m.seen.Writers {
		if (w.Held || w.HeldBy != "") && !m.policy.Of(w.App).Paused {
			m.add(Action{Kind: DisarmHold, Target: w.UID, Because: m.because()})
		}
	}
}

// finishOldBoot completes the incident of a boot that a newer one has replaced, even if the newer one fails too. It
// reports whether nothing is left to do.
func (m *planner) finishOldBoot() bool {
	proved := m.seen.Journal.ProofRecorded
	shut := proved && m.seen.Node.FencedTaint // the taint has kept the new boot from starting pods
	if !shut && !m.unsettled() && m.policy.LeaseLate(m.seen.Lease) {
		if method, _ := m.keepsHostOff(); method != "" {
			m.cleanUp()
			return true
		}
		if m.refused("Return", []check{stillBanned}) {
			return true
		}
		// The new boot fails too. It gets a verdict and an incident of its own.
		m.closeIncident("the boot has ended; the next one fails too, and gets an incident of its own")
		return true
	}
	old := m.oldWriters()
	switch {
	case !proved || m.unsettled():
	case len(old) == 0 && !m.kubeletHealthy():
		m.planAfterRelease()
	case len(old) > 0 && shut:
		m.out.Next = nextRelease
		m.advance(evidence.StepReleasing, m.because())
		m.finishRestorePoints(old[0])
		m.add(Action{Kind: DeletePod, Target: old[0].UID, Because: "its boot has ended, and was proven off before"})
	}
	return false
}

// oldWriters returns the pods that the old boot ran, and that are replaced now: those that its incident holds, unless their
// app is Paused.
func (m *planner) oldWriters() []evidence.Writer {
	return slices.DeleteFunc(m.seen.Unreleased(), func(w evidence.Writer) bool { return w.Removed || !w.Held || m.policy.Of(w.App).Paused })
}
