// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
)

// explanations are the names of the fields that only explain. Each other text is a fact.
var explanations = []string{"Message", "Because", "CleanUpError", "Ended", "Reading", "Doing", "Next"}

// fill sets every field below v, so that a field which is added later is tested too. Lists get one entry.
func fill(v reflect.Value, name, explanation string) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), name, explanation)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), name, explanation)
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				fill(value, field.Name, explanation)
			}
		}
	case reflect.String:
		if v.SetString(strings.Repeat("f", 40)); slices.Contains(explanations, name) {
			v.SetString(explanation)
		}
	}
}

// incidentOf returns an incident with that many pods and restore points, in which all explanations are the same.
func incidentOf(pods, restorePoints int, explanation string) *v1alpha1.HostIncident {
	h := &v1alpha1.HostIncident{}
	s := &h.Status
	fill(reflect.ValueOf(s).Elem(), "", explanation)
	s.LastObserved = nil
	s.Pods, s.Evidence = slices.Repeat(s.Pods, pods), slices.Repeat(s.Evidence, pods)
	s.RestorePoints, s.Attempts = slices.Repeat(s.RestorePoints, restorePoints), slices.Repeat(s.Attempts, maxAttempts)
	s.Resets, s.FailedActions = slices.Repeat(s.Resets, maxResets), slices.Repeat(s.FailedActions, maxFailedActions)
	return h
}

func factsOf(s *v1alpha1.HostIncidentStatus) *v1alpha1.HostIncidentStatus {
	s = s.DeepCopy()
	for _, text := range append(summaries(s), entries(s)...) {
		*text = fmt.Sprint(*text != "")
	}
	s.Evidence, s.Settings, s.LastObserved = nil, nil, nil
	return s
}

func TestIncidentGivesUpExplanationsAndNoFact(t *testing.T) {
	junk := strings.Repeat("<\x00", 450_000) // JSON needs six bytes for each
	for _, c := range []struct {
		pods, restorePoints int
		explanation         string
		keepsEvidence       bool
	}{{1, 1, junk, true}, {250, 0, junk, true}, {250, MaxRestorePoints, junk, true}, {2000, MaxRestorePoints, junk, false}, {250, MaxRestorePoints, "a few words", true}} {
		whole := incidentOf(c.pods, c.restorePoints, c.explanation)
		j := us.Continue(whole, new(memory.Host), 0)
		stored := j.ToStore(EqualStatus, at(0))
		text, err := json.Marshal(stored)
		if err != nil || len(text) > 5<<18 || (stored.Status.Evidence != nil) != c.keepsEvidence {
			t.Errorf("%d pods: %d bytes with %d records of evidence (%v)", c.pods, len(text), len(stored.Status.Evidence), err)
		}
		if !reflect.DeepEqual(factsOf(&stored.Status), factsOf(&whole.Status)) {
			t.Errorf("%d pods: a fact has changed", c.pods)
		}
		if c.explanation != junk && !EqualStatus(&stored.Status, &whole.Status) {
			t.Errorf("%d pods: an incident that fits has changed", c.pods)
		}
		j.Stored(stored)
		if *j.status = *whole.Status.DeepCopy(); j.ToStore(EqualStatus, at(1)) != nil {
			t.Errorf("%d pods: the same incident is written again", c.pods)
		}
	}
}

func TestOneNamespaceDoesNotTakeAllRestorePoints(t *testing.T) {
	wanted := map[string]WantedRestorePoint{}
	for namespace, claims := range map[string]int{"greedy": 3 * MaxRestorePoints, "shop": 2} {
		for i := range claims {
			want := WantedRestorePoint{Namespace: namespace, Claim: fmt.Sprint("data-", i)}
			wanted[want.Key()] = want
		}
	}
	j := journalWith(new(memory.Host))
	for range 3 { // a plan asks for those of one pod at a time
		points := j.RestorePoints(wanted, func(v1alpha1.IncidentRestorePoint) VolumeSnapshot { return VolumeSnapshot{} }, at(0))
		hasShop := slices.ContainsFunc(points, func(p evidence.RestorePoint) bool { return p.Claim == "shop/data-1" })
		if _, leftOut := j.SplitByRoom(wanted); len(points) != MaxRestorePoints || !hasShop || len(leftOut) != len(wanted)-MaxRestorePoints {
			t.Fatalf("%d restore points and %d left out, with those of shop: %t", len(points), len(leftOut), hasShop)
		}
		for _, p := range points[:min(len(points), len(j.status.RestorePoints)+500)] {
			j.AskRestorePoint(wanted[p.Claim], at(0))
		}
	}
}
