// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import "slices"

// Unreleased returns the pods that may write, and then the volumes that are left mounted. Without such a pod, it also returns
// the other volumes that ended pods have left attached. Kubernetes detaches them from a silent host only after six minutes, or
// once the Node has the out-of-service taint.
func (s *Snapshot) Unreleased() []Writer { return s.UnreleasedOf(func(string) bool { return true }) }

// UnreleasedOf is Unreleased for the apps that count.
func (s *Snapshot) UnreleasedOf(counts func(app string) bool) []Writer {
	out := make([]Writer, 0, len(s.Writers))
	for i := range s.Writers {
		if w := &s.Writers[i]; s.MayWrite(w) && counts(w.App) {
			out = append(out, *w)
		}
	}
	onlyVolumesLeft := len(out) == 0 && s.Node.Exists() && !s.Node.OutOfService
	for _, a := range s.Attachments {
		leavesInOrder := a.Unmounted && a.Ending && !s.FenceStarted() // a fence would gain nothing
		awaitsDetach := onlyVolumesLeft && a.App != "" && !leavesInOrder
		isWriter := awaitsDetach || s.MountIsWriter(a)
		if isWriter && counts(a.App) {
			left := a.AsWriter()
			left.Volumes[0].NeedsNoCut = s.NeedsNoCut(a)
			out = append(out, left)
		}
	}
	return out
}

// PodsIfAny returns the pods among the writers, or all writers if none is a pod. Only those can be the reason for a fence.
func PodsIfAny(writers []Writer) []Writer {
	if !slices.ContainsFunc(writers, Writer.IsPod) {
		return writers
	}
	return slices.DeleteFunc(slices.Clone(writers), func(w Writer) bool { return !w.IsPod() })
}

// Gone reports whether nothing of a pod is left for Holdfast to guard: it has finished, and is neither held nor being deleted.
// Its object may stay for ever, as that of a Job does.
func (w Writer) Gone() bool { return w.Finished && w.HeldBy == "" && !w.Terminating }

// WouldMove reports whether the writer's successor is expected to be created, and known to have another host to go to.
func (w Writer) WouldMove() bool { return w.FitsElsewhere == Yes && w.SuccessorRefusal == "" }

// Describe names the writer for people. Like every text of an incident, it names a tenant's object with its namespace, by which
// package report hides it from other tenants.
func (w Writer) Describe() string {
	if w.IsPod() {
		return "pod " + w.Namespace + "/" + w.Name
	}
	return "a pod of app " + w.App
}

// DescribeVolume is Describe for one of the writer's volumes.
func (w Writer) DescribeVolume(v Volume) string {
	if v.Inline || w.Namespace == "" {
		return "a volume of " + w.Describe()
	}
	return "claim " + w.Namespace + "/" + v.Claim
}

// Describe is [Writer.Describe] for the attached volume.
func (a Attachment) Describe() string {
	switch {
	case a.Claim != "":
		return "claim " + a.Claim
	case a.App != "":
		return "a volume of app " + a.App
	default:
		return "volume " + a.Volume
	}
}

// Guarded reports whether a guarded pod is on the host, or a volume that one has left attached.
func (s *Snapshot) Guarded() bool {
	return len(s.Attachments) > 0 || slices.ContainsFunc(s.Writers, func(w Writer) bool { return !w.Gone() })
}

// Uses reports whether the pod names the attachment's volume.
func (w Writer) Uses(a Attachment) bool {
	return slices.ContainsFunc(w.Volumes, func(v Volume) bool { return v.attachedBy(&a) })
}

// InUse reports whether a pod on the host that has not finished uses the attachment's volume.
func (s *Snapshot) InUse(a Attachment) bool {
	for i := range s.Writers { // by index, because a full host asks this for each pair of pod and volume
		w := &s.Writers[i]
		for j := range w.Volumes {
			if v := &w.Volumes[j]; !w.Finished && v.attachedBy(&a) {
				return true
			}
		}
	}
	return false
}

// WithoutWriters returns the snapshot as it is once some pods are gone.
func (s Snapshot) WithoutWriters(uids ...string) Snapshot {
	s.Writers = slices.DeleteFunc(slices.Clone(s.Writers), func(w Writer) bool { return slices.Contains(uids, w.UID) })
	return s
}

// AttachmentNamed returns one of the guarded attachments.
func (s *Snapshot) AttachmentNamed(name string) (Attachment, bool) {
	for _, a := range s.Attachments {
		if a.Name == name {
			return a, true
		}
	}
	return Attachment{}, false
}

// OnlyVolumesLeft reports whether the host's guarded pods have all ended, and a volume of theirs is not released.
func (s *Snapshot) OnlyVolumesLeft() bool {
	writers := s.Unreleased()
	return len(writers) > 0 && !slices.ContainsFunc(writers, Writer.IsPod)
}
