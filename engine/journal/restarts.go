// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"slices"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// maxRepairs is how many kubelet restarts a journal keeps. There are at least ten minutes between two completed ones.
const maxRepairs = 8

// pruneRepairs removes the withdrawn restarts, and the oldest ones until there is room for one more.
func pruneRepairs(repairs []v1alpha1.Repair) []v1alpha1.Repair {
	out := slices.DeleteFunc(slices.Clone(repairs), func(p v1alpha1.Repair) bool { return p.State == v1alpha1.RepairWithdrawn })
	return out[max(0, len(out)+1-maxRepairs):]
}

// IntendRestart adds a restart of the kubelet, and returns its ID.
func (j *Journal) IntendRestart(because string, now Moment) memory.Command {
	id := nextID("restart-", j.status.Repairs, func(r v1alpha1.Repair) string { return r.ID })
	restart := v1alpha1.Repair{ID: id, State: v1alpha1.RepairIntended, IntendedAt: *now.stamp(), By: j.leader.Self, Because: because}
	j.status.Repairs = append(pruneRepairs(j.status.Repairs), restart)
	return memory.Command(id)
}

// AnswerRestart notes the result of a restart, and returns the words as they are kept. If that is never stored, the restart
// stays Intended and counts as done.
func (j *Journal) AnswerRestart(id memory.Command, state v1alpha1.RepairState, words string, now Moment) string {
	words = foreign.Text(words)
	if restart := find(j.status.Repairs, func(r *v1alpha1.Repair) bool { return r.ID == string(id) }); restart != nil {
		restart.State, restart.Message, restart.AnsweredAt = state, words, now.stamp()
	}
	return words
}

// Restarts returns the latest kubelet restarts in all journals, as seen from one host. A restart that may have been done
// counts.
func (around Surroundings) Restarts(host string, now Moment) evidence.Repairs {
	out, open := evidence.Repairs{Read: true}, around.Incidents.Open(host, false)
	for _, h := range around.Incidents {
		for _, restart := range h.Status.Repairs {
			switch ago := now.since(restart.IntendedAt); {
			case h == open && memory.Command(restart.ID) == around.Unsent, restart.State == v1alpha1.RepairWithdrawn:
			case h.Spec.NodeName == host && (!out.Tried || ago < out.Ago):
				out.Tried, out.Ago, out.Failed = true, ago, restart.State == v1alpha1.RepairFailed
			case h.Spec.NodeName != host && (out.OtherHost == "" || ago < out.OtherHostAgo):
				out.OtherHost, out.OtherHostAgo = h.Spec.NodeName, ago
			}
		}
	}
	return out
}
