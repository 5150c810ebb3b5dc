// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import "slices"

// This file says when a volume without a pod is a writer. The kernel that has it mounted may write to it at any time.

// LeftMounted reports whether the pods of a guarded volume have ended, and the host's kernel may still write to it. That ends
// with a reported unmount, a new boot, a release after proof, or an override.
func (s *Snapshot) LeftMounted(a Attachment) bool {
	heldByIncident := a.Held && s.Journal.Open()         // that counts even if no app guards the volume any more
	machineUnheard := s.OtherMachine() || s.Unreported() // the Node says nothing about the machine that has the mount
	switch {
	case a.App == "" && !heldByIncident, a.Overridden, s.InUse(a):
		return false
	case heldByIncident && machineUnheard:
		return true
	case a.Unmounted, !s.SameBoot():
		return false
	default:
		return a.Held || !s.wasLetGo(a)
	}
}

// wasLetGo reports whether a volume without a hold is past the point at which it could get one. Only a proof or an override
// takes it there: the API server refuses anybody else to delete its Node, to taint it, or to remove a held pod.
func (s *Snapshot) wasLetGo(a Attachment) bool {
	nodeGivenUp := s.Node.Missing || s.Node.OutOfService
	detachedAfterProof := a.Ending && s.Journal.ProofRecorded
	leftWithPod := func(m Mount) bool { return m.Volume == a.Volume && !s.HasPod(m.Pod) }
	return nodeGivenUp || detachedAfterProof || slices.ContainsFunc(s.Journal.HeldMounts, leftWithPod)
}

// MountIsWriter reports whether the volume is left mounted, and is for one host at a time.
func (s *Snapshot) MountIsWriter(a Attachment) bool { return !a.Shared && s.LeftMounted(a) }

// AsWriter returns the writer that stands for the volume when no pod does.
func (a Attachment) AsWriter() Writer {
	return Writer{App: a.App, Name: a.Volume, Removed: true, Labelled: a.Held, Prospects: Prospects{AttachedOnly: a.AttachedOnly || a.Shared, FitsElsewhere: Yes},
		Volumes: []Volume{{Claim: a.Volume, Name: a.Volume, Driver: a.Driver, Handle: a.Handle}}} // no pod is left to ask about, and its successor may already wait
}

// IsPod reports whether the writer is a pod, and not a volume that one has left.
func (w Writer) IsPod() bool { return w.UID != "" }

// HasPod reports whether the pod with this UID is among the writers.
func (s *Snapshot) HasPod(uid string) bool {
	return slices.ContainsFunc(s.Writers, func(w Writer) bool { return w.UID == uid })
}

// MayWrite reports whether a pod is a writer. One that has finished is if its hold is all that protects a mounted volume,
// because Kubernetes has deleted the attachment by force.
func (s *Snapshot) MayWrite(pod *Writer) bool {
	if !pod.Finished {
		return true
	}
	unattached := func(volume string) bool {
		return !slices.ContainsFunc(s.Attachments, func(a Attachment) bool { return a.Volume == volume })
	}
	held := pod.HeldBy != "" && !pod.Overridden && !pod.Removed
	return held && s.SameBoot() && slices.ContainsFunc(pod.StillMounted, unattached)
}
