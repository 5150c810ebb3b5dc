// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"strings"

	"github.com/holdfast-dev/holdfast/engine/advice"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
)

// maxFailedActions is how many a journal may have.
const maxFailedActions = 64

// NoteFailures lists the actions of a plan whose writes keep failing.
func (j *Journal) NoteFailures(failing []advice.Failure, now Moment) {
	before := j.status.FailedActions
	j.status.FailedActions = nil
	for _, f := range failing[:min(len(failing), maxFailedActions)] {
		entry := v1alpha1.FailedAction{Action: f.Action, Target: f.Target, Object: f.Object, Message: f.Message,
			Since: metav1.NewTime(now.Wall.Add(-f.For))}
		if known := find(before, func(a *v1alpha1.FailedAction) bool { return a.Action == f.Action && a.Target == f.Target }); known != nil {
			entry.Since = known.Since
		}
		j.status.FailedActions = append(j.status.FailedActions, entry)
	}
}

// inheritFailures lets a new leader know what has failed for the last one.
func (j *Journal) inheritFailures(writes *memory.Writes, now evidence.Instant) {
	for _, a := range j.status.FailedActions {
		failed := evidence.Write{WriteKey: evidence.WriteKey{Action: a.Action, Target: a.Target}, Message: a.Message, For: evidence.FailingAfter}
		if missing, refused := strings.CutPrefix(a.Message, evidence.PermitRefuses); refused {
			failed.Refusal = evidence.PermitRefusal(missing)
		}
		writes.Inherit(failed, now)
	}
}
