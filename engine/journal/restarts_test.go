// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
)

func TestRepairsCountAllIncidents(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	one := func(id string, state v1alpha1.RepairState, ago time.Duration) v1alpha1.Repair {
		return v1alpha1.Repair{ID: id, State: state, IntendedAt: metav1.Time{Time: now.Add(-ago)}}
	}
	incident := func(name, node string, repairs ...v1alpha1.Repair) v1alpha1.HostIncident {
		h := v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: name}}
		if h.Spec.NodeName, h.Status.Repairs = node, repairs; name == "a-0" { // the open incident of host a is a-1
			h.Status.Step = v1alpha1.StepClosed
		}
		return h
	}
	for says, c := range map[string]struct {
		list []v1alpha1.HostIncident
		want evidence.Repairs
	}{
		"none": {nil, evidence.Repairs{Read: true}},
		"a completed one": {[]v1alpha1.HostIncident{incident("a-1", "a", one("restart-1", v1alpha1.RepairDone, time.Minute))},
			evidence.Repairs{Read: true, Tried: true, Ago: time.Minute}},
		"the latest in any incident of the host": {[]v1alpha1.HostIncident{incident("a-1", "a",
			one("restart-1", v1alpha1.RepairFailed, time.Minute)),
			incident("a-0", "a", one("restart-1", v1alpha1.RepairDone, time.Hour))},
			evidence.Repairs{Read: true, Tried: true, Failed: true, Ago: time.Minute}},
		"one that may have been done": {[]v1alpha1.HostIncident{incident("a-1", "a", one("restart-1", v1alpha1.RepairIntended, time.Minute))},
			evidence.Repairs{Read: true, Tried: true, Ago: time.Minute}},
		"one without an answer": {[]v1alpha1.HostIncident{incident("a-1", "a", one("restart-1", v1alpha1.RepairUnclear, time.Minute))},
			evidence.Repairs{Read: true, Tried: true, Ago: time.Minute}},
		"a withdrawn one": {[]v1alpha1.HostIncident{incident("a-1", "a",
			one("restart-1", v1alpha1.RepairWithdrawn, time.Minute))}, evidence.Repairs{Read: true}},
		"the current one": {[]v1alpha1.HostIncident{incident("a-1", "a", one("restart-9", v1alpha1.RepairIntended, 0))},
			evidence.Repairs{Read: true}},
		"the same ID in another incident": {[]v1alpha1.HostIncident{incident("a-0", "a", one("restart-9", v1alpha1.RepairDone, 0))},
			evidence.Repairs{Read: true, Tried: true}},
		"one in the future": {[]v1alpha1.HostIncident{incident("a-0", "a", one("restart-1", v1alpha1.RepairDone, -time.Hour))},
			evidence.Repairs{Read: true, Tried: true}},
		"another host's": {[]v1alpha1.HostIncident{incident("b-1", "b", one("restart-9", v1alpha1.RepairDone, time.Second))},
			evidence.Repairs{Read: true, OtherHost: "b", OtherHostAgo: time.Second}},
		"the latest of two hosts": {[]v1alpha1.HostIncident{incident("b-1", "b", one("restart-1", v1alpha1.RepairDone, time.Hour)),
			incident("c-1", "c", one("restart-1", v1alpha1.RepairDone, time.Second))},
			evidence.Repairs{Read: true, OtherHost: "c", OtherHostAgo: time.Second}},
	} {
		around := Surroundings{Incidents: IncidentsIn(c.list), Unsent: "restart-9"}
		if got := around.Restarts("a", Moment{Wall: now}); got != c.want {
			t.Errorf("%s: %+v, want %+v", says, got, c.want)
		}
	}
}

func TestPruneRepairsBoundsList(t *testing.T) {
	j := journalWith(new(memory.Host))
	for n := range 30 {
		before, state := j.status.Repairs, v1alpha1.RepairDone
		if n%3 == 0 {
			state = v1alpha1.RepairWithdrawn
		}
		id := j.IntendRestart("test", at(0))
		j.AnswerRestart(id, state, "", at(0))
		if slices.ContainsFunc(before, func(other v1alpha1.Repair) bool { return other.ID == string(id) }) {
			t.Errorf("restart ID %s is used twice", id)
		}
		list := j.status.Repairs
		if len(list) > maxRepairs {
			t.Fatalf("the list has %d restarts", len(list))
		}
		if last := len(before) - 1; last >= 0 && before[last].State == v1alpha1.RepairDone && list[len(list)-2].ID != before[last].ID {
			t.Errorf("the latest completed restart was removed: %v", list)
		}
	}
}
