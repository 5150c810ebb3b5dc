// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/report"
)

// AwaitedPods returns the names of an app's pods that an incident has released, unless the app has served since.
func AwaitedPods(h *v1alpha1.HostIncident, app string) (names []string) {
	for _, p := range h.Status.Pods {
		if report.AwaitsSuccessor(p) && AppOf(p) == app {
			names = append(names, p.Name)
		}
	}
	return names
}

// WithRecovery returns a copy of a closed incident which says that these apps serve again, and what keeps the others from it. It
// returns nil if there is nothing to store.
func WithRecovery(closed *v1alpha1.HostIncident, recovered []string, obstacle string, now Moment) *v1alpha1.HostIncident {
	j := &Journal{}
	j.Stored(closed)
	j.NoteRecovered(recovered, now)
	report.UpdateRecovery(j.status, obstacle, now.Wall)
	fit(j.status)
	unchanged := EqualStatus(j.stored, j.status) && j.stored.Next == j.status.Next
	if unchanged || j.TooNew() {
		return nil
	}
	return j.incident
}
