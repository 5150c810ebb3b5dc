// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// TestCompare asks about a failure on host a that began a minute ago, on the driver "san".
func TestCompare(t *testing.T) {
	source, clock := newFakeClock()
	source.Step(time.Hour)
	ago := func(d time.Duration) evidence.Instant { return clock.Instant() - evidence.Instant(d) }
	pod := func(name, host, driver string, f failure) *podProbes {
		state := &tally{serving: evidence.ServingYes, everPassed: true}
		if f.ongoing {
			state.serving = evidence.ServingNo
		}
		return &podProbes{drivers: []string{driver}, failure: f, tally: map[string]*tally{"http": state},
			target: Target{App: name, Pod: name + "-0", Host: host, Health: v1alpha1.Health{Probes: []v1alpha1.Probe{{Name: "http", HTTPGet: &v1alpha1.HTTPProbe{}}}}}}
	}
	well, fails := failure{}, failure{ongoing: true, since: ago(time.Minute)}
	many := []*podProbes{pod("db", "b", "san", fails)}
	for i := range 10 {
		many = append(many, pod(fmt.Sprint("web", i), "c", "san", well))
	}
	for name, c := range map[string]struct {
		pods []*podProbes
		want Comparison
	}{
		"another fails here":         {[]*podProbes{pod("db", "a", "nas", fails)}, Comparison{FailHere: map[string]string{"db": "db-0"}}},
		"another is well elsewhere":  {[]*podProbes{pod("db", "b", "san", well)}, Comparison{WellElsewhere: "db-0"}},
		"another fails elsewhere":    {[]*podProbes{pod("db", "b", "san", fails)}, Comparison{FailsElsewhere: "db-0"}},
		"it has just recovered":      {[]*podProbes{pod("db", "b", "san", failure{since: ago(time.Minute), until: ago(time.Second)})}, Comparison{FailsElsewhere: "db-0"}},
		"it has failed for long":     {[]*podProbes{pod("db", "b", "san", failure{ongoing: true, since: ago(30 * time.Minute)})}, Comparison{}},
		"it is on other storage":     {[]*podProbes{pod("db", "b", "nas", fails)}, Comparison{}},
		"one of eleven always fails": {many, Comparison{WellElsewhere: "web0-0"}},
	} {
		b := NewProber(clock, func(string) {})
		for _, p := range c.pods {
			b.pods[p.target.Pod] = p
		}
		got := b.Compare("a", []string{"san"}, time.Minute)
		if len(got.FailHere) == 0 {
			got.FailHere = nil
		}
		if !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}
