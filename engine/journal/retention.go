// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/report"
)

// worth orders the closed incidents of a node. Those of the least worth are deleted first.
type worth uint8

const (
	uneventful worth = iota
	withOutage
	// withRecord is an incident with a command, a proof, or something that speaks against a later proof.
	withRecord
)

func worthOf(h *v1alpha1.HostIncident) worth {
	wasDown := func(o v1alpha1.Outage) bool { return o.DownMillis > 0 || report.Lasts(o) }
	switch s := &h.Status; {
	case hasActed(h), len(s.LossReports) > 0, len(s.Distrusted) > 0:
		return withRecord
	case slices.ContainsFunc(s.Outages, wasDown):
		return withOutage
	default:
		return uneventful
	}
}

// hasActed reports whether an incident has a command or a proof.
func hasActed(h *v1alpha1.HostIncident) bool {
	s := &h.Status
	return len(s.Attempts) > 0 || s.Reboot != nil || len(s.Repairs) > 0 || s.Proof != nil
}

// Surplus returns the incidents that are over, and that neither the retention nor a decision needs any more.
func (all Incidents) Surplus(spec v1alpha1.GuardConfigSpec, now time.Time) map[*v1alpha1.HostIncident]bool {
	maxAge := time.Duration(spec.IncidentRetention.MaxAgeSeconds) * time.Second
	window := time.Duration(spec.FenceBudget.WindowSeconds) * time.Second
	surplus := map[*v1alpha1.HostIncident]bool{}
	for _, ofNode := range all.closedByNode() {
		ofNode.sortByWorth()
		kept := int32(0)
		for _, h := range ofNode {
			fits := kept < spec.IncidentRetention.PerNode && now.Sub(EndedAt(h)) <= maxAge
			if fits {
				kept++
			} else if !mayStillCount(h, window, now) {
				surplus[h] = true
			}
		}
	}
	return surplus
}

// closedByNode returns the incidents that are over. Those that only observe are a group of their own.
func (all Incidents) closedByNode() []Incidents {
	type group struct {
		node        string
		observeOnly bool
	}
	groups := map[group]Incidents{}
	for _, h := range all {
		if h.Status.Step.Over() {
			its := group{h.Spec.NodeName, h.Spec.ObserveOnly}
			groups[its] = append(groups[its], h)
		}
	}
	return slices.Collect(maps.Values(groups))
}

// sortByWorth begins with the incident that is kept longest. That is the newest, because the next one takes its number from it.
func (all Incidents) sortByWorth() {
	slices.SortFunc(all, func(a, b *v1alpha1.HostIncident) int {
		return cmp.Or(EndedAt(b).Compare(EndedAt(a)), cmp.Compare(b.Spec.Episode, a.Spec.Episode))
	})
	slices.SortStableFunc(all[1:], func(a, b *v1alpha1.HostIncident) int { return cmp.Compare(worthOf(b), worthOf(a)) })
}

// mayStillCount reports whether a decision may still read an incident. The budget counts its commands in the window, and its reboot
// forbids another for a day. A newer version may count more.
func mayStillCount(h *v1alpha1.HostIncident, window time.Duration, now time.Time) bool {
	inWindow := func(a v1alpha1.Attempt) bool { return now.Sub(a.IntendedAt.Time) < window }
	rebooted := h.Status.Reboot != nil && now.Sub(h.Status.Reboot.IntendedAt.Time) < max(window, evidence.RepeatedFenceWindow)
	hasRecentRecord := worthOf(h) == withRecord && now.Sub(EndedAt(h)) < window
	return h.Status.JournalVersion > v1alpha1.JournalVersionNewest || rebooted || hasRecentRecord || slices.ContainsFunc(h.Status.Attempts, inWindow)
}
