// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// countFencedHosts counts the hosts, without the one named except, that got a counted command since begin. Times in the future count
// too. The number is not known if a newer version has written a journal since begin, because that version may count differently.
func countFencedHosts(journals Incidents, begin time.Time, except string) (n int, known bool) {
	var commanded []string
	for _, h := range journals {
		if h.Status.JournalVersion > v1alpha1.JournalVersionNewest && (h.Status.LastObserved == nil || h.Status.LastObserved.After(begin)) {
			return 0, false
		}
		if lastCommand(h).After(begin) {
			commanded = append(commanded, h.Spec.NodeName)
		}
	}
	return plan.CountHosts(commanded, except), true
}

// lastCommand returns the time of the last Off command or reboot that has changed the power state or may have, in this incident or
// in an earlier one of its boot. It is zero if there was none.
func lastCommand(h *v1alpha1.HostIncident) (last time.Time) {
	if earlier := h.Spec.EarlierCommandAt; earlier != nil {
		last = earlier.Time
	}
	if r := h.Status.Reboot; r != nil && r.State != v1alpha1.AttemptFailed && r.IntendedAt.After(last) {
		last = r.IntendedAt.Time
	}
	for _, a := range h.Status.Attempts {
		if a.State != v1alpha1.AttemptFailed && a.PowerBefore != evidence.PowerOff.String() && a.IntendedAt.After(last) {
			last = a.IntendedAt.Time
		}
	}
	return last
}

// commandBefore returns [v1alpha1.HostIncidentSpec.EarlierCommandAt] for a new incident. If the episode before it was deleted, that
// may have had a command until now.
func (all Incidents) commandBefore(next v1alpha1.HostIncidentSpec, now time.Time) *metav1.Time {
	if next.ObserveOnly || next.Episode == 1 {
		return nil
	}
	previous := all.previousEpisode(next)
	if previous == nil {
		return &metav1.Time{Time: now}
	}
	if last := lastCommand(previous); !last.IsZero() {
		return &metav1.Time{Time: last}
	}
	return nil
}

// Budget returns how much of the fence budget is used, and its size. All of it is used if the number of fenced hosts is
// unknown.
func Budget(b v1alpha1.FenceBudget, incidents Incidents, now time.Time) (used, allowed int) {
	all := BudgetFor("", b, incidents, now)
	return all.Used, all.Max
}

// BudgetFor returns the fence budget for one host, which does not count against itself.
func BudgetFor(host string, b v1alpha1.FenceBudget, incidents Incidents, now time.Time) plan.Budget {
	used, known := countFencedHosts(incidents, now.Add(-time.Duration(b.WindowSeconds)*time.Second), host)
	if !known {
		used = int(b.Count)
	}
	return plan.Budget{Used: used, Max: int(b.Count)}
}
