// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/observation"
)

// TestAttemptIsOverAfterCallSeconds checks that the call of another leader ends CallSeconds after this process first
// saw the attempt. An attempt without CallSeconds is from a manager that allowed every call 5 s.
func TestAttemptIsOverAfterCallSeconds(t *testing.T) {
	for name, c := range map[string]struct {
		seconds int32
		by      string
		after   time.Duration
		over    bool
		version int32
	}{
		"no CallSeconds, under way": {0, "other", 5 * time.Second, false, 1},
		"no CallSeconds, ended":     {0, "other", 5*time.Second + 1, true, 1},
		"short call, ended":         {5, "other", 5*time.Second + 1, true, 1},
		"long call, under way":      {130, "other", 130 * time.Second, false, 2},
		"long call, ended":          {130, "other", 130*time.Second + 1, true, 2},
		"own call, ended":           {130, "us", 0, true, 2},
		"own call, under way":       {130, "us", time.Hour, false, 2},
	} {
		source := clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0))
		clock := observation.NewClock(source)
		r := &Reconciler{Clock: clock, Timers: observation.NewTimers(clock), CallDeadline: 2500 * time.Millisecond, Self: "us"}
		a := v1alpha1.Attempt{ID: "off-1", Method: "power", State: v1alpha1.AttemptIntended, By: c.by, CallSeconds: c.seconds,
			IntendedAt: metav1.Time{Time: source.Now().Add(-time.Hour)}} // the stored time must not count
		w := &hostState{incident: &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "i"}, Status: v1alpha1.HostIncidentStatus{Attempts: []v1alpha1.Attempt{a}}}}
		if c.by == "us" && !c.over {
			r.calls.set(callKey("i", "off-1"), deviceCall{})
		}
		r.attemptEvidence(w, a)
		source.Step(c.after)
		if got := r.attemptEvidence(w, a); got.CallEnded != c.over {
			t.Errorf("%s: call ended is %v", name, got.CallEnded)
		}
		if v := journalVersionFor(w.incident.Status.Attempts); v != c.version {
			t.Errorf("%s: the journal has version %d, want %d", name, v, c.version)
		}
	}
}
