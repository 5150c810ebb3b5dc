// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
)

// RebootCommand is the ID of the command that reboots the host.
const RebootCommand memory.Command = "reboot"

// IntendReboot adds that command. It must be stored before it is sent; undo takes it back if it is not sent.
func (j *Journal) IntendReboot(method string, now Moment) (undo func()) {
	before := j.status.Reboot
	j.memory.Forget(RebootCommand) // the answer to the last command is not this one's
	j.status.Reboot = &v1alpha1.Reboot{State: v1alpha1.AttemptIntended, Method: method, IntendedAt: *now.stamp(), By: j.leader.Self}
	return func() { j.status.Reboot = before }
}

// addAnswerToReboot notes how the call has ended.
func (j *Journal) addAnswerToReboot() {
	answer, came := j.memory.Calls.Answer(RebootCommand)
	if r := j.status.Reboot; came && r != nil && r.State == v1alpha1.AttemptIntended {
		r.State, r.Message = attemptStates.stored(answer.State), answer.Message
	}
}

func (j *Journal) reboot(around Surroundings, now Moment) evidence.RebootCommand {
	r := j.status.Reboot
	if r == nil || around.Unsent == RebootCommand {
		return evidence.RebootCommand{Earlier: j.earlierReboot(around.Incidents, now)}
	}
	return evidence.RebootCommand{Method: r.Method, State: attemptStates.seen(r.State), Ago: now.since(r.IntendedAt), Message: r.Message}
}

// earlierReboot returns the name of another incident in which this machine was or may have been rebooted within the last day.
func (j *Journal) earlierReboot(all Incidents, now Moment) string {
	ours := &j.incident.Spec
	for _, h := range all {
		if r := h.Status.Reboot; r != nil && r.State != v1alpha1.AttemptFailed && now.since(r.IntendedAt) < evidence.RepeatedFenceWindow &&
			h.Name != j.Name() && h.Spec.NodeName == ours.NodeName && h.Spec.SystemUUID == ours.SystemUUID {
			return h.Name
		}
	}
	return ""
}
