// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package drill

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// newScheduledRack has a profile that drills its hosts every 30 days, at night. Host a was tested 40 days ago.
func newScheduledRack(t *testing.T, outlets [2]string) *rack {
	t.Helper()
	s := newRack(t, outlets)
	s.clock.SetTime(time.Date(2026, 1, 2, 23, 59, 0, 0, time.UTC))
	*s.Clock = *monotonic.NewClock(s.clock) // the instants of a process never go back
	p := s.run(0)
	p.Annotations, p.Spec.Drills = nil, &v1alpha1.DrillSchedule{EveryDays: 30, FromHour: 0, UntilHour: 4}
	if err := s.Client.Update(t.Context(), &p); err != nil {
		t.Fatal(err)
	}
	p.Status.Verified = []v1alpha1.VerifiedDevice{{NodeName: "a", Method: "pdu", At: metav1.Time{Time: s.clock.Now().AddDate(0, 0, -40)}}}
	if err := s.Client.Status().Update(t.Context(), &p); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestScheduledDrills(t *testing.T) {
	s := newScheduledRack(t, [2]string{"pdu-a", "pdu-b"})
	if p := s.run(lookEvery); p.Status.Drill != nil {
		t.Fatalf("a drill began before the window: %+v", p.Status.Drill)
	}
	s.clock.Step(time.Minute)
	for _, host := range []string{"b", "a"} { // b was never tested
		if d := s.run(2 * time.Minute).Status.Drill; d == nil || d.NodeName != host || d.Step != v1alpha1.DrillAwaitingReturn {
			t.Fatalf("drill %+v, want one of host %s", d, host)
		}
		s.boot(host)
		s.expect(s.runUntil(v1alpha1.DrillPassed), v1alpha1.DrillPassed, "node "+host)
	}
	if d := s.run(time.Hour).Status.Drill; d.NodeName != "a" || d.Step != v1alpha1.DrillPassed {
		t.Errorf("drill %+v, though both hosts were tested tonight", d)
	}
}

// TestScheduledDrillsEndAfterFailure: with devices that do not turn off, a host stays off. The next one must not follow.
func TestScheduledDrillsEndAfterFailure(t *testing.T) {
	s := newScheduledRack(t, [2]string{"pdu-b", "pdu-a"})
	s.clock.Step(time.Minute)
	first := s.run(time.Hour)
	s.expect(first, v1alpha1.DrillFailed, "Nothing was commanded")
	if s.powers["b"].Power() != fencing.PowerOff || s.powers["a"].Power() != fencing.PowerOn {
		t.Errorf("host a is %s, b is %s", s.powers["a"].Power(), s.powers["b"].Power())
	}
	s.powers["b"].SetPower(fencing.PowerOn) // somebody did, and has not corrected the profile
	if d := s.run(time.Hour).Status.Drill; !d.StartedAt.Equal(&first.Status.Drill.StartedAt) {
		t.Errorf("another drill: %+v", d)
	}
}

func TestScheduledDrillLeavesFullHostForAnotherDay(t *testing.T) {
	s := newScheduledRack(t, [2]string{"pdu-a", "pdu-b"})
	if err := s.Client.Create(t.Context(), newPod("db-0", "b", "StatefulSet")); err != nil {
		t.Fatal(err)
	}
	s.clock.Step(time.Minute)
	s.run(lookSoon)
	s.budget = "db-0" // its budget is used up after the drill has begun
	s.expect(s.run(lookEvery), v1alpha1.DrillDraining, "needs 1 healthy pod")
	s.clock.Step(stepTimeout)
	s.expect(s.run(2*lookEvery), v1alpha1.DrillRefused, "needs 1 healthy pod")
	if d := s.run(3 * idleEvery).Status.Drill; d.Step != v1alpha1.DrillRefused {
		t.Errorf("drill %+v in the same night", d)
	}
	s.clock.Step(24 * time.Hour)
	if d := s.run(idleEvery + lookEvery).Status.Drill; d.NodeName != "a" {
		t.Errorf("drill %+v in the next night, want one of host a", d)
	}
}

// TestRefusedRequestDoesNotRestartSchedule: after a failure, a host may still be off.
func TestRefusedRequestDoesNotRestartSchedule(t *testing.T) {
	s := newScheduledRack(t, [2]string{"pdu-b", "pdu-a"})
	s.clock.Step(time.Minute)
	p := s.run(20 * time.Minute)
	s.expect(p, v1alpha1.DrillFailed, "Nothing was commanded")
	p.Annotations = map[string]string{v1alpha1.AnnotationDrill: "hots-a now"}
	if err := s.Client.Update(t.Context(), &p); err != nil {
		t.Fatal(err)
	}
	s.expect(s.run(time.Hour), v1alpha1.DrillRefused, "there is no Node")
}

func TestScheduledDrillNeedsAgent(t *testing.T) {
	s := newScheduledRack(t, [2]string{"pdu-a", "pdu-b"})
	s.noAgents = true
	s.clock.Step(time.Minute)
	if d := s.run(time.Hour).Status.Drill; d != nil {
		t.Errorf("drill %+v, and nobody could shut the host down", d)
	}
}

func TestInWindow(t *testing.T) {
	for _, c := range []struct {
		from, until int32
		hour        int
		want        bool
	}{{1, 4, 0, false}, {1, 4, 1, true}, {1, 4, 3, true}, {1, 4, 4, false}, {22, 4, 23, true}, {22, 4, 3, true}, {22, 4, 4, false}, {22, 4, 21, false}, {3, 3, 12, true}} {
		at := time.Date(2026, 1, 2, c.hour, 30, 0, 0, time.UTC).In(time.FixedZone("", 7200))
		if got := inWindow(v1alpha1.DrillSchedule{FromHour: c.from, UntilHour: c.until}, at); got != c.want {
			t.Errorf("%d to %d at %d h: %v", c.from, c.until, c.hour, got)
		}
	}
}
