// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// countFencedHosts counts the hosts, without the one named except, that got an Off command or a reboot since begin which changed the
// power state or may have. Times in the future count too. The number is not known if a newer version has written a
// journal since begin, because that version may count differently.
func countFencedHosts(journals Incidents, begin time.Time, except string) (n int, known bool) {
	commanded := hostsOfDeletedIncidents(journals, begin)
	for _, h := range journals {
		if h.Status.JournalVersion > v1alpha1.JournalVersionNewest && (h.Status.LastObserved == nil || h.Status.LastObserved.After(begin)) {
			return 0, false
		}
		if r := h.Status.Reboot; r != nil && r.State != v1alpha1.AttemptFailed && r.IntendedAt.After(begin) {
			commanded = append(commanded, h.Spec.NodeName)
		}
		for _, a := range h.Status.Attempts {
			if a.State != v1alpha1.AttemptFailed && a.PowerBefore != evidence.PowerOff.String() && a.IntendedAt.After(begin) {
				commanded = append(commanded, h.Spec.NodeName)
			}
		}
	}
	return plan.CountHosts(commanded, except), true
}

// hostsOfDeletedIncidents returns the hosts of the incidents since begin whose previous episode was deleted. The deleted
// incident may have had an Off command.
func hostsOfDeletedIncidents(journals Incidents, begin time.Time) (hosts []string) {
	type episode struct {
		node, boot string
		number     int32
	}
	missing := map[episode]bool{} // few, however long the history is
	for _, h := range journals {
		if h.Spec.Episode > 1 && h.CreationTimestamp.After(begin) {
			missing[episode{h.Spec.NodeName, h.Spec.BootID, h.Spec.Episode - 1}] = true
		}
	}
	for _, h := range journals {
		delete(missing, episode{h.Spec.NodeName, h.Spec.BootID, h.Spec.Episode})
	}
	for deleted := range missing {
		hosts = append(hosts, deleted.node)
	}
	return hosts
}

// StillNeed reports whether a decision may still count one of the incidents, so that it must not be deleted. The budget counts its
// commands in the window, and its absence before a later episode. Its reboot forbids another for a day. A newer version may count more.
func (all Incidents) StillNeed(h *v1alpha1.HostIncident, b v1alpha1.FenceBudget, now time.Time) bool {
	window := time.Duration(b.WindowSeconds) * time.Second
	inWindow := func(a v1alpha1.Attempt) bool { return now.Sub(a.IntendedAt.Time) < window }
	rebooted := h.Status.Reboot != nil && now.Sub(h.Status.Reboot.IntendedAt.Time) < max(window, evidence.RepeatedFenceWindow)
	if h.Status.JournalVersion > v1alpha1.JournalVersionNewest || rebooted || slices.ContainsFunc(h.Status.Attempts, inWindow) {
		return true
	}
	for _, later := range all {
		next := &later.Spec
		if next.NodeName == h.Spec.NodeName && next.BootID == h.Spec.BootID && next.Episode == h.Spec.Episode+1 && now.Sub(later.CreationTimestamp.Time) < window {
			return true
		}
	}
	return false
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
