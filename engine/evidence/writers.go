// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import "slices"

// Unreleased returns the writers whose pods have not finished. If there are none, it returns the volumes that ended
// pods have left attached. Kubernetes detaches them from a silent host only after six minutes, or once the Node has the
// out-of-service taint.
func (s Snapshot) Unreleased() []Writer { return s.UnreleasedOf(func(string) bool { return true }) }

// UnreleasedOf is Unreleased for the apps that count.
func (s Snapshot) UnreleasedOf(counts func(app string) bool) []Writer {
	out := make([]Writer, 0, len(s.Writers))
	for i := range s.Writers {
		if w := &s.Writers[i]; !w.Finished && counts(w.App) {
			out = append(out, *w)
		}
	}
	if len(out) > 0 || !s.Node.Read || s.Node.Missing || s.Node.OutOfService {
		return out
	}
	for _, a := range s.Attachments {
		leavesInOrder := a.Unmounted && a.Ending && !s.FenceStarted() // a fence would gain nothing
		if a.App != "" && counts(a.App) && !leavesInOrder {
			out = append(out, Writer{App: a.App, Name: a.Volume, Volumes: []Volume{{Claim: a.Volume, Driver: a.Driver}}, Removed: true,
				FitsElsewhere: Yes}) // no pod is left to ask about, and its successor may already wait
		}
	}
	return out
}

// Gone reports whether nothing of a pod is left for Holdfast to guard: it has finished, and is neither held nor being deleted.
// Its object may stay for ever, as that of a Job does.
func (w Writer) Gone() bool { return w.Finished && w.HeldBy == "" && !w.Terminating }

// Guarded reports whether a guarded pod is on the host, or a volume that one has left attached.
func (s Snapshot) Guarded() bool {
	return len(s.Attachments) > 0 || slices.ContainsFunc(s.Writers, func(w Writer) bool { return !w.Gone() })
}

// Uses reports whether the pod names the attachment's volume.
func (w Writer) Uses(a Attachment) bool {
	return slices.ContainsFunc(w.Volumes, func(v Volume) bool { return v.attachedBy(a) })
}

// InUse reports whether a pod on the host that has not finished uses the attachment's volume.
func (s Snapshot) InUse(a Attachment) bool {
	return slices.ContainsFunc(s.Writers, func(w Writer) bool { return !w.Finished && w.Uses(a) })
}

// LeftMounted reports whether the pods of a guarded volume have ended, and the kubelet has not reported the volume as unmounted.
// The host's kernel may then still write to it.
func (s Snapshot) LeftMounted(a Attachment) bool {
	return a.App != "" && !a.Unmounted && !a.Ending && !s.InUse(a)
}

// WithoutWriters returns the snapshot as it is once some pods are gone.
func (s Snapshot) WithoutWriters(uids ...string) Snapshot {
	s.Writers = slices.DeleteFunc(slices.Clone(s.Writers), func(w Writer) bool { return slices.Contains(uids, w.UID) })
	return s
}
