// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import "slices"

// This file says which shares a ban or a detach may leave to a host that still runs.

// VolumesToCut returns the volumes that a proof has to cover. The caller must not change them.
func VolumesToCut(all []Volume) []Volume {
	if !slices.ContainsFunc(all, needsNoCut) {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), needsNoCut)
}

func needsNoCut(v Volume) bool { return v.NeedsNoCut }

// NeedsNoCut reports whether an attachment is that of a share which all its pods on the host may keep. That stays so when the
// storage's proof has released them.
func (s *Snapshot) NeedsNoCut(a Attachment) bool {
	if !a.Shared || s.LeftMounted(a) {
		return false
	}
	for _, w := range s.Writers {
		if !w.Finished && slices.ContainsFunc(VolumesToCut(w.Volumes), func(v Volume) bool { return v.attachedBy(&a) }) {
			return false
		}
	}
	return s.InUse(a) || s.Journal.Detached()
}

// StartsUnseen reports whether a kubelet can give the pod a volume that other hosts share, without any other component. After a reset
// by the watchdog, the next boot may have done so before the Node was tainted, and without having reported that boot.
func (w Writer) StartsUnseen() bool {
	return slices.ContainsFunc(VolumesToCut(w.Volumes), func(v Volume) bool { return v.Unattached })
}

// NextBootMayRun reports whether the boot after the incident's may have started the pod.
func (s *Snapshot) NextBootMayRun(w Writer) bool {
	return !w.KeptOutByTaint || s.Journal.Proof == ProofSelfFenced && w.StartsUnseen()
}
