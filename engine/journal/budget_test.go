// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal_test

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
)

func TestBudget(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	off := func(state v1alpha1.AttemptState, before string, ago time.Duration) v1alpha1.HostIncident {
		return v1alpha1.HostIncident{Spec: v1alpha1.HostIncidentSpec{NodeName: "host-1", BootID: "a", Episode: 1},
			Status: v1alpha1.HostIncidentStatus{
				Attempts: []v1alpha1.Attempt{{State: state, PowerBefore: before, IntendedAt: metav1.Time{Time: now.Add(-ago)}}}}}
	}
	// after returns only the incident that follows these, while a pod still has the hold of the first episode.
	after := func(earlier ...v1alpha1.HostIncident) []v1alpha1.HostIncident {
		seen := &evidence.Snapshot{Host: evidence.Host{Node: "host-1", BootID: "a"}}
		seen.Writers = []evidence.Writer{{HeldBy: journal.Incidents{}.Next(seen, "", false, now).Name}}
		return []v1alpha1.HostIncident{*journal.IncidentsIn(earlier).Next(seen, "", false, now.Add(-time.Second))}
	}
	newer := v1alpha1.HostIncident{Status: v1alpha1.HostIncidentStatus{JournalVersion: v1alpha1.JournalVersionNewest + 1,
		LastObserved: &metav1.Time{Time: now.Add(-time.Minute)}}}
	for _, c := range []struct {
		name      string
		incidents []v1alpha1.HostIncident
		used      int
	}{
		{"no incident", nil, 0},
		{"Off command to a host that was on", []v1alpha1.HostIncident{off(v1alpha1.AttemptSettled, "On", time.Minute)}, 1},
		{"two Off commands to one host", []v1alpha1.HostIncident{off(v1alpha1.AttemptSettled, "On", time.Minute), off(v1alpha1.AttemptSettled, "On", time.Second)}, 1},
		{"Off command without an answer", []v1alpha1.HostIncident{off(v1alpha1.AttemptUnclear, "On", time.Minute)}, 1},
		{"Off command to a host that was off", []v1alpha1.HostIncident{off(v1alpha1.AttemptSettled, "Off", time.Minute)}, 0},
		{"Off command that failed", []v1alpha1.HostIncident{off(v1alpha1.AttemptFailed, "On", time.Minute)}, 0},
		{"Off command before the window", []v1alpha1.HostIncident{off(v1alpha1.AttemptSettled, "On", 2*time.Hour)}, 0},
		{"the previous incident was deleted unread", after(), 1},
		{"it was deleted with its Off command", after(off(v1alpha1.AttemptSettled, "On", time.Minute)), 1},
		{"so was the one after it", after(after(off(v1alpha1.AttemptSettled, "On", time.Minute))...), 1},
		{"it was deleted with a command before the window", after(off(v1alpha1.AttemptSettled, "On", 2*time.Hour)), 0},
		{"it was deleted with a command that had failed", after(off(v1alpha1.AttemptFailed, "On", time.Minute)), 0},
		{"a journal of a newer version", []v1alpha1.HostIncident{newer}, 3},
	} {
		t.Run(c.name, func(t *testing.T) {
			used, allowed := journal.Budget(v1alpha1.FenceBudget{Count: 3, WindowSeconds: 3600}, journal.IncidentsIn(c.incidents), now)
			if used != c.used || allowed != 3 {
				t.Errorf("%d of %d, want %d of 3", used, allowed, c.used)
			}
		})
	}
}
