// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import (
	"time"
)

// WriteKey identifies the write of an action: by the name of the action's kind, and by its target.
type WriteKey struct{ Action, Target string }

// ActionDeletePod is the name of the action that releases a pod.
const ActionDeletePod = "DeletePod"

// Write is a write to the API server that has not succeeded so far.
type Write struct {
	WriteKey
	// Underway is true while a try has no answer.
	Underway bool
	// Message is the API server's answer to the last try that has failed, if any. Conflict is true if that only says that the
	// object had changed.
	Message  string
	Conflict bool
	// Refusal is set if the last try has ended at the permit.
	Refusal PermitRefusal
	// For is the time since the first try began, and Ago the time since the last one failed.
	For, Ago time.Duration
}

// PermitRefusal says what package permit misses for an action.
type PermitRefusal string

// PermitRefuses begins the message of such a refusal. Incidents store nothing else of it, so the words must not change.
const PermitRefuses = "the permit refuses: "

func (r PermitRefusal) Error() string { return PermitRefuses + string(r) }

// WriteOf returns a write that is under way or has failed.
func (s *Snapshot) WriteOf(key WriteKey) (Write, bool) {
	for _, w := range s.Writes {
		if w.WriteKey == key {
			return w, true
		}
	}
	return Write{}, false
}

// Undeletable reports whether a pod stays although Holdfast has tried to release it: its deletion has failed, or the finalizer
// of somebody else keeps it.
func (s *Snapshot) Undeletable(w Writer) bool {
	write, _ := s.WriteOf(WriteKey{ActionDeletePod, w.UID})
	failed := write.Message != "" && !s.PassingConflict(write)
	return w.IsPod() && (w.Removed || failed)
}

// FailingAfter is how long a write may go wrong before that is more than a passing fault.
const FailingAfter = 10 * time.Second

// slowConflicts is how many more writes a conflict may last on a slow API server, where others have seconds to come between.
const slowConflicts = 10

// PassingConflict reports whether a write has failed only because somebody else was faster, and not for long.
func (s *Snapshot) PassingConflict(w Write) bool {
	return w.Conflict && w.For < FailingAfter+slowConflicts*s.WriteLag
}
