// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// This file says when the out-of-service taint is set and removed.

// wantsOutOfService reports whether the out-of-service taint is missing, and may be set. After a proof by detaching it may be
// set only if Kubernetes can take every other volume from the host in the same way.
func (f *Facts) wantsOutOfService() bool {
	othersAreCovered := !f.ProvenHostMayRun() || f.seen.DetachCoversHost()
	exposed := func(w evidence.Writer) bool { return f.ofWriter(w).exposedByOutOfService() }
	return !f.seen.Node.OutOfService && othersAreCovered && !slices.ContainsFunc(f.seen.Unreleased(), exposed)
}

// needsOutOfService reports whether that taint is to be set before a pod is released. If it cannot be set, the pods are
// released without it, and their volumes follow more slowly.
func (f *Facts) needsOutOfService() bool {
	return f.wantsOutOfService() && isDue(&f.seen, Action{Kind: TaintOutOfService})
}

// noteOutOfService lists the write of that taint if it is wanted and fails.
func (p *planner) noteOutOfService() {
	if p.wantsOutOfService() {
		p.wants(Action{Kind: TaintOutOfService}.Key())
	}
}

// awaitsOutOfService reports whether that taint is all that Holdfast can still do for a pod which may leave.
func (f writerFacts) awaitsOutOfService() bool {
	return keptByFinalizer(f.writer) && f.objectionOfApp() == nil
}

// exposedByOutOfService reports whether that taint would have Kubernetes remove a pod, or detach a mounted volume, before its
// own app may release it. The admission policies prevent that only for an object with a label of Holdfast.
func (f writerFacts) exposedByOutOfService() bool {
	isMount := func(a evidence.Attachment) bool { return f.writer.Uses(a) && f.seen.MountIsWriter(a) }
	if f.writer.Labelled || !f.mustWait() {
		return false
	}
	return f.writer.IsPod() || slices.ContainsFunc(f.seen.Attachments, isMount)
}

// othersMayWrite reports whether the proof covers only the guarded volumes, and pods that nobody guards could write to theirs
// after Kubernetes has given them to others.
func (f *Facts) othersMayWrite() bool {
	switch {
	case f.ProvenHostMayRun():
		return !f.seen.DetachCoversHost()
	case f.seen.Journal.ProofRecorded:
		return f.seen.Journal.OnlyVolumesCut
	default:
		return f.found.Proof.OnlyVolumes
	}
}

// endOutOfService removes Holdfast's out-of-service taint from a host that may run: Kubernetes would take the volumes
// from its unguarded pods. On a host that is off the taint stays until the incident is closed, as Kubernetes documents.
func (p *planner) endOutOfService() {
	switch {
	case !p.seen.Node.OwnOutOfService() || !p.seen.Journal.Open():
	case p.found.ProofRefuted:
		p.add(Action{Kind: RemoveOutOfServiceTaint})
	case p.othersMayWrite() && p.seen.Listed && len(p.policy.ToRelease(p.seen)) == 0 && len(p.ToDetach()) == 0:
		p.add(Action{Kind: RemoveOutOfServiceTaint, Why: NoVolumeLeft})
	}
}

// lacksOutOfService reports whether a host that is off, and has nothing to release, has not got the out-of-service taint
// in this incident. Pods that nobody guards need it to leave the host.
func (f *Facts) lacksOutOfService() bool {
	step := f.seen.Journal.Step
	return f.needsOutOfService() && step != evidence.StepRecovering && step != evidence.StepResolved && !f.othersMayWrite() && f.policy.Any(verdict.Settings.Enforced)
}
