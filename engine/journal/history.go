// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/report"
)

// Every reading of a failing node lists all incidents, and has 2 s for that. See docs/guides/settings.md#the-history-of-incidents.
const (
	// SafeHistory is the [HistorySize] up to which a failover is tested.
	SafeHistory = 1000
	// LongHistory is the size above which people are warned.
	LongHistory = SafeHistory / 2
	// SettledPerUnit is how many settled incidents count as one.
	SettledPerUnit = 5
	// podsPerUnit take as many bytes in an incident as all its other fields.
	podsPerUnit = 10
	// settlesAfter leaves every cache ample time to see that an incident is over.
	settlesAfter = 10 * time.Minute
)

// HistorySize counts the incidents that are over. One with many pods counts several times. One with the label of settled incidents
// counts less if the API servers are known to filter a list in memory, and not by reading every object from etcd.
func HistorySize(all Incidents, filterInMemory bool) int {
	var listed, skipped int
	for _, h := range all {
		switch size := 1 + len(h.Status.Pods)/podsPerUnit; {
		case !h.Status.Step.Over():
		case filterInMemory && metav1.HasLabel(h.ObjectMeta, v1alpha1.LabelSettled):
			skipped += size
		default:
			listed += size
		}
	}
	return listed + skipped/SettledPerUnit
}

// Settled reports whether a cached copy of an incident is as good as a live read: it is over, nobody writes it any more, and
// neither the budget with this window nor a rule about the last day counts one of its commands.
func Settled(h *v1alpha1.HostIncident, window time.Duration, now time.Time) bool {
	s, after := &h.Status, settlesAfter
	if len(s.Attempts) > 0 || s.Reboot != nil || len(s.Repairs) > 0 {
		after = max(window, evidence.RepeatedFenceWindow)
	}
	return s.Step.Over() && s.JournalVersion <= v1alpha1.JournalVersionNewest && !report.FollowsApps(s) && now.Sub(EndedAt(h)) >= after
}

// ConcernsNoPolicy reports whether no admission policy refuses a request because of an incident, now or later.
func ConcernsNoPolicy(h *v1alpha1.HostIncident) bool {
	fences := func(b v1alpha1.Ban) bool {
		return b.AsFence != nil && b.State != v1alpha1.BanLifting && b.State != v1alpha1.BanLifted
	}
	stillBanned := h.Status.AfterProof != nil && slices.ContainsFunc(h.Status.AfterProof.Bans, fences)
	return h.Status.Step.Over() && !stillBanned
}

// EndedAt returns when an incident that is over was last observed.
func EndedAt(h *v1alpha1.HostIncident) time.Time {
	if h.Status.LastObserved != nil {
		return h.Status.LastObserved.Time
	}
	return h.CreationTimestamp.Time
}
